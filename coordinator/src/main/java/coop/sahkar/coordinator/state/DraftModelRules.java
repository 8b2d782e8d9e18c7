package coop.sahkar.coordinator.state;

import coop.sahkar.coordinator.state.Command.SetDraftModel;
import coop.sahkar.coordinator.state.Refusal.Reason;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Which model may guess what another one will say: a smaller one with the same tokens. Here only
 * their number is known; workers compare the tokens themselves. A draft model may have one of its
 * own, for those who ask it: that one has no part in its guessing. Pure.
 */
final class DraftModelRules {
    /** Families pad their vocabularies a little differently. */
    private static final int MOST_PADDING_PERCENT = 2;

    private DraftModelRules() {}

    static RuleResult set(PoolState state, SetDraftModel set) {
        ModelRecord model = state.models().get(set.modelId());
        if (model == null) {
            return unknown(state, set.modelId());
        }
        if (!set.draftModelId().isEmpty()) {
            ModelRecord draft = state.models().get(set.draftModelId());
            if (draft == null) {
                return unknown(state, set.draftModelId());
            }
            Optional<String> wrong = problem(model.manifest(), draft.manifest());
            if (wrong.isPresent()) {
                return RuleResult.refuse(state, Reason.INVALID, wrong.get());
            }
        }
        SortedMap<String, ModelRecord> models = new TreeMap<>(state.models());
        models.put(model.id(), model.draftedBy(set.draftModelId()));
        return RuleResult.to(StateChange.models(state, models));
    }

    /** The same models, none of which has a draft model that is gone. */
    static SortedMap<String, ModelRecord> without(
            String goneId, SortedMap<String, ModelRecord> models) {
        SortedMap<String, ModelRecord> left = new TreeMap<>(models);
        left.replaceAll(
                (_, model) -> model.draftModelId().equals(goneId) ? model.draftedBy("") : model);
        return left;
    }

    private static RuleResult unknown(PoolState state, String modelId) {
        return RuleResult.refuse(
                state, Reason.NOT_FOUND, "no model %s is published".formatted(modelId));
    }

    private static Optional<String> problem(ModelManifest model, ModelManifest draft) {
        if (model.id().equals(draft.id())) {
            return Optional.of(
                    "%s cannot be its own draft model; name a smaller one with the same tokens"
                            .formatted(model.name()));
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
        long more = Math.max(model.vocabulary(), draft.vocabulary());
        long fewer = Math.min(model.vocabulary(), draft.vocabulary());
        if ((more - fewer) * 100 > more * MOST_PADDING_PERCENT) {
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
