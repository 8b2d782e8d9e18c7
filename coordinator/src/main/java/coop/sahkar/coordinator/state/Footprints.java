package coop.sahkar.coordinator.state;

import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.memory.MemoryProfile;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.LinkedHashMap;
import java.util.Map;

/** Computes a model's memory footprint from its manifest. */
public final class Footprints {
    public static final String EMBEDDING = "token_embd.weight";
    public static final String OUTPUT_NORM = "output_norm.weight";

    private Footprints() {}

    /** Returns the footprint of a manifest that has passed {@code ManifestRules}. */
    public static ModelFootprint of(ModelManifest manifest) {
        Map<String, Long> tensors = new LinkedHashMap<>();
        manifest.tensors().forEach(tensor -> tensors.put(tensor.name(), tensor.bytes()));
        return ModelFootprint.of(
                tensors,
                manifest.keyValueBytes(),
                ShardBuffers.of(manifest.width(), manifest.vocabulary(), manifest.attentionHeads()),
                manifest.memoryProfile()
                        .orElseGet(() ->
                                MemoryProfile.uniform(
                                        manifest.blockCount(),
                                        manifest.kvBytesPerPositionPerBlock())));
    }
}
