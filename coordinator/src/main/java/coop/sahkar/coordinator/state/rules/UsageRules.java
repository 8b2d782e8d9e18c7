package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.governance.ledger.AccountName;
import coop.sahkar.governance.ledger.Ledger.Result;
import coop.sahkar.governance.ledger.UsageBatch;

/** Posts the coordinators' usage batches to the ledger and the dashboard. */
final class UsageRules {
    private UsageRules() {}

    /** A batch may have work from just before a suspension. */
    private static String payee(PoolState state, String workerId) {
        return state.cluster().replaysResponses()
                        && state.ownerOf(workerId)
                                .filter(owner -> !owner.suspension().isEmpty())
                                .isPresent()
                ? AccountName.COMMONS
                : state.accountOf(workerId);
    }

    /** Posts a batch. A duplicate is accepted and changes nothing. */
    static RuleResult post(PoolState state, UsageBatch batch) {
        return switch (state.ledger()
                .post(batch, worker -> payee(state, worker), state.policy().ledger())) {
            case Result.Posted(var next) -> {
                boolean tracksEarnings = state.cluster().level() >= FeatureLevel.WITHHOLDING;
                PoolState counted =
                        StateChange.withDashboard(
                                RecordRules.beforeUsage(state, batch.atMillis()),
                                DashboardRules.countUsage(state, batch));
                yield RuleResult.accept(
                        StateChange.withLedger(
                                counted, tracksEarnings ? next : next.withoutEarnings()));
            }
            case Result.Duplicate() -> RuleResult.accept(state);
            case Result.StaleSequence(long last) ->
                    RuleResult.refuse(
                            state,
                            Reason.STALE,
                            "usage batch %s of %s is another one than this; the last is %s"
                                    .formatted(batch.sequence(), batch.coordinator(), last));
            case Result.Invalid(String message) ->
                    RuleResult.refuse(state, Reason.INVALID, message);
        };
    }
}
