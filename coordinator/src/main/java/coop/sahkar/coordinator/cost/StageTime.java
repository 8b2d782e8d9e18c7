package coop.sahkar.coordinator.cost;

/**
 * A stage's times at the context depth of some {@link Turn}, in nanoseconds.
 *
 * @param token a generated token, without attention
 * @param batch a batch of prompt rows, whatever its size
 * @param row each of those rows, without attention
 * @param maxRows the rows of the largest batch
 */
public record StageTime(
        double token,
        double tokenAttention,
        double batch,
        double row,
        double rowAttention,
        int maxRows) {

    /** Returns the time of a generated token. */
    public double decode() {
        return token + tokenAttention;
    }

    /** Returns the time of this many prompt rows. */
    public double prefill(int rows) {
        return Math.ceilDiv(rows, maxRows) * batch + rows * (row + rowAttention);
    }

    /** Returns the time of a whole turn, per token of its response. */
    public double perToken(Turn turn) {
        return decode() + prefill(turn.promptTokens()) / turn.responseTokens();
    }
}
