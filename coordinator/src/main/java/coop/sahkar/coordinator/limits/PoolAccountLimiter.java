package coop.sahkar.coordinator.limits;

import coop.sahkar.coordinator.state.command.ReplicatedLog;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * Enforces account limits pool-wide: the leader keeps the counters and the other coordinators ask
 * it. While there is no leader or it does not respond, each coordinator falls back to its local
 * counters, so at worst an account gets its full limit at every coordinator.
 */
public final class PoolAccountLimiter implements AccountLimiter {
    /** Forwards limit calls to the Raft leader. */
    public interface LeaderClient {
        /** Returns the leader's decision, or empty on timeout or without a leader. Never fails. */
        CompletableFuture<Optional<LimitDecision>> acquire(QuotaRequest request);

        /** Reports actual usage to the leader, if there is one. Does not block. */
        void settle(Settlement settlement);
    }

    private final ReplicatedLog log;
    private final LocalAccountLimiter local;
    private final LeaderClient leader;

    public PoolAccountLimiter(ReplicatedLog log, LocalAccountLimiter local, LeaderClient leader) {
        this.log = log;
        this.local = local;
        this.leader = leader;
    }

    @Override
    public CompletableFuture<LimitDecision> acquire(QuotaRequest request) {
        if (log.isLeader() || log.leaderId().isEmpty()) {
            return local.acquire(request);
        }
        return leader.acquire(request)
                .thenApply(reply ->
                        reply.map(decision -> recordIfGranted(request, decision))
                                .orElseGet(() -> local.decide(request)));
    }

    private LimitDecision recordIfGranted(QuotaRequest request, LimitDecision decision) {
        if (decision instanceof LimitDecision.Granted granted) {
            local.recordGrant(request, granted);
        }
        return decision;
    }

    @Override
    public void settle(Settlement settlement) {
        local.settle(settlement);
        if (!log.isLeader() && !log.leaderId().isEmpty()) {
            leader.settle(settlement);
        }
    }
}
