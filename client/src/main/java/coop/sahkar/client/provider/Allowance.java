package coop.sahkar.client.provider;

/**
 * Rate and spending limits for one provider, set by the provider or by the caller. The client
 * tracks usage and does not send a request that would exceed them. Minutes and days are sliding
 * windows. 0 means unlimited.
 *
 * @param requestsPerMinute requests started per minute
 * @param requestsPerDay requests started per day
 * @param tokensPerMinute prompt and completion tokens per minute
 * @param tokensPerDay prompt and completion tokens per day
 * @param concurrent requests in progress at once
 * @param microDollarsPerDay daily spending, in millionths of a US dollar
 */
public record Allowance(
        int requestsPerMinute,
        int requestsPerDay,
        long tokensPerMinute,
        long tokensPerDay,
        int concurrent,
        long microDollarsPerDay) {
    /** No limits. */
    public static final Allowance UNBOUNDED = new Allowance(0, 0, 0, 0, 0, 0);

    public Allowance {
        if (requestsPerMinute < 0
                || requestsPerDay < 0
                || tokensPerMinute < 0
                || tokensPerDay < 0
                || concurrent < 0
                || microDollarsPerDay < 0) {
            throw new IllegalArgumentException("an allowance must not be negative");
        }
    }

    /** Creates limits on the request rate only. */
    public static Allowance requests(int perMinute, int perDay) {
        return new Allowance(perMinute, perDay, 0, 0, 0, 0);
    }

    /** Returns a copy with the given token limits. */
    public Allowance tokens(long perMinute, long perDay) {
        return new Allowance(
                requestsPerMinute,
                requestsPerDay,
                perMinute,
                perDay,
                concurrent,
                microDollarsPerDay);
    }

    /** Returns a copy with the given concurrency limit. */
    public Allowance concurrent(int maxConcurrent) {
        return new Allowance(
                requestsPerMinute,
                requestsPerDay,
                tokensPerMinute,
                tokensPerDay,
                maxConcurrent,
                microDollarsPerDay);
    }

    /** Returns a copy with the given daily spending limit. */
    public Allowance dollarsPerDay(double dollars) {
        return new Allowance(
                requestsPerMinute,
                requestsPerDay,
                tokensPerMinute,
                tokensPerDay,
                concurrent,
                Math.round(dollars * 1_000_000));
    }
}
