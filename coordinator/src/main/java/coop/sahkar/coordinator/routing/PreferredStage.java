package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A worker that a route had better use.
 *
 * @param span its shard that holds the session, or its beginning: another of its shards holds
 *     nothing of that; null if any will do
 */
public record PreferredStage(String workerId, @Nullable Span span) {
    /** Whoever was a stage of a route. */
    public static List<PreferredStage> along(Ticket route) {
        return route.stages().stream().map(PreferredStage::of).toList();
    }

    private static PreferredStage of(RouteStage stage) {
        return new PreferredStage(stage.workerId(), stage.span());
    }

    /** Whether it is that one, in that shard. */
    boolean is(StageOffer offer) {
        return workerId.equals(offer.workerId()) && (span == null || span.equals(offer.span()));
    }
}
