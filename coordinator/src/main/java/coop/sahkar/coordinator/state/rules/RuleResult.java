package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** The next state and any refusal, before the command is recorded for deduplication. */
record RuleResult(PoolState state, @Nullable Refusal refusal) {
    static RuleResult accept(PoolState next) {
        return new RuleResult(next, null);
    }

    /** Applies a further change if this one was accepted. */
    RuleResult then(UnaryOperator<PoolState> change) {
        return refusal == null ? accept(change.apply(state)) : this;
    }

    static RuleResult refuse(PoolState unchanged, Refusal.Reason reason, String message) {
        return new RuleResult(unchanged, new Refusal(reason, message));
    }
}
