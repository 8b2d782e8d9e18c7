package coop.sahkar.coordinator.limits;

/**
 * The current rate limit counters of one account.
 *
 * @param account the account id, or the network address of an anonymous caller
 * @param requestsThisMinute requests in the last minute
 * @param tokensThisMinute tokens in the last minute, including those reserved for running
 *     generations
 * @param tokensToday tokens since midnight UTC, excluding reserved ones
 * @param sessions generations in progress
 */
public record UsageSnapshot(
        String account,
        long requestsThisMinute,
        long tokensThisMinute,
        long tokensToday,
        int sessions) {}
