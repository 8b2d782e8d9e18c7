package coop.sahkar.coordinator.control.status;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.model.capacity.ModelCard;
import coop.sahkar.proto.DefaultParameter;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.v1.ModelDefaultsStatus;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/** Combines a model's file with its operators' settings into its request defaults. Pure. */
final class DefaultsView {
    private static final Set<DefaultParameter> RECOMMENDED =
            Set.of(
                    DefaultParameter.TEMPERATURE,
                    DefaultParameter.TOP_K,
                    DefaultParameter.TOP_P,
                    DefaultParameter.MIN_P);

    private DefaultsView() {}

    static ModelDefaultsStatus of(ModelRecord model, Map<String, String> settings, ModelCard card) {
        boolean usesFile = "on".equals(settings.get(ModelDefaults.FILE));
        ModelDefaults values =
                ModelDefaults.of(settings).orElse(usesFile ? card.sampling() : ModelDefaults.NONE);
        return ModelDefaultsStatus.newBuilder()
                .putAllValues(values.byName())
                .putAllFileValues(card.sampling().byName())
                .putAllSettings(settings)
                .addAllUnapplied(card.unapplied())
                .build();
    }

    /** The values for {@code ModelStatus.sampling}. */
    static Map<String, Double> recommended(ModelRecord model, ModelCard card) {
        Map<String, Double> numbers = new HashMap<>();
        if (!"off".equals(ModelDefaults.pairs(model.defaults()).get(ModelDefaults.FILE))) {
            card.sampling()
                    .filter(RECOMMENDED::contains)
                    .byName()
                    .forEach((name, value) -> numbers.put(name, Double.parseDouble(value)));
        }
        return numbers;
    }
}
