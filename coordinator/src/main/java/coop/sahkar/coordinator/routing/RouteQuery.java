package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.SessionId;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * What somebody wants a route for.
 *
 * @param model a model's id, or a name that only one model has
 * @param positions most positions the session will hold, prompt and answer together; 0 when
 *     unknown: as many as model, policy and KV caches allow
 * @param avoid ids of workers not to use
 * @param prefer workers to keep unless a route without them is clearly faster: they hold the
 *     session, or its beginning, already
 * @param session the session to draw another route for; null for a new one
 * @param epoch the epoch of that session's last route (the new one is 1 more); 0 for a new one
 * @param mark what tickets say of whom the session is for; empty for nobody in particular. Workers
 *     learn it, and share what they hold among sessions that bear the same
 * @param extendedSampling the request's parameters that need workers with extended sampling
 */
public record RouteQuery(
        String model,
        int positions,
        Set<String> avoid,
        List<PreferredStage> prefer,
        @Nullable SessionId session,
        int epoch,
        String mark,
        List<String> extendedSampling) {

    /**
     * What keeping a stage that holds the session is worth, in microseconds per token: a fifth of a
     * second of recomputing, spread over the next few tokens.
     */
    static final long KEPT_STAGE_MICROS = 50_000;

    public RouteQuery {
        avoid = Set.copyOf(avoid);
        prefer = List.copyOf(prefer);
        extendedSampling = List.copyOf(extendedSampling);
    }

    /** A request that workers of any release can serve. */
    public RouteQuery(
            String model,
            int positions,
            Set<String> avoid,
            List<PreferredStage> prefer,
            @Nullable SessionId session,
            int epoch,
            String mark) {
        this(model, positions, avoid, prefer, session, epoch, mark, List.of());
    }

    /** A first route for a new session. */
    public static RouteQuery fresh(String model, int positions) {
        return new RouteQuery(model, positions, Set.of(), List.of(), null, 0, "");
    }

    /** The same, to go on in a session that rests where {@code holders} are. */
    public RouteQuery goingOnIn(SessionId resting, int lastEpoch, List<PreferredStage> holders) {
        return new RouteQuery(
                model, positions, avoid, holders, resting, lastEpoch, mark, extendedSampling);
    }

    /**
     * The same, to begin with what {@code holders} have of other sessions. The first route is not
     * number 1, on which nobody would hold anything.
     */
    public RouteQuery beginningAt(List<PreferredStage> holders) {
        return new RouteQuery(
                model, positions, avoid, holders, session, epoch + 1, mark, extendedSampling);
    }

    /** The same for whom that mark stands for. */
    public RouteQuery marked(String other) {
        return new RouteQuery(
                model, positions, avoid, prefer, session, epoch, other, extendedSampling);
    }

    /** The same for a session of another length. */
    public RouteQuery withPositions(int other) {
        return new RouteQuery(model, other, avoid, prefer, session, epoch, mark, extendedSampling);
    }
}
