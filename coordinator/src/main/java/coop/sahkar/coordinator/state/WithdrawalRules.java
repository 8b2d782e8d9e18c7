package coop.sahkar.coordinator.state;

import coop.sahkar.coordinator.state.Command.ScheduleWithdrawal;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.proto.SpokenTime;
import java.util.SortedMap;
import java.util.TreeMap;

/** When a model may go: no sooner than its users were promised. Pure. */
final class WithdrawalRules {
    private static final int SECOND = 1_000;

    private WithdrawalRules() {}

    static RuleResult give(PoolState state, ScheduleWithdrawal notice) {
        ModelRecord model = state.models().get(notice.modelId());
        if (model == null) {
            return RuleResult.refuse(
                    state,
                    Reason.NOT_FOUND,
                    "no model %s is published".formatted(notice.modelId()));
        }
        int promised = state.policy().withdrawalNoticeSeconds();
        long given = notice.goneAtMillis() - notice.atMillis();
        if (notice.goneAtMillis() != 0 && given < (long) promised * SECOND) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "users are promised %s of notice before a model goes, and this is %s; the policy's pool.withdrawal_notice_seconds says so"
                            .formatted(
                                    SpokenTime.of((long) promised * SECOND),
                                    SpokenTime.of(Math.max(0, given))));
        }
        SortedMap<String, ModelRecord> models = new TreeMap<>(state.models());
        models.put(model.id(), model.goneAt(notice.goneAtMillis()));
        return RuleResult.to(StateChange.models(state, models));
    }
}
