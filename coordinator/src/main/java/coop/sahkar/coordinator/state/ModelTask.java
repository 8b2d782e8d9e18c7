package coop.sahkar.coordinator.state;

import coop.sahkar.proto.memory.MemoryProfile;
import coop.sahkar.proto.memory.ModelFootprint;

/** What a model computes. */
public enum ModelTask {
    /** A decoder. It can also embed and rerank, with one generation per text. */
    GENERATION,
    /** An encoder that pools a text into a vector. */
    EMBEDDING,
    /** A cross-encoder that scores a text against a query. */
    RERANKING;

    public static ModelTask of(ModelManifest manifest) {
        if (manifest.memoryProfile().filter(MemoryProfile::encoder).isEmpty()) {
            return GENERATION;
        }
        return manifest.tensors().stream()
                        .anyMatch(tensor -> tensor.name().equals(ModelFootprint.CLASSIFIER))
                ? RERANKING
                : EMBEDDING;
    }
}
