package coop.sahkar.coordinator.limits;

import java.util.concurrent.CompletableFuture;

/**
 * Enforces per-account rate limits consistently across coordinators. A request reserves its
 * estimated usage on arrival and settles its actual usage when it ends. Concurrency slots are
 * acquired and settled in the same way.
 */
public interface AccountLimiter {
    /**
     * Reserves quota for a request. Never fails: if the leader is unreachable, this coordinator
     * decides.
     */
    CompletableFuture<LimitDecision> acquire(QuotaRequest request);

    /** Reports a request's actual usage. Call once per granted request. Does not block. */
    void settle(Settlement settlement);
}
