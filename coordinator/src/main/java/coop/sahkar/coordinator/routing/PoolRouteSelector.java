package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardKey;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** Selects routes from the replicated state and worker reports, and signs tickets for them. */
public final class PoolRouteSelector implements RouteSelector {
    private static final int RETRY_MILLIS = 1000;

    private final PoolView pool;
    private final Liveness liveness;
    private final LatencyTable latencies;
    private final RecentLosses losses;
    private final Function<String, String> shortfalls;
    private final TicketSealer sealer;
    private final Supplier<SessionId> sessionIds;
    private final PoolClock clock;

    /**
     * Creates a selector.
     *
     * @param latencies the workers' measurements
     * @param losses workers that heads recently reported lost
     * @param shortfalls why a model, by id, cannot be fully placed; empty if it can
     * @param sessionIds generates ids for new sessions
     * @param clock the clock for ticket expiry
     */
    public PoolRouteSelector(
            PoolView pool,
            Liveness liveness,
            LatencyTable latencies,
            RecentLosses losses,
            Function<String, String> shortfalls,
            TicketSealer sealer,
            Supplier<SessionId> sessionIds,
            PoolClock clock) {
        this.pool = pool;
        this.liveness = liveness;
        this.latencies = latencies;
        this.losses = losses;
        this.shortfalls = shortfalls;
        this.sealer = sealer;
        this.sessionIds = sessionIds;
        this.clock = clock;
    }

    @Override
    public RouteResult select(RouteQuery request) {
        PoolState state = pool.state();
        List<ModelRecord> found = state.modelsNamed(request.model());
        if (found.size() != 1) {
            return new RouteResult.NoRoute(noSuchModel(request.model(), found, state));
        }
        ModelRecord model = found.getFirst();
        if (request.images() && !model.manifest().readsImages()) {
            return new RouteResult.NoRoute(textOnly(model));
        }
        if (model.isWithdrawn(clock.earliestUnixMillis())) {
            return new RouteResult.NoRoute(withdrawn(model));
        }
        int limit = state.contextLength(model);
        if (request.positions() > limit) {
            return new RouteResult.NoRoute(
                    tooLong(model, request.positions(), "at most %d are allowed".formatted(limit)));
        }
        return select(state, model, request, limit);
    }

    private RouteResult select(PoolState state, ModelRecord model, RouteQuery request, int limit) {
        SortedMap<String, WorkerPresence> holders = liveness.holders(model.id());
        List<StageOffer> all = offers(state, model, holders, request, Phase.SERVING);
        OutdatedWorkers outdated =
                OutdatedWorkers.of(liveness, model.id(), !request.extendedSampling().isEmpty());
        List<StageOffer> forText = outdated.removeFrom(all);
        ImageSupport images = new ImageSupport(liveness, model.id(), request.images());
        List<StageOffer> offers = images.filter(forText);
        SortedSet<String> multiStage = StageOffers.multiStageWorkers(state, holders);
        int positions =
                request.positions() > 0
                        ? request.positions()
                        : Math.min(limit, maxPositions(model, offers, multiStage, limit));
        SessionId id = request.session() == null ? sessionIds.get() : request.session();
        RouteCriteria terms =
                RouteCriteria.of(
                                positions,
                                request.prefer(),
                                request.affinityBonusMicros(),
                                id.low())
                        .withMultiStage(multiStage);
        GrowingOffers growth = new GrowingOffers(holders, request.kv(), positions);
        List<StageOffer> draining =
                images.filter(
                        outdated.removeFrom(
                                offers(state, model, holders, request, Phase.DRAINING)));
        Optional<Router.Route> route =
                search(model, offers, draining, request.session() != null, terms, growth);
        if (route.isEmpty()) {
            if (request.images()
                    && !hasRoute(model, offers, multiStage, 0)
                    && hasRoute(model, forText, multiStage, 0)) {
                return new RouteResult.NoRoute(noRouteForImages(model, images.advice(forText)));
            }
            boolean needsUpgrade =
                    !hasRoute(model, offers, multiStage, 0) && hasRoute(model, all, multiStage, 0);
            return new RouteResult.NoRoute(
                    needsUpgrade
                            ? unsupported(request.extendedSampling(), outdated)
                            : explainNoRoute(state, model, request, offers, multiStage, positions));
        }
        List<StageOffer> stages = route.get().stages();
        return new RouteResult.Found(sign(state, model, stages, id, request, growth));
    }

    /**
     * Finds the cheapest route, through leaving workers only if it must.
     *
     * @param resumed whether the session has run before, so that departing stages may have it
     *     cached
     */
    private Optional<Router.Route> search(
            ModelRecord model,
            List<StageOffer> offers,
            List<StageOffer> draining,
            boolean resumed,
            RouteCriteria terms,
            GrowingOffers growth) {
        CacheAffinity affinity =
                CacheAffinity.of(Stream.concat(offers.stream(), draining.stream()).toList(), terms);
        long now = liveness.clockMillis();
        LinkCosts measured = new MeasuredLinkCosts(latencies, now);
        LinkCosts linkCosts = affinity.linkCosts(measured, losses.withPenalties(measured, now));
        int blocks = model.manifest().blockCount();
        Function<List<StageOffer>, Optional<Router.Route>> search =
                candidates ->
                        growth.route(
                                candidates,
                                usable -> Router.route(blocks, usable, terms, linkCosts));
        List<StageOffer> staying = StageOffers.withoutLeaving(offers, growth.holders());
        Optional<Router.Route> cached =
                resumed ? affinity.routeWithDeparting(staying, search) : Optional.empty();
        return cached.or(() -> search.apply(staying)).or(() -> search.apply(offers));
    }

    private List<StageOffer> offers(
            PoolState state,
            ModelRecord model,
            SortedMap<String, WorkerPresence> holders,
            RouteQuery request,
            Phase phase) {
        SessionId session = request.session();
        return new AllowedWorkers(state, request.servedBy())
                .filter(StageOffers.of(state, model, holders, phase)).stream()
                        .filter(o -> !request.avoid().contains(o.workerId()))
                        .map(o ->
                                session == null
                                        ? o
                                        : o.plusReserved(reservedPositions(o, session, model)))
                        .toList();
    }

    private int reservedPositions(StageOffer offer, SessionId session, ModelRecord model) {
        ShardKey shard = new ShardKey(model.id(), offer.span());
        return liveness.leases().reservedPositions(offer.workerId(), session, shard);
    }

    @Override
    public boolean isGone(String workerId) {
        return !pool.state().workers().containsKey(workerId)
                || liveness.of(workerId).state() == State.GONE;
    }

    @Override
    public void release(Ticket ticket) {
        liveness.leases().onReleased(ticket);
    }

    private SignedRoute sign(
            PoolState state,
            ModelRecord model,
            List<StageOffer> route,
            SessionId session,
            RouteQuery request,
            GrowingOffers growth) {
        List<RouteStage> stages =
                route.stream()
                        .map(o -> new RouteStage(o.workerId(), o.endpoint(), o.span()))
                        .toList();
        Ticket ticket =
                new Ticket(
                                session,
                                request.epoch() + 1,
                                model.id(),
                                model.manifest().blockCount(),
                                stages,
                                request.cacheScope(),
                                growth.maxPositions(),
                                clock.latestUnixMillis() + state.policy().ticketLifetimeMillis(),
                                state.placement().generation(),
                                !request.extendedSampling().isEmpty())
                        .withServedBy(request.servedBy())
                        .withImages(request.images())
                        .withKv(growth.termsFor(route));
        liveness.leases().onRouted(ticket, liveness.clockMillis());
        return new SignedRoute(sealer.seal(ticket.withTailKey(liveness.leases().tailKey(stages))));
    }

    /** Returns the positions of the longest session that some chain can hold when it is empty. */
    private static int maxPositions(
            ModelRecord model,
            List<StageOffer> offers,
            SortedSet<String> multiStage,
            int fallback) {
        List<StageOffer> unloaded = offers.stream().map(StageOffer::withoutLoad).toList();
        return offers.stream()
                .map(StageOffer::kvCells)
                .filter(cells -> cells > 0)
                .distinct()
                .sorted(Comparator.reverseOrder())
                .filter(cells -> hasRoute(model, unloaded, multiStage, cells))
                .findFirst()
                .orElse(fallback);
    }

    private static boolean hasRoute(
            ModelRecord model,
            List<StageOffer> offers,
            SortedSet<String> multiStage,
            int positions) {
        RouteCriteria terms = RouteCriteria.capacityOnly(positions).withMultiStage(multiStage);
        int blocks = model.manifest().blockCount();
        return Router.route(blocks, offers, terms, LinkCosts.NONE).isPresent();
    }

    private Problem explainNoRoute(
            PoolState state,
            ModelRecord model,
            RouteQuery request,
            List<StageOffer> offers,
            SortedSet<String> multiStage,
            int positions) {
        List<StageOffer> unloaded = offers.stream().map(StageOffer::withoutLoad).toList();
        if (hasRoute(model, unloaded, multiStage, positions)) {
            return new Problem(
                    Problem.Kind.OVERLOADED,
                    "Every worker chain of %s is full now; try again in a moment."
                            .formatted(model.manifest().name()),
                    "",
                    RETRY_MILLIS);
        }
        if (hasRoute(model, offers, multiStage, 0)) {
            int max = maxPositions(model, offers, multiStage, positions);
            return tooLong(
                    model, positions, "the workers' caches hold at most %d now".formatted(max));
        }
        if (!request.servedBy().isEmpty()) {
            List<Span> missing =
                    Coverage.missing(
                            model.manifest().blockCount(),
                            offers.stream().map(StageOffer::span).toList());
            return new AllowedWorkers(state, request.servedBy())
                    .noRoute(model, missing, RETRY_MILLIS);
        }
        Readiness readiness =
                Readiness.of(
                        state, model, liveness.holders(model.id()), shortfalls.apply(model.id()));
        MarkedText message =
                readiness.ready()
                        ? MarkedText.format(
                                "No chain of workers is left for %s once the failed ones are left out.",
                                model.manifest().name())
                        : readiness.explanation();
        return new Problem(Problem.Kind.MODEL_INCOMPLETE, message, "", RETRY_MILLIS);
    }

    private static Problem unsupported(List<String> parameters, OutdatedWorkers outdated) {
        return new Problem(
                Problem.Kind.INVALID_REQUEST,
                MarkedText.format(
                        "No route supports this use of %s. %s Until then, leave that out.",
                        String.join(", ", parameters), outdated.advice()),
                parameters.getFirst(),
                0);
    }

    private static Problem textOnly(ModelRecord model) {
        return Problem.inField(
                "messages",
                "%s does not read images; use a model with \"vision\" in GET /v1/models, or publish this one with --mmproj."
                        .formatted(model.manifest().name()));
    }

    private static Problem noRouteForImages(ModelRecord model, MarkedText advice) {
        return new Problem(
                Problem.Kind.MODEL_INCOMPLETE,
                MarkedText.format(
                        "The workers of %s serve only text now.%s",
                        model.manifest().name(), advice),
                "",
                RETRY_MILLIS);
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
                                Instant.ofEpochMilli(model.withdrawnAtMillis())),
                "model",
                0);
    }

    private static Problem noSuchModel(String model, List<ModelRecord> found, PoolState state) {
        String truncated = model.substring(0, Math.min(120, model.length()));
        if (found.size() > 1) {
            return Problem.inField(
                    "model",
                    "Several models are called %s; use one of the ids: %s"
                            .formatted(
                                    truncated,
                                    String.join(
                                            ", ", found.stream().map(ModelRecord::id).toList())));
        }
        List<String> names =
                state.models().values().stream().map(m -> m.manifest().name()).distinct().toList();
        String available =
                names.isEmpty()
                        ? "none is published yet"
                        : "there are: " + String.join(", ", names);
        return new Problem(
                Problem.Kind.MODEL_NOT_FOUND,
                "No model \"%s\" is published; %s".formatted(truncated, available),
                "model",
                0);
    }
}
