package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.ModelUsage;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PublicationPhase;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command.CompletePublication;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.PublishModel.Naming;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/** State transitions that decide which model a name refers to. Pure. */
final class PublicationRules {
    /** Queued requests already hold a replaced model's id, so it outlives even a notice of 0. */
    private static final long GRACE_MILLIS = 60 * 60 * 1_000L;

    private PublicationRules() {}

    /** Stores a model that has passed validation. */
    static RuleResult publish(PoolState state, ModelRecord model, PublishModel command) {
        SortedMap<String, ModelRecord> models = new TreeMap<>(state.models());
        boolean known = models.put(model.id(), model) != null;
        if (command.naming() == Naming.SHARED) {
            return RuleResult.accept(StateChange.withModels(state, models));
        }
        List<ModelRecord> rivals = namesakes(state, model);
        boolean replaces =
                command.naming() == Naming.REPLACE
                        && rivals.stream().anyMatch(rival -> rival.phase().hasName());
        boolean keepsPhase = known && model.phase() != PublicationPhase.REPLACED;
        if (command.naming() != Naming.REPLACE && !keepsPhase && !rivals.isEmpty()) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "the name %s is taken by other weights or another chat template; add --replace to move it to these, or choose another with --name"
                            .formatted(model.manifest().name()));
        }
        if (command.naming() == Naming.DRAFT_ONLY) {
            models.put(
                    model.id(),
                    keepsPhase
                            ? model
                            : model.withPinned(false)
                                    .withWithdrawalAt(0)
                                    .withPhase(PublicationPhase.CURRENT)
                                    .withUsage(ModelUsage.DRAFT_ONLY));
            return RuleResult.accept(StateChange.withModels(state, models));
        }
        long now = command.atMillis();
        if (command.naming() == Naming.REPLACE) {
            rivals.stream()
                    .filter(rival -> !rival.phase().hasName())
                    .forEach(rival -> models.put(rival.id(), retire(state, rival, now)));
        }
        ModelRecord next =
                model.withPhase(
                                replaces
                                        ? PublicationPhase.REPLACING
                                        : keepsPhase ? model.phase() : PublicationPhase.NEW)
                        .withUsage(model.usage().after(now, ModelUsage.NO_KEEP_ALIVE, false));
        models.put(model.id(), keepsPhase ? next : next.withPinned(false).withWithdrawalAt(0));
        return RuleResult.accept(StateChange.withModels(state, models));
    }

    /** The model takes over the name, the pin and the settings of those that it replaces. */
    static RuleResult complete(PoolState state, CompletePublication command) {
        ModelRecord model = state.models().get(command.modelId());
        if (model == null || !model.phase().isIncomplete()) {
            return RuleResult.refuse(
                    state, Reason.STALE, "%s is not being published".formatted(command.modelId()));
        }
        SortedMap<String, ModelRecord> models = new TreeMap<>(state.models());
        ModelRecord current = model.withPhase(PublicationPhase.CURRENT);
        if (model.phase() == PublicationPhase.REPLACING) {
            for (ModelRecord rival : namesakes(state, model)) {
                current = inherit(current, rival);
                models.put(rival.id(), retire(state, rival, command.atMillis()));
            }
        }
        models.put(model.id(), current);
        return RuleResult.accept(StateChange.withModels(state, models));
    }

    private static ModelRecord inherit(ModelRecord model, ModelRecord previous) {
        boolean takesDraft =
                model.draftModelId().isEmpty()
                        && model.manifest().vocabulary() == previous.manifest().vocabulary()
                        && !previous.draftModelId().equals(model.id());
        return model.withPinned(model.pinned() || previous.pinned())
                .withContextTokens(
                        model.contextTokens() > 0
                                ? model.contextTokens()
                                : Math.min(
                                        previous.contextTokens(), model.manifest().contextLength()))
                .withDefaults(DefaultsRules.inherit(model, previous))
                .withDraftModel(takesDraft ? previous.draftModelId() : model.draftModelId());
    }

    /** The model gives up its memory once it is idle, and its id gets the policy's notice. */
    private static ModelRecord retire(PoolState state, ModelRecord model, long atMillis) {
        long afterNotice = atMillis + 1_000L * state.policy().withdrawalNoticeSeconds();
        return model.withPinned(false)
                .withPhase(PublicationPhase.REPLACED)
                .withUsage(model.usage().after(atMillis, 0, false))
                .withWithdrawalAt(
                        model.withdrawnAtMillis() == 0
                                ? Math.max(afterNotice, atMillis + GRACE_MILLIS)
                                : model.withdrawnAtMillis());
    }

    /** Returns the other models that have this one's name, or are about to get it. */
    private static List<ModelRecord> namesakes(PoolState state, ModelRecord model) {
        return state.models().values().stream()
                .filter(other -> other.manifest().name().equals(model.manifest().name()))
                .filter(other -> !other.id().equals(model.id()))
                .filter(other -> other.phase() != PublicationPhase.REPLACED)
                .toList();
    }
}
