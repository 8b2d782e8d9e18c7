package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command.SetPinned;
import coop.sahkar.coordinator.state.command.Command.UseModel;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.UnaryOperator;

/** State transitions for what decides which models are loaded. Pure. */
final class OnDemandRules {
    private OnDemandRules() {}

    static RuleResult pin(PoolState state, SetPinned command) {
        return update(state, command.modelId(), model -> model.withPinned(command.pinned()));
    }

    static RuleResult use(PoolState state, UseModel command) {
        return update(
                state,
                command.modelId(),
                model ->
                        model.isDraftOnly()
                                ? model
                                : model.withUsage(
                                        model.usage()
                                                .after(
                                                        command.atMillis(),
                                                        command.keepAliveMillis(),
                                                        command.waiting())));
    }

    static RuleResult update(PoolState state, String modelId, UnaryOperator<ModelRecord> change) {
        ModelRecord model = state.models().get(modelId);
        if (model == null) {
            return RuleResult.refuse(
                    state, Reason.NOT_FOUND, "no model %s is published".formatted(modelId));
        }
        SortedMap<String, ModelRecord> models = new TreeMap<>(state.models());
        models.put(modelId, change.apply(model));
        return RuleResult.accept(StateChange.withModels(state, models));
    }
}
