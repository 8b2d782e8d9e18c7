package coop.sahkar.coordinator.state;

import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.governance.ledger.Ledger;
import java.util.SortedMap;
import java.util.TreeMap;

/** How workers are kept out and let in again: a part of {@link Transition}, and as pure. */
public final class ExclusionRules {
    /** Workers that may be excluded at once. */
    public static final int MAX_EXCLUDED = 4096;

    /** Characters of a reason, at most. */
    public static final int MAX_REASON = 500;

    private ExclusionRules() {}

    static RuleResult exclude(PoolState state, Exclusion exclusion) {
        String id = exclusion.workerId();
        if (!state.workers().containsKey(id)) {
            return RuleResult.refuse(state, Reason.NOT_FOUND, "no worker is called " + id);
        }
        if (exclusion.reason().isBlank()
                || exclusion.reason().length() > MAX_REASON
                || !exclusion.reason().matches("\\P{Cntrl}*")) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "say in a line of at most %s characters why %s is excluded"
                            .formatted(MAX_REASON, id));
        }
        SortedMap<String, Exclusion> excluded = new TreeMap<>(state.members().excluded());
        excluded.put(id, exclusion);
        if (excluded.size() > MAX_EXCLUDED) {
            return RuleResult.refuse(
                    state,
                    Reason.FULL,
                    "%s workers are excluded already; readmit some".formatted(MAX_EXCLUDED));
        }
        return with(state, excluded, state.ledger().withhold(id, state.policy().ledger()));
    }

    static RuleResult readmit(PoolState state, String workerId) {
        SortedMap<String, Exclusion> excluded = new TreeMap<>(state.members().excluded());
        if (excluded.remove(workerId) == null) {
            return RuleResult.refuse(
                    state, Reason.NOT_FOUND, "no worker called %s is excluded".formatted(workerId));
        }
        return with(state, excluded, state.ledger().giveBack(workerId, state.policy().ledger()));
    }

    private static RuleResult with(
            PoolState state, SortedMap<String, Exclusion> excluded, Ledger ledger) {
        Membership members = state.members();
        return RuleResult.to(
                StateChange.members(
                        StateChange.ledger(state, ledger),
                        new Membership(
                                members.tokens(), members.nodes(), members.revoked(), excluded)));
    }
}
