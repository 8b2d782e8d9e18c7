package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.model.capacity.ModelCard;
import coop.sahkar.model.capacity.ModelSize;

/** What never changes about a published model. */
public record ModelFacts(ModelSize size, ModelCard card) {
    public static ModelFacts of(ModelRecord model) {
        return new ModelFacts(
                sizeOf(model), ModelCard.of(ManifestReader.metadata(model.manifest())));
    }

    public static ModelSize sizeOf(ModelRecord model) {
        return ModelSize.of(
                model.footprint(),
                model.manifest().preferredCuts(FeatureLevel.SUPPORTED),
                model.manifest().contextLength(),
                1);
    }
}
