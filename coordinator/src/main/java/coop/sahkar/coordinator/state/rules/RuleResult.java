package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import org.jspecify.annotations.Nullable;

/** The next state and any refusal, before the command is recorded for deduplication. */
record RuleResult(PoolState state, @Nullable Refusal refusal) {
    static RuleResult accept(PoolState next) {
        return new RuleResult(next, null);
    }

    static RuleResult refuse(PoolState unchanged, Refusal.Reason reason, String message) {
        return new RuleResult(unchanged, new Refusal(reason, message));
    }
}
