package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command.ScheduleWithdrawal;
import coop.sahkar.proto.SpokenTime;
import java.util.SortedMap;
import java.util.TreeMap;

/** Schedules a model's withdrawal, enforcing the policy's notice period. Pure. */
final class WithdrawalRules {
    private static final int MILLIS_PER_SECOND = 1_000;

    private WithdrawalRules() {}

    static RuleResult schedule(PoolState state, ScheduleWithdrawal notice) {
        ModelRecord model = state.models().get(notice.modelId());
        if (model == null) {
            return RuleResult.refuse(
                    state,
                    Reason.NOT_FOUND,
                    "no model %s is published".formatted(notice.modelId()));
        }
        int requiredSeconds = state.policy().withdrawalNoticeSeconds();
        long noticeMillis = notice.withdrawnAtMillis() - notice.atMillis();
        if (notice.withdrawnAtMillis() != 0
                && noticeMillis < (long) requiredSeconds * MILLIS_PER_SECOND) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "users are promised %s of notice before a model goes, and this is %s; the policy's pool.withdrawal_notice_seconds says so"
                            .formatted(
                                    SpokenTime.of((long) requiredSeconds * MILLIS_PER_SECOND),
                                    SpokenTime.of(Math.max(0, noticeMillis))));
        }
        SortedMap<String, ModelRecord> models = new TreeMap<>(state.models());
        models.put(model.id(), model.withWithdrawalAt(notice.withdrawnAtMillis()));
        return RuleResult.accept(StateChange.withModels(state, models));
    }
}
