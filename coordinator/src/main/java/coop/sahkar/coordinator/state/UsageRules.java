package coop.sahkar.coordinator.state;

import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.governance.ledger.Ledger.Result;
import coop.sahkar.governance.ledger.UsageBatch;

/** Posts what coordinators counted. */
final class UsageRules {
    private UsageRules() {}

    /** A batch that was posted already is accepted and changes nothing. */
    static RuleResult post(PoolState state, UsageBatch batch) {
        return switch (state.ledger().post(batch, state::accountOf, state.policy().ledger())) {
            case Result.Posted(var next) -> {
                boolean remembers = state.cluster().level() >= FeatureLevel.WITHHOLDING;
                yield RuleResult.to(
                        StateChange.ledger(state, remembers ? next : next.withoutEarnings()));
            }
            case Result.Duplicate() -> RuleResult.to(state);
            case Result.StaleSequence(long last) ->
                    RuleResult.refuse(
                            state,
                            Reason.STALE,
                            "usage batch %s of %s is another one than this; the last is %s"
                                    .formatted(batch.sequence(), batch.coordinator(), last));
            case Result.Invalid(String sentence) ->
                    RuleResult.refuse(state, Reason.INVALID, sentence);
        };
    }
}
