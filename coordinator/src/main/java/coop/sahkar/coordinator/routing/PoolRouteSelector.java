package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardKey;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.function.Function;
import java.util.function.Supplier;

/** Draws routes from what is replicated and what workers report, and has them signed. */
public final class PoolRouteSelector implements RouteSelector {
    private static final int RETRY_MILLIS = 1000;

    private final PoolView pool;
    private final Liveness attendance;
    private final LatencyTable latencies;
    private final RecentLosses losses;
    private final Function<String, String> shortfalls;
    private final TicketSealer seal;
    private final Supplier<SessionId> sessions;
    private final PoolClock clock;

    /**
     * @param latencies what workers measured
     * @param losses whom heads lost lately
     * @param shortfalls why a model, by id, cannot be placed whole; empty when it can
     * @param sessions draws ids of new sessions
     * @param clock the time that tickets expire by
     */
    public PoolRouteSelector(
            PoolView pool,
            Liveness attendance,
            LatencyTable latencies,
            RecentLosses losses,
            Function<String, String> shortfalls,
            TicketSealer seal,
            Supplier<SessionId> sessions,
            PoolClock clock) {
        this.pool = pool;
        this.attendance = attendance;
        this.latencies = latencies;
        this.losses = losses;
        this.shortfalls = shortfalls;
        this.seal = seal;
        this.sessions = sessions;
        this.clock = clock;
    }

    @Override
    public RouteResult draw(RouteQuery wish) {
        PoolState state = pool.state();
        List<ModelRecord> found = state.modelsNamed(wish.model());
        if (found.size() != 1) {
            return new RouteResult.NoRoute(noSuchModel(wish.model(), found, state));
        }
        ModelRecord model = found.getFirst();
        if (model.gone(clock.earliestUnixMillis())) {
            return new RouteResult.NoRoute(withdrawn(model));
        }
        int limit = state.contextLength(model);
        if (wish.positions() > limit) {
            return new RouteResult.NoRoute(
                    tooLong(model, wish.positions(), "at most %d are allowed".formatted(limit)));
        }
        SortedMap<String, WorkerPresence> holders = attendance.holders(model.id());
        List<StageOffer> all = offers(state, model, holders, wish);
        OutdatedWorkers outdated =
                OutdatedWorkers.of(attendance, model.id(), !wish.extendedSampling().isEmpty());
        List<StageOffer> offers = outdated.removeFrom(all);
        SortedSet<String> several = StageOffers.several(state, holders);
        int wanted =
                wish.positions() > 0
                        ? wish.positions()
                        : Math.min(limit, mostPositions(model, offers, several, limit));
        SessionId id = wish.session() == null ? sessions.get() : wish.session();
        RouteCriteria terms =
                RouteCriteria.of(wanted, wish.prefer(), RouteQuery.KEPT_STAGE_MICROS, id.low())
                        .with(several);
        long now = attendance.clockMillis();
        LinkCosts distances = losses.over(new MeasuredLinkCosts(latencies, now), now);
        int blocks = model.manifest().blockCount();
        Optional<Router.Route> route =
                Router.route(blocks, StageOffers.staying(offers, holders), terms, distances)
                        .or(() -> Router.route(blocks, offers, terms, distances));
        if (route.isEmpty()) {
            boolean needsUpgrade =
                    !passes(model, offers, several, 0) && passes(model, all, several, 0);
            return new RouteResult.NoRoute(
                    needsUpgrade
                            ? unsupported(wish.extendedSampling(), outdated)
                            : whyNone(state, model, offers, several, wanted));
        }
        List<StageOffer> stages = route.get().stages();
        return new RouteResult.Found(sign(state, model, stages, id, wish, wanted));
    }

    private List<StageOffer> offers(
            PoolState state,
            ModelRecord model,
            SortedMap<String, WorkerPresence> holders,
            RouteQuery wish) {
        SessionId session = wish.session();
        return StageOffers.of(state, model, holders).stream()
                .filter(o -> !wish.avoid().contains(o.workerId()))
                .map(o -> session == null ? o : o.toHolder(held(o, session, model)))
                .toList();
    }

    private int held(StageOffer offer, SessionId session, ModelRecord model) {
        ShardKey shard = new ShardKey(model.id(), offer.span());
        return attendance.leases().held(offer.workerId(), session, shard);
    }

    @Override
    public boolean gone(String workerId) {
        return !pool.state().workers().containsKey(workerId)
                || attendance.of(workerId).standing() == State.GONE;
    }

    @Override
    public void release(Ticket ticket) {
        attendance.leases().released(ticket);
    }

    private SignedRoute sign(
            PoolState state,
            ModelRecord model,
            List<StageOffer> route,
            SessionId session,
            RouteQuery wish,
            int positions) {
        List<RouteStage> stages =
                route.stream()
                        .map(o -> new RouteStage(o.workerId(), o.endpoint(), o.span()))
                        .toList();
        Ticket ticket =
                new Ticket(
                        session,
                        wish.epoch() + 1,
                        model.id(),
                        model.manifest().blockCount(),
                        stages,
                        wish.mark(),
                        positions,
                        clock.latestUnixMillis() + state.policy().ticketLifetimeMillis(),
                        state.placement().generation(),
                        !wish.extendedSampling().isEmpty());
        attendance.leases().drawn(ticket, attendance.clockMillis());
        return new SignedRoute(seal.seal(ticket));
    }

    /** Positions of the longest session that a chain has room for when it is empty. */
    private static int mostPositions(
            ModelRecord model, List<StageOffer> offers, SortedSet<String> several, int otherwise) {
        List<StageOffer> empty = offers.stream().map(StageOffer::empty).toList();
        return offers.stream()
                .map(StageOffer::kvCells)
                .filter(cells -> cells > 0)
                .distinct()
                .sorted(Comparator.reverseOrder())
                .filter(cells -> passes(model, empty, several, cells))
                .findFirst()
                .orElse(otherwise);
    }

    private static boolean passes(
            ModelRecord model, List<StageOffer> offers, SortedSet<String> several, int positions) {
        RouteCriteria terms = RouteCriteria.room(positions).with(several);
        int blocks = model.manifest().blockCount();
        return Router.route(blocks, offers, terms, LinkCosts.NONE).isPresent();
    }

    private Problem whyNone(
            PoolState state,
            ModelRecord model,
            List<StageOffer> offers,
            SortedSet<String> several,
            int positions) {
        List<StageOffer> empty = offers.stream().map(StageOffer::empty).toList();
        if (passes(model, empty, several, positions)) {
            return new Problem(
                    Problem.Kind.OVERLOADED,
                    "Every worker chain of %s is full now; try again in a moment."
                            .formatted(model.manifest().name()),
                    "",
                    RETRY_MILLIS);
        }
        if (passes(model, offers, several, 0)) {
            int most = mostPositions(model, offers, several, positions);
            return tooLong(
                    model, positions, "the workers' caches hold at most %d now".formatted(most));
        }
        Readiness readiness =
                Readiness.of(
                        state, model, attendance.holders(model.id()), shortfalls.apply(model.id()));
        String words =
                readiness.ready()
                        ? "No chain of workers is left for %s once the failed ones are left out."
                                .formatted(model.manifest().name())
                        : readiness.explanation();
        return new Problem(Problem.Kind.MODEL_INCOMPLETE, words, "", RETRY_MILLIS);
    }

    private static Problem unsupported(List<String> parameters, OutdatedWorkers outdated) {
        return Problem.inField(
                parameters.getFirst(),
                "No route supports this use of %s. %s Until then, leave that out."
                        .formatted(String.join(", ", parameters), outdated.advice()));
    }

    private static Problem tooLong(ModelRecord model, int positions, String bound) {
        return Problem.of(
                Problem.Kind.CONTEXT_LENGTH_EXCEEDED,
                ("Prompt and answer may take %d tokens with %s, but %s. Shorten the prompt "
                                + "or ask for a shorter answer.")
                        .formatted(positions, model.manifest().name(), bound));
    }

    private static Problem withdrawn(ModelRecord model) {
        return new Problem(
                Problem.Kind.MODEL_NOT_FOUND,
                "Model %s was withdrawn on %s, as had been announced; GET /v1/models lists others."
                        .formatted(
                                model.manifest().name(),
                                Instant.ofEpochMilli(model.goneAtMillis())),
                "model",
                0);
    }

    private static Problem noSuchModel(String model, List<ModelRecord> found, PoolState state) {
        String shown = model.substring(0, Math.min(120, model.length()));
        if (found.size() > 1) {
            return Problem.inField(
                    "model",
                    "Several models are called %s; use one of the ids: %s"
                            .formatted(
                                    shown,
                                    String.join(
                                            ", ", found.stream().map(ModelRecord::id).toList())));
        }
        List<String> names =
                state.models().values().stream().map(m -> m.manifest().name()).distinct().toList();
        String there =
                names.isEmpty()
                        ? "none is published yet"
                        : "there are: " + String.join(", ", names);
        return new Problem(
                Problem.Kind.MODEL_NOT_FOUND,
                "No model \"%s\" is published; %s".formatted(shown, there),
                "model",
                0);
    }
}
