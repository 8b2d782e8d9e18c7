package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.DraftChoice;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command.SetDraftModel;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * State transitions for draft models. A draft model must be smaller than its target and, below
 * {@link FeatureLevel#AUTOMATIC_DRAFTS}, share its vocabulary. A draft model may have its own draft
 * model, which is used only when it serves requests directly. Pure.
 */
final class DraftModelRules {
    /** Models of one family pad their vocabularies slightly differently. */
    private static final int MAX_PADDING_PERCENT = 2;

    private DraftModelRules() {}

    static RuleResult set(PoolState state, SetDraftModel command) {
        ModelRecord model = state.models().get(command.modelId());
        if (model == null) {
            return unknown(state, command.modelId());
        }
        if (!command.draftModelId().isEmpty()
                && !(DraftChoice.isSupported(state)
                        && command.draftModelId().equals(DraftChoice.NONE))) {
            ModelRecord draft = state.models().get(command.draftModelId());
            if (draft == null) {
                return unknown(state, command.draftModelId());
            }
            Optional<String> error = validate(state, model.manifest(), draft.manifest());
            if (error.isPresent()) {
                return RuleResult.refuse(state, Reason.INVALID, error.get());
            }
        }
        SortedMap<String, ModelRecord> models = new TreeMap<>(state.models());
        models.put(model.id(), model.withDraftModel(command.draftModelId()));
        return RuleResult.accept(StateChange.withModels(state, models));
    }

    /**
     * Returns the models without their references to a withdrawn one. Those that it was added for
     * get none, or the pool would add it again.
     */
    static SortedMap<String, ModelRecord> clearDraftModel(
            PoolState before, String withdrawnId, SortedMap<String, ModelRecord> models) {
        SortedMap<String, ModelRecord> updated = new TreeMap<>(models);
        updated.replaceAll((_, model) ->
                DraftChoice.of(before, model)
                        .filter(draft -> draft.id().equals(withdrawnId))
                        .map(draft ->
                                model.withDraftModel(draft.isDraftOnly() ? DraftChoice.NONE : ""))
                        .orElse(model));
        return updated;
    }

    private static RuleResult unknown(PoolState state, String modelId) {
        return RuleResult.refuse(
                state, Reason.NOT_FOUND, "no model %s is published".formatted(modelId));
    }

    static Optional<String> validate(PoolState state, ModelManifest model, ModelManifest draft) {
        for (ModelManifest manifest : List.of(model, draft)) {
            if (!manifest.hasWeights()) {
                return Optional.of(
                        "%s has no weights in the pool, and engines use no draft models"
                                .formatted(manifest.name()));
            }
            if (ModelTask.of(manifest) != ModelTask.GENERATION) {
                return Optional.of(
                        "%s is an encoder model and generates no tokens"
                                .formatted(manifest.name()));
            }
        }
        if (model.id().equals(draft.id())) {
            return Optional.of(
                    "%s cannot be its own draft model; name a smaller one".formatted(model.name()));
        }
        if (draft.fileBytes() >= model.fileBytes()) {
            return Optional.of(
                    "%s has %s bytes and %s has %s: a draft model must be the smaller one, or its guesses gain no time"
                            .formatted(
                                    draft.name(),
                                    draft.fileBytes(),
                                    model.name(),
                                    model.fileBytes()));
        }
        long larger = Math.max(model.vocabulary(), draft.vocabulary());
        long smaller = Math.min(model.vocabulary(), draft.vocabulary());
        if (!DraftChoice.isSupported(state)
                && (larger - smaller) * 100 > larger * MAX_PADDING_PERCENT) {
            return Optional.of(
                    "%s has %s tokens and %s has %s: a draft model must have the same ones, so take a small model of the same family"
                            .formatted(
                                    draft.name(),
                                    draft.vocabulary(),
                                    model.name(),
                                    model.vocabulary()));
        }
        return Optional.empty();
    }
}
