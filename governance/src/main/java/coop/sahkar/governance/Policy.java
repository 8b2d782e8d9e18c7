package coop.sahkar.governance;

import coop.sahkar.governance.ledger.LedgerPolicy;

/**
 * The pool-wide limits that members can change without a new release. The constructor rejects an
 * unworkable policy.
 *
 * @param maxSessionPositions the maximum length of a session, prompt and completion together
 * @param maxConcurrentGenerations the generations that one coordinator runs concurrently
 * @param defaultMaxTokens the output limit if a request sets none ({@code default_answer_tokens});
 *     0 leaves only the context and the caller's quota as limits
 * @param ticketLifetimeMillis how long a session ticket is valid
 * @param leaseMillis a worker that is silent for this long counts as lost
 * @param reportIntervalMillis how often workers report; at most half the lease
 * @param detachGraceMillis how long a worker with a broken control stream stays in the placement
 * @param kvPositions the target KV cache size of every shard, if memory allows
 * @param minKvPositions the smallest KV cache for which a model is placed
 * @param relayBytesPerSecond the bandwidth limit of one coordinator's relay to and from one worker
 * @param maxWaitingGenerations the requests that one coordinator queues for capacity; 0 disables
 *     queueing
 * @param maxWaitMillis how long requests wait for capacity while their queue does not move
 * @param prefixCacheMillis how long workers may keep a finished chat's KV cache for its next turn
 *     ({@code resting_session_millis}); 0 frees it on completion
 * @param withdrawalNoticeSeconds the minimum notice that users get before a model is withdrawn
 * @param auditIntervalMillis the approximate interval at which a worker's output is compared with
 *     that of others; 0 disables audits
 * @param cacheOnDisk whether workers may move cached chats from memory to their disks, encrypted
 * @param ledger token prices and scheduling weights
 */
public record Policy(
        int maxSessionPositions,
        int maxConcurrentGenerations,
        int defaultMaxTokens,
        int ticketLifetimeMillis,
        int leaseMillis,
        int reportIntervalMillis,
        int detachGraceMillis,
        int kvPositions,
        int minKvPositions,
        int relayBytesPerSecond,
        int maxWaitingGenerations,
        int maxWaitMillis,
        int prefixCacheMillis,
        int withdrawalNoticeSeconds,
        int auditIntervalMillis,
        boolean cacheOnDisk,
        LedgerPolicy ledger) {

    /**
     * The policy at the start of every pool's log, in any release. Replicas must agree on it, so it
     * must never change.
     */
    public static final Policy INITIAL =
            new Policy(
                    8192,
                    64,
                    2048,
                    600_000,
                    10_000,
                    1000,
                    2000,
                    16_384,
                    256,
                    16 << 20,
                    128,
                    30_000,
                    300_000,
                    7 * 24 * 60 * 60,
                    60_000,
                    false,
                    LedgerPolicy.INITIAL);

    /** The policy of a new pool. Coding agents start with prompts of some ten thousand tokens. */
    public static final Policy DEFAULT =
            INITIAL.forNewPool().withPrefixCacheMillis(2 * 60 * 60 * 1000);

    private static final int NEW_POOL_SESSION_POSITIONS = 65_536;

    private static final int MAX_POSITIONS = 1 << 20;
    private static final int MAX_GENERATIONS = 1 << 16;
    private static final int MIN_RELAY_BYTES = 1 << 16;
    private static final int MAX_RELAY_BYTES = 1 << 30;
    private static final int MAX_MILLIS = 24 * 60 * 60 * 1000;
    private static final int MAX_NOTICE_SECONDS = 90 * 24 * 60 * 60;

    /**
     * Validates the values.
     *
     * @throws IllegalArgumentException naming the setting that is out of range
     */
    public Policy {
        checkRange("max_session_positions", maxSessionPositions, 1, MAX_POSITIONS);
        checkRange("max_concurrent_generations", maxConcurrentGenerations, 1, MAX_GENERATIONS);
        checkRange("default_answer_tokens", defaultMaxTokens, 0, MAX_POSITIONS);
        checkRange("ticket_lifetime_millis", ticketLifetimeMillis, 1000, MAX_MILLIS);
        checkRange("lease_millis", leaseMillis, 500, MAX_MILLIS);
        checkRange("report_interval_millis", reportIntervalMillis, 50, leaseMillis / 2);
        checkRange("detach_grace_millis", detachGraceMillis, 0, leaseMillis);
        checkRange("kv_positions", kvPositions, 1, MAX_POSITIONS);
        checkRange("min_kv_positions", minKvPositions, 1, kvPositions);
        checkRange("relay_bytes_per_second", relayBytesPerSecond, MIN_RELAY_BYTES, MAX_RELAY_BYTES);
        checkRange("max_waiting_generations", maxWaitingGenerations, 0, MAX_GENERATIONS);
        checkRange("max_wait_millis", maxWaitMillis, 0, MAX_MILLIS);
        checkRange("resting_session_millis", prefixCacheMillis, 0, MAX_MILLIS);
        checkRange("withdrawal_notice_seconds", withdrawalNoticeSeconds, 0, MAX_NOTICE_SECONDS);
        checkRange("audit_interval_millis", auditIntervalMillis, 0, MAX_MILLIS);
    }

    private Policy forNewPool() {
        return new Policy(
                NEW_POOL_SESSION_POSITIONS,
                maxConcurrentGenerations,
                0,
                ticketLifetimeMillis,
                leaseMillis,
                reportIntervalMillis,
                detachGraceMillis,
                kvPositions,
                minKvPositions,
                relayBytesPerSecond,
                maxWaitingGenerations,
                maxWaitMillis,
                prefixCacheMillis,
                withdrawalNoticeSeconds,
                auditIntervalMillis,
                true,
                LedgerPolicy.DEFAULT);
    }

    /** Returns a copy with another KV cache size, lowering the minimum to match if necessary. */
    public Policy withKvPositions(int positions) {
        return new Policy(
                maxSessionPositions,
                maxConcurrentGenerations,
                defaultMaxTokens,
                ticketLifetimeMillis,
                leaseMillis,
                reportIntervalMillis,
                detachGraceMillis,
                positions,
                Math.min(minKvPositions, positions),
                relayBytesPerSecond,
                maxWaitingGenerations,
                maxWaitMillis,
                prefixCacheMillis,
                withdrawalNoticeSeconds,
                auditIntervalMillis,
                cacheOnDisk,
                ledger);
    }

    /** Returns a copy with another prefix cache lifetime; 0 disables the cache. */
    public Policy withPrefixCacheMillis(int millis) {
        return new Policy(
                maxSessionPositions,
                maxConcurrentGenerations,
                defaultMaxTokens,
                ticketLifetimeMillis,
                leaseMillis,
                reportIntervalMillis,
                detachGraceMillis,
                kvPositions,
                minKvPositions,
                relayBytesPerSecond,
                maxWaitingGenerations,
                maxWaitMillis,
                millis,
                withdrawalNoticeSeconds,
                auditIntervalMillis,
                cacheOnDisk,
                ledger);
    }

    private static void checkRange(String name, int value, int min, int max) {
        if (value < min || value > max) {
            throw new IllegalArgumentException(
                    "policy: %s is %s but must lie between %s and %s"
                            .formatted(name, value, min, max));
        }
    }
}
