package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command.ChangeDefaults;
import coop.sahkar.proto.ModelDefaults;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * State transitions for a model's request defaults. Pure. Names and values are opaque here: the
 * proposer validates them, so that replaying the log does not depend on a release's parameters.
 */
final class DefaultsRules {
    private static final int MAX_CHARS = 2048;
    private static final String FILE_OFF = "off";

    private DefaultsRules() {}

    /** The settings of a model that is published for the first time. */
    static String initial(PoolState state) {
        return state.cluster().level() >= FeatureLevel.MODEL_DEFAULTS
                ? ModelDefaults.FILE + "=on"
                : "";
    }

    static RuleResult change(PoolState state, ChangeDefaults command) {
        ModelRecord model = state.models().get(command.modelId());
        return replace(
                state,
                command.modelId(),
                merge(model == null ? "" : model.defaults(), command.changes()));
    }

    static RuleResult replace(PoolState state, String modelId, String defaults) {
        if (defaults.length() > MAX_CHARS) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "a model's defaults have at most %s characters".formatted(MAX_CHARS));
        }
        return OnDemandRules.update(state, modelId, model -> model.withDefaults(defaults));
    }

    /** A replacement keeps what operators set, including a refusal of the file's values. */
    static String inherit(ModelRecord model, ModelRecord previous) {
        String merged = merge(previous.defaults(), model.defaults());
        return FILE_OFF.equals(ModelDefaults.pairs(previous.defaults()).get(ModelDefaults.FILE))
                ? merge(merged, ModelDefaults.FILE + "=" + FILE_OFF)
                : merged;
    }

    private static String merge(String settings, String changes) {
        SortedMap<String, String> merged = new TreeMap<>(ModelDefaults.pairs(settings));
        merged.putAll(ModelDefaults.pairs(changes));
        merged.values().removeIf(String::isEmpty);
        return ModelDefaults.join(merged);
    }
}
