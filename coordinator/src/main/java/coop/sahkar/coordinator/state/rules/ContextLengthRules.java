package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command.SetContextLength;
import coop.sahkar.proto.Limits;
import java.util.SortedMap;
import java.util.TreeMap;

/** The state transition for a model's own context length. Pure. */
final class ContextLengthRules {
    private ContextLengthRules() {}

    static RuleResult set(PoolState state, SetContextLength command) {
        ModelRecord model = state.models().get(command.modelId());
        if (model == null) {
            return RuleResult.refuse(
                    state,
                    Reason.NOT_FOUND,
                    "no model %s is published".formatted(command.modelId()));
        }
        int max = Math.min(Limits.MAX_POSITIONS, model.manifest().contextLength());
        if (command.tokens() < 0 || command.tokens() > max) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "%s supports a context of at most %s tokens"
                            .formatted(model.manifest().name(), max));
        }
        SortedMap<String, ModelRecord> models = new TreeMap<>(state.models());
        models.put(model.id(), model.withContextTokens(command.tokens()));
        return RuleResult.accept(StateChange.withModels(state, models));
    }
}
