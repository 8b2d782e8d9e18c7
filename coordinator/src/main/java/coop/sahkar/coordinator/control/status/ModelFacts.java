package coop.sahkar.coordinator.control.status;

import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.model.capacity.ModelCard;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;

/**
 * What never changes about a published model.
 *
 * @param minBytes its memory on a single worker with almost no KV cache; no placement needs less
 */
public record ModelFacts(Cuts cuts, long minBytes, ModelCard card) {
    public static ModelFacts of(ModelRecord model) {
        return new ModelFacts(
                model.manifest().preferredCuts(FeatureLevel.SUPPORTED),
                model.footprint()
                        .memoryBytes(new Span(0, model.manifest().blockCount()), 1, KvMode.F16),
                ModelCard.of(ManifestReader.metadata(model.manifest())));
    }
}
