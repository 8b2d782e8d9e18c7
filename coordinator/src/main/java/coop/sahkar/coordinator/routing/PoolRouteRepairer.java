package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Selects replacement routes from the replicated state and worker reports, and signs tickets for
 * them.
 */
public final class PoolRouteRepairer implements RouteRepairer {
    private static final int RETRY_MILLIS = 1000;

    private final PoolView pool;
    private final Liveness liveness;
    private final LatencyTable latencies;
    private final RecentLosses losses;
    private final Function<String, String> shortfalls;
    private final TicketSealer sealer;
    private final LongSupplier unixMillis;

    /**
     * Creates a repairer.
     *
     * @param losses workers that heads recently reported lost
     * @param shortfalls why a model, by id, cannot be fully placed; empty if it can
     * @param unixMillis the clock for ticket expiry
     */
    public PoolRouteRepairer(
            PoolView pool,
            Liveness liveness,
            LatencyTable latencies,
            RecentLosses losses,
            Function<String, String> shortfalls,
            TicketSealer sealer,
            LongSupplier unixMillis) {
        this.pool = pool;
        this.liveness = liveness;
        this.latencies = latencies;
        this.losses = losses;
        this.shortfalls = shortfalls;
        this.sealer = sealer;
        this.unixMillis = unixMillis;
    }

    @Override
    public RouteResult repair(RepairQuery request) {
        PoolState state = pool.state();
        Ticket current = request.current();
        ModelRecord model = state.models().get(current.modelId());
        if (model == null) {
            return new RouteResult.NoRoute(
                    Problem.of(
                            Problem.Kind.MODEL_NOT_FOUND,
                            "The model %s is not published any more."
                                    .formatted(current.modelId())));
        }
        request.lost().forEach(id -> losses.recordLoss(current, id, liveness.clockMillis()));
        List<RouteStage> surviving = surviving(state, current, request.lost());
        SortedMap<String, WorkerPresence> holders = liveness.holders(model.id());
        AllowedWorkers allowed = new AllowedWorkers(state, current.servedBy());
        List<StageOffer> forText =
                outdated(current).removeFrom(allowed.filter(StageOffers.of(state, model, holders)));
        List<StageOffer> all = images(current).filter(forText);
        List<StageOffer> offers = without(all, request.lost());
        List<StageOffer> staying = StageOffers.withoutLeaving(offers, holders);
        Optional<List<StageOffer>> route =
                route(request, surviving, staying).or(() -> route(request, surviving, offers));
        if (route.isPresent()) {
            return new RouteResult.Found(sign(state, current, route.get(), request.epoch()));
        }
        Problem problem =
                outdated(current).explain(explainNoRoute(state, model, surviving, offers, current));
        return new RouteResult.NoRoute(
                problem.reworded(
                        MarkedText.format(
                                "%s%s", problem.marked(), images(current).advice(forText))),
                outlook(state, request, surviving, all));
    }

    private ImageSupport images(Ticket current) {
        return new ImageSupport(liveness, current.modelId(), current.images());
    }

    private OutdatedWorkers outdated(Ticket current) {
        return OutdatedWorkers.of(liveness, current.modelId(), current.extendedSampling());
    }

    private List<RouteStage> surviving(PoolState state, Ticket current, Set<String> excluded) {
        Set<String> outdated = outdated(current).ids();
        AllowedWorkers allowed = new AllowedWorkers(state, current.servedBy());
        return current.stages().stream()
                .filter(stage -> allowed.contains(stage.workerId()))
                .filter(stage -> !outdated.contains(stage.workerId()))
                .filter(stage -> images(current).allows(stage.workerId(), stage.span()))
                .filter(stage -> !excluded.contains(stage.workerId()))
                .filter(stage -> stillHoldsSession(liveness.of(stage.workerId()), current, stage))
                .map(stage -> withCurrentEndpoint(liveness.of(stage.workerId()), stage))
                .toList();
    }

    private static List<StageOffer> without(List<StageOffer> offers, Set<String> workers) {
        return offers.stream().filter(offer -> !workers.contains(offer.workerId())).toList();
    }

    private RouteOutlook outlook(
            PoolState state,
            RepairQuery request,
            List<RouteStage> surviving,
            List<StageOffer> all) {
        if (request.headPolicy() == RepairQuery.HeadPolicy.KEEP) {
            if (route(request, surviving, without(all, request.lost()), false).isPresent()) {
                return RouteOutlook.ANOTHER_HEAD;
            }
        } else if (hasRouteViaSuspects(state, request, all)) {
            return RouteOutlook.HEALING;
        }
        return recoveryOutlook(state, request.current().modelId());
    }

    /**
     * True if a route exists through workers that are reported lost but still send reports. With
     * several simultaneous failures the wrong worker can be blamed; it counts as lost only for a
     * while.
     */
    private boolean hasRouteViaSuspects(
            PoolState state, RepairQuery request, List<StageOffer> all) {
        Set<String> offline =
                request.lost().stream()
                        .filter(id -> liveness.of(id).state() != State.CONNECTED)
                        .collect(Collectors.toSet());
        return route(
                        request,
                        surviving(state, request.current(), offline),
                        without(all, offline),
                        false)
                .isPresent();
    }

    private Optional<List<StageOffer>> route(
            RepairQuery request, List<RouteStage> surviving, List<StageOffer> offers) {
        return switch (request.headPolicy()) {
            case KEEP -> route(request, surviving, offers, true);
            case MAY_REPLACE -> route(request, surviving, offers, false);
            case PREFER_REPLACE ->
                    withoutHead(request, surviving, offers)
                            .or(() -> route(request, surviving, offers, false));
        };
    }

    private Optional<List<StageOffer>> withoutHead(
            RepairQuery request, List<RouteStage> surviving, List<StageOffer> offers) {
        String head = request.current().head().workerId();
        return route(
                request,
                surviving.stream().filter(stage -> !stage.workerId().equals(head)).toList(),
                without(offers, Set.of(head)),
                false);
    }

    private Optional<List<StageOffer>> route(
            RepairQuery request,
            List<RouteStage> surviving,
            List<StageOffer> offers,
            boolean keepHead) {
        Ticket current = request.current();
        long seed = current.session().low() + request.epoch();
        List<PreferredStage> prefer =
                request.preferred().stream().sorted().map(PreferredStage::required).toList();
        RouteCriteria terms =
                RouteCriteria.of(
                                current.maxPositions(),
                                prefer,
                                RouteQuery.REQUIRED_BONUS_MICROS,
                                seed)
                        .withMultiStage(multiStageWorkers(current, surviving));
        long now = liveness.clockMillis();
        LinkCosts linkCosts = losses.withPenalties(new MeasuredLinkCosts(latencies, now), now);
        // A preferred worker's report already counts this session's reservation.
        List<StageOffer> credited =
                offers.stream()
                        .map(o -> terms.isPreferred(o) ? o.plusReserved(current.maxPositions()) : o)
                        .toList();
        return growth(current)
                .route(
                        credited,
                        usable ->
                                RepairRouter.route(
                                        current.blockCount(),
                                        surviving,
                                        usable,
                                        keepHead,
                                        terms,
                                        linkCosts));
    }

    private GrowingOffers growth(Ticket current) {
        return new GrowingOffers(
                liveness.holders(current.modelId()), current.kv(), current.maxPositions());
    }

    /**
     * Returns the multi-stage workers. For a worker that has not reported to this coordinator yet,
     * the current route shows whether it is one.
     */
    private SortedSet<String> multiStageWorkers(Ticket current, List<RouteStage> surviving) {
        SortedMap<String, WorkerPresence> holders = liveness.holders(current.modelId());
        SortedSet<String> multiStage = StageOffers.multiStageWorkers(pool.state(), holders);
        long workers = current.stages().stream().map(RouteStage::workerId).distinct().count();
        if (workers < current.stages().size()) {
            surviving.forEach(stage -> multiStage.add(stage.workerId()));
        }
        return multiStage;
    }

    private RouteOutlook recoveryOutlook(PoolState state, String modelId) {
        boolean recovering =
                RecoveryCheck.isRecovering(
                        state,
                        modelId,
                        liveness::of,
                        shortfalls.apply(modelId),
                        liveness.clockMillis());
        return recovering ? RouteOutlook.HEALING : RouteOutlook.NONE;
    }

    /**
     * True if the worker probably still holds its part of the session. If this coordinator just
     * started and has no report from it, the head's view is trusted.
     */
    private static boolean stillHoldsSession(
            WorkerPresence worker, Ticket current, RouteStage stage) {
        return switch (worker.state()) {
            case CONNECTED, LEAVING ->
                    worker.shards().stream().anyMatch(shard -> servesStage(shard, current, stage));
            case AWAITED -> true;
            case DISCONNECTED, GONE -> false;
        };
    }

    private static boolean servesStage(ShardStatus shard, Ticket current, RouteStage stage) {
        return shard.modelId().equals(current.modelId())
                && shard.span().equals(stage.span())
                && (shard.serving() || shard.phase() == ShardStatus.Phase.DRAINING);
    }

    /** Updates a stage's endpoint, if the worker has reconnected and its new one is checked. */
    private static RouteStage withCurrentEndpoint(WorkerPresence presence, RouteStage stage) {
        return new RouteStage(
                stage.workerId(), presence.endpointOr(stage.endpoint()), stage.span());
    }

    private SignedRoute sign(PoolState state, Ticket current, List<StageOffer> route, int epoch) {
        List<RouteStage> stages =
                route.stream()
                        .map(o -> new RouteStage(o.workerId(), o.endpoint(), o.span()))
                        .toList();
        Ticket next =
                new Ticket(
                                current.session(),
                                epoch,
                                current.modelId(),
                                current.blockCount(),
                                stages,
                                current.account(),
                                current.maxPositions(),
                                unixMillis.getAsLong() + state.policy().ticketLifetimeMillis(),
                                state.placement().generation(),
                                current.extendedSampling())
                        .withServedBy(current.servedBy())
                        .withImages(current.images())
                        .withKv(growth(current).termsFor(route));
        liveness.leases().onRerouted(current, next, liveness.clockMillis());
        return new SignedRoute(sealer.seal(next.withTailKey(liveness.leases().tailKey(stages))));
    }

    private Problem explainNoRoute(
            PoolState state,
            ModelRecord model,
            List<RouteStage> surviving,
            List<StageOffer> offers,
            Ticket current) {
        int positions = current.maxPositions();
        String name = model.manifest().name();
        List<Span> missing = missing(model, surviving, offers);
        if (!missing.isEmpty() && !current.servedBy().isEmpty()) {
            return new AllowedWorkers(state, current.servedBy())
                    .noRoute(model, missing, RETRY_MILLIS);
        }
        if (!missing.isEmpty()) {
            String shortfall = shortfalls.apply(model.id());
            MarkedText message =
                    MarkedText.format(
                            "No other worker serves %s of %s now. %s",
                            Coverage.describe(missing),
                            name,
                            shortfall.isEmpty()
                                    ? NotReadyReasons.explain(
                                            state,
                                            model,
                                            liveness.holders(model.id()).values(),
                                            missing)
                                    : shortfall);
            return new Problem(Problem.Kind.MODEL_INCOMPLETE, message, "", RETRY_MILLIS);
        }
        List<StageOffer> largeEnough =
                offers.stream()
                        .filter(offer -> offer.withoutLoad().hasCapacity(positions))
                        .toList();
        List<Span> tooSmall = missing(model, surviving, largeEnough);
        String message =
                tooSmall.isEmpty()
                        ? "The workers that are left for %s are full, or their parts do not fit together."
                                .formatted(name)
                        : "The workers that are left for %s of %s have less KV cache than the %d tokens that this session may need."
                                .formatted(Coverage.describe(tooSmall), name, positions);
        return new Problem(Problem.Kind.OVERLOADED, message, "", RETRY_MILLIS);
    }

    private static List<Span> missing(
            ModelRecord model, List<RouteStage> surviving, List<StageOffer> offers) {
        Stream<Span> kept = surviving.stream().map(RouteStage::span);
        Stream<Span> offered = offers.stream().map(StageOffer::span);
        return Coverage.missing(
                model.manifest().blockCount(), Stream.concat(kept, offered).toList());
    }
}
