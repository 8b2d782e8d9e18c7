package coop.sahkar.client;

import coop.sahkar.proto.RouteStage;
import java.util.List;

/**
 * Identifies the model and route that serve a request; known as soon as a provider starts
 * generating.
 *
 * @param requestId the request's id in the provider's logs; empty if the provider reports none
 * @param modelId the model id as the provider reports it; a pool uses {@code name@digest}, or the
 *     name alone if a donor's own copy of the weights took part
 * @param promptTokens the number of prompt tokens; 0 if the provider reports it only at the end
 * @param route the pool's workers that serve the request, in order; empty for other providers
 */
public record Answering(
        String requestId, String modelId, int promptTokens, List<RouteStage> route) {
    public Answering {
        route = List.copyOf(route);
    }

    /** Returns whether a pool's donor served with their own copy, instead of the published file. */
    public boolean ownWeights() {
        return !route.isEmpty() && !modelId.contains("@");
    }
}
