package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A worker that a route should prefer because it has the session's KV cache.
 *
 * @param span the shard that holds the session or its shared prefix, as the worker's other shards
 *     do not; null if the worker is {@link #required}
 */
public record PreferredStage(String workerId, @Nullable Span span) {
    /** Returns a worker that a route includes, with any of its shards, however slow it is. */
    public static PreferredStage required(String workerId) {
        return new PreferredStage(workerId, null);
    }

    boolean isRequired() {
        return span == null;
    }

    /** Returns the stages of an earlier route. */
    public static List<PreferredStage> fromRoute(Ticket route) {
        return route.stages().stream().map(PreferredStage::of).toList();
    }

    private static PreferredStage of(RouteStage stage) {
        return new PreferredStage(stage.workerId(), stage.span());
    }

    /** True if the offer is for this worker and shard. */
    boolean matches(StageOffer offer) {
        return workerId.equals(offer.workerId()) && (span == null || span.equals(offer.span()));
    }
}
