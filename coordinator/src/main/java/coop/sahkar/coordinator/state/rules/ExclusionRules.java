package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.Membership;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.governance.ledger.Ledger;
import coop.sahkar.proto.tls.Role;
import java.util.Comparator;
import java.util.SortedMap;
import java.util.TreeMap;

/** State transitions that exclude and readmit workers; a pure part of {@link Transition}. */
public final class ExclusionRules {
    /**
     * From feature level 18, the limit drops the oldest exclusion of a worker that is neither
     * registered nor enrolled. If there is none, the limits on workers and nodes bound the list.
     */
    public static final int MAX_EXCLUDED = 4096;

    public static final int MAX_REASON_CHARS = 500;

    private ExclusionRules() {}

    static RuleResult exclude(PoolState state, Exclusion exclusion) {
        String id = exclusion.workerId();
        if (!state.workers().containsKey(id)) {
            return RuleResult.refuse(state, Reason.NOT_FOUND, "no worker is called " + id);
        }
        if (exclusion.reason().isBlank()
                || exclusion.reason().length() > MAX_REASON_CHARS
                || !exclusion.reason().matches("\\P{Cntrl}*")) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "say in a line of at most %s characters why %s is excluded"
                            .formatted(MAX_REASON_CHARS, id));
        }
        SortedMap<String, Exclusion> excluded = new TreeMap<>(state.members().excluded());
        excluded.put(id, exclusion);
        if (excluded.size() > MAX_EXCLUDED && state.cluster().hasMemberRights()) {
            excluded.values().stream()
                    .filter(old -> !isKnown(state, old.workerId()))
                    .min(Comparator.comparingLong(Exclusion::atMillis))
                    .ifPresent(old -> excluded.remove(old.workerId()));
        } else if (excluded.size() > MAX_EXCLUDED) {
            return RuleResult.refuse(
                    state,
                    Reason.FULL,
                    "%s workers are excluded already; readmit some".formatted(MAX_EXCLUDED));
        }
        return with(state, excluded, state.ledger().withhold(id, state.policy().ledger()));
    }

    private static boolean isKnown(PoolState state, String workerId) {
        return state.workers().containsKey(workerId)
                || state.members().nodes().containsKey(NodeRecord.key(Role.WORKER, workerId));
    }

    static RuleResult readmit(PoolState state, String workerId) {
        SortedMap<String, Exclusion> excluded = new TreeMap<>(state.members().excluded());
        if (excluded.remove(workerId) == null) {
            return RuleResult.refuse(
                    state, Reason.NOT_FOUND, "no worker called %s is excluded".formatted(workerId));
        }
        return with(state, excluded, state.ledger().refund(workerId, state.policy().ledger()));
    }

    private static RuleResult with(
            PoolState state, SortedMap<String, Exclusion> excluded, Ledger ledger) {
        Membership members = state.members();
        return RuleResult.accept(
                StateChange.withMembers(
                        StateChange.withLedger(state, ledger),
                        new Membership(
                                members.tokens(), members.nodes(), members.revoked(), excluded)));
    }
}
