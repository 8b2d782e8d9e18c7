package coop.sahkar.client.provider;

/**
 * A token price, in millionths of a US dollar per million tokens.
 *
 * @param input the price of prompt tokens
 * @param output the price of completion tokens
 */
public record Price(long input, long output) {
    /** Costs nothing. */
    public static final Price FREE = new Price(0, 0);

    private static final long MILLION = 1_000_000;

    public Price {
        if (input < 0 || output < 0) {
            throw new IllegalArgumentException("a price must not be negative");
        }
    }

    /** Creates a price from US dollars per million tokens, the unit of most price lists. */
    public static Price dollarsPerMillion(double input, double output) {
        return new Price(Math.round(input * MILLION), Math.round(output * MILLION));
    }

    /** Returns the cost of the given tokens in millionths of a dollar, rounded up. */
    public long microDollars(long promptTokens, long completionTokens) {
        return (promptTokens * input + completionTokens * output + MILLION - 1) / MILLION;
    }
}
