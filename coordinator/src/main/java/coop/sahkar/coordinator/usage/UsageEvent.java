package coop.sahkar.coordinator.usage;

import coop.sahkar.proto.RouteStage;
import java.util.List;

/**
 * Tokens delivered over one route.
 *
 * @param account the payer's ledger account
 * @param modelId {@code name@digest}
 * @param blockCount the layers that each token passed through
 * @param epoch the route's epoch in its session
 * @param stages the workers to credit; empty if the route has no valid coordinator signature
 * @param promptTokens prompt tokens as the coordinator counts them
 * @param completionTokens completion tokens that passed through the coordinator
 */
public record UsageEvent(
        String account,
        String modelId,
        int blockCount,
        int epoch,
        List<RouteStage> stages,
        long promptTokens,
        long completionTokens) {
    public UsageEvent {
        stages = List.copyOf(stages);
    }
}
