package coop.sahkar.coordinator.state;

import org.jspecify.annotations.Nullable;

/** What a command did before it is written down as done. */
record RuleResult(PoolState state, @Nullable Refusal refusal) {
    static RuleResult to(PoolState next) {
        return new RuleResult(next, null);
    }

    static RuleResult refuse(PoolState unchanged, Refusal.Reason reason, String message) {
        return new RuleResult(unchanged, new Refusal(reason, message));
    }
}
