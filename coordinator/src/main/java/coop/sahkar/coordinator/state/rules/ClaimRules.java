package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.proto.tls.Role;

/**
 * Moves the credits that a machine earned without an owner to its proven owner; a pure part of
 * {@link Transition}.
 */
public final class ClaimRules {
    private ClaimRules() {}

    /** Marks the credits that are already in a new node's ledger account as another machine's. */
    static NodeRecord withForeignCredits(PoolState state, NodeRecord node) {
        return state.governance().hasRecord() && node.role() == Role.WORKER
                ? node.withForeignMicros(Math.max(0, state.ledger().ownerlessMicros(node.id())))
                : node;
    }

    /** Returns the credits that a worker's owner can claim. */
    public static long unclaimedMicros(PoolState state, NodeRecord worker) {
        return Math.max(0, state.ledger().ownerlessMicros(worker.id()) - worker.foreignMicros());
    }

    static RuleResult claim(PoolState state, String workerId) {
        NodeRecord worker = state.members().nodes().get(NodeRecord.key(Role.WORKER, workerId));
        if (worker == null || state.verifiedOwner(workerId).isEmpty()) {
            return RuleResult.refuse(
                    state,
                    Reason.NOT_FOUND,
                    "this machine has no proven owner; run 'sahkar member claim' on it");
        }
        if (state.members().excluded().containsKey(workerId)) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "%s is excluded; claim its credits after it is readmitted".formatted(workerId));
        }
        long micros = unclaimedMicros(state, worker);
        return micros == 0
                ? RuleResult.refuse(
                        state, Reason.INVALID, "%s has no unclaimed credits".formatted(workerId))
                : RuleResult.accept(
                        StateChange.withLedger(
                                state,
                                state.ledger()
                                        .claim(
                                                workerId,
                                                state.accounts().recordNameOf(worker.owner()),
                                                micros,
                                                state.policy().ledger())));
    }
}
