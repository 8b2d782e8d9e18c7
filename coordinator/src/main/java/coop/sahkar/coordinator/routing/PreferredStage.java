package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A worker that a route should prefer because it has the session's KV cache.
 *
 * @param span the shard that holds the session or its shared prefix, as the worker's other shards
 *     do not; null if the worker is {@link #required}
 * @param cachedTokens about how many of the request's tokens the shard has cached
 */
public record PreferredStage(String workerId, @Nullable Span span, int cachedTokens) {
    /** Returns a worker that a route includes, with any of its shards, however slow it is. */
    public static PreferredStage required(String workerId) {
        return new PreferredStage(workerId, null, 0);
    }

    boolean isRequired() {
        return span == null;
    }

    boolean isHead() {
        return span != null && span.isHead();
    }

    /** Returns the stages of an earlier route, with the session's length when it was selected. */
    public static List<PreferredStage> fromRoute(Ticket route) {
        return fromRoute(route, route.kv().expectedTokens());
    }

    /** Returns the stages of an earlier route, which have cached this many tokens. */
    public static List<PreferredStage> fromRoute(Ticket route, int cachedTokens) {
        return route.stages().stream()
                .map(stage -> new PreferredStage(stage.workerId(), stage.span(), cachedTokens))
                .toList();
    }

    /** True if the offer is for this worker and shard. */
    boolean matches(StageOffer offer) {
        return workerId.equals(offer.workerId()) && (span == null || span.equals(offer.span()));
    }
}
