package coop.sahkar.client;

import java.util.List;

/**
 * The vectors of some texts.
 *
 * @param modelId the model that computed them, as {@code name@digest}; vectors of different models
 *     cannot be compared
 * @param vectors one for each text, in order, each of unit length
 * @param tokens the number of tokens of all texts
 */
public record Embeddings(String modelId, List<float[]> vectors, int tokens) {
    public Embeddings {
        vectors = List.copyOf(vectors);
    }
}
