package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.accounts.AccountService.Reason;
import coop.sahkar.coordinator.accounts.AccountService.RefusedException;
import coop.sahkar.coordinator.state.DraftChoice;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.command.Command.ChangeDefaults;
import coop.sahkar.coordinator.state.command.Command.ScheduleWithdrawal;
import coop.sahkar.coordinator.state.command.Command.SetContextLength;
import coop.sahkar.coordinator.state.command.Command.SetDraftModel;
import coop.sahkar.coordinator.state.command.Command.SetPinned;
import coop.sahkar.coordinator.state.command.Command.WithdrawModel;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;

/**
 * Lets operators withdraw published models and change their settings. Throws and blocks like {@link
 * AccountService}.
 */
public final class ModelSettingsService extends AdminServiceBase {
    private static final long MAX_NOTICE_MILLIS = 10L * 365 * 24 * 60 * 60 * 1_000;

    ModelSettingsService(ReplicatedLog log, RandomGenerator random, LongSupplier unixMillis) {
        super(log, random, unixMillis);
    }

    /**
     * Schedules a model's withdrawal, which gives its users notice. The holder of a name takes the
     * other versions with it, or the name would fall back to them.
     *
     * @param name the model's id or unambiguous name
     * @param delayMillis the delay from now; empty for the policy's notice period
     */
    public ModelRecord scheduleWithdrawal(Caller caller, String name, OptionalLong delayMillis) {
        ModelRecord model = resolveModel(name);
        long now = unixMillis.getAsLong();
        long noticeMillis = log.state().policy().withdrawalNoticeSeconds() * 1_000L;
        long delay = Math.clamp(delayMillis.orElse(noticeMillis), 0, MAX_NOTICE_MILLIS);
        boolean maySkipNotice = delayMillis.isEmpty() || delayMillis.getAsLong() < noticeMillis;
        ModelRecord withdrawn = withdraw(caller, model, now, now + delay, maySkipNotice);
        long deadline = now + Math.max(delay, noticeMillis);
        for (ModelRecord other : log.state().models().values()) {
            if (model.phase().hasName()
                    && !other.phase().hasName()
                    && other.manifest().name().equals(model.manifest().name())
                    && (other.withdrawnAtMillis() == 0 || other.withdrawnAtMillis() > deadline)) {
                long atMillis = other.phase().isIncomplete() ? now + noticeMillis : deadline;
                var _ = withdraw(caller, other, now, atMillis, true);
            }
        }
        return withdrawn;
    }

    private ModelRecord withdraw(
            Caller caller, ModelRecord model, long now, long atMillis, boolean maySkipNotice) {
        if (maySkipNotice
                && (model.phase().isIncomplete() || model.isDraftOnly())
                && !log.state().membersGovern()) {
            // It has never served a request, so it has no users to notify.
            act(caller, new WithdrawModel(model.id()));
            return model.withWithdrawalAt(now);
        }
        return setWithdrawalTime(caller, model.id(), now, atMillis);
    }

    public ModelRecord cancelWithdrawal(Caller caller, String name) {
        return setWithdrawalTime(caller, name, unixMillis.getAsLong(), 0);
    }

    /** A model, and its draft model; that id is empty if it has none. */
    public record Drafted(String modelId, String draftModelId) {}

    /**
     * Sets a model's draft model for speculative decoding.
     *
     * @param name the target model's id or unambiguous name
     * @param draft the draft model's id or name; empty for none
     * @param automatic whether the pool chooses instead
     */
    public Drafted setDraftModel(Caller caller, String name, String draft, boolean automatic) {
        ModelRecord model = resolveModel(name);

        String unnamed = DraftChoice.isSupported(log.state()) && !automatic ? DraftChoice.NONE : "";
        String draftId = draft.isEmpty() ? unnamed : resolveModel(draft).id();
        act(caller, new SetDraftModel(model.id(), draftId));
        return new Drafted(
                model.id(),
                DraftChoice.of(log.state(), model.withDraftModel(draftId))
                        .map(ModelRecord::id)
                        .orElse(""));
    }

    /**
     * Sets a model's context length, and returns the model's id.
     *
     * @param tokens 0 for the policy's
     */
    public String setContextLength(Caller caller, String name, int tokens) {
        String modelId = resolveModel(name).id();
        act(caller, new SetContextLength(modelId, tokens));
        return modelId;
    }

    /**
     * Changes a model's request defaults, and returns the model's id.
     *
     * @param changes values by name; an empty one removes an operator's value
     */
    public String changeDefaults(Caller caller, String name, Map<String, String> changes) {
        String modelId = resolveModel(name).id();
        act(caller, new ChangeDefaults(modelId, DefaultsChange.normalize(changes)));
        return modelId;
    }

    /** Pins a model or lets it be loaded on demand, and returns the model's id. */
    public String setPinned(Caller caller, String name, boolean pinned) {
        String modelId = resolveModel(name).id();
        act(caller, new SetPinned(modelId, pinned));
        return modelId;
    }

    private ModelRecord setWithdrawalTime(
            Caller caller, String name, long nowMillis, long withdrawAtMillis) {
        ModelRecord model = resolveModel(name);
        act(caller, new ScheduleWithdrawal(model.id(), nowMillis, withdrawAtMillis));
        return log.state()
                .models()
                .getOrDefault(model.id(), model.withWithdrawalAt(withdrawAtMillis));
    }

    /** Resolves a model id or unambiguous name. */
    private ModelRecord resolveModel(String name) {
        List<ModelRecord> found = log.state().modelsNamed(name);
        if (found.size() != 1) {
            throw new RefusedException(
                    Reason.INVALID,
                    found.isEmpty()
                            ? "No such model is published; 'sahkar models' lists them."
                            : "Several models have this name; use the id of one.");
        }
        return found.getFirst();
    }
}
