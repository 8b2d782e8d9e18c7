package coop.sahkar.coordinator.routing;

import static coop.sahkar.coordinator.routing.RouteRequirements.RETRY_MILLIS;

import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardKey;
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
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;

/**
 * Selects replacement routes from the replicated state and worker reports, and signs tickets for
 * them.
 */
public final class PoolRouteRepairer implements RouteRepairer {
    private final PoolView pool;
    private final Liveness liveness;
    private final LatencyTable latencies;
    private final RecentLosses losses;
    private final Function<String, String> shortfalls;
    private final TicketIssuer issuer;

    private record Repair(RepairQuery query, RouteRequirements needs) {}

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
        this.issuer = new TicketIssuer(liveness, sealer, unixMillis);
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
        AllowedWorkers allowed = AllowedWorkers.of(liveness, state, model, current.servedBy());
        request.lost()
                .forEach(id ->
                        losses.recordLoss(
                                current,
                                id,
                                allowed.standings()::isStranger,
                                liveness.clockMillis()));
        SortedMap<String, WorkerPresence> holders = liveness.holders(model.id());
        RouteRequirements needs =
                new RouteRequirements(
                        allowed, holders, current.required(), current.kv(), request.engines());
        Repair repair = new Repair(request, needs);
        List<RouteStage> surviving = surviving(repair, request.lost());
        List<StageOffer> candidates = needs.candidates(ShardStatus.Phase.SERVING);
        List<StageOffer> all = needs.capable(candidates);
        List<StageOffer> offers = without(all, request.lost());
        List<StageOffer> staying = StageOffers.withoutLeaving(offers, holders);
        List<StageOffer> proven =
                staying.stream()
                        .filter(o ->
                                !liveness.isDoubtful(
                                        state, o.workerId(), new ShardKey(model.id(), o.span())))
                        .toList();
        Optional<List<StageOffer>> route =
                route(repair, surviving, proven)
                        .or(() ->
                                proven.size() < staying.size()
                                        ? route(repair, surviving, staying)
                                        : Optional.empty())
                        .or(() -> route(repair, surviving, offers));
        if (route.isPresent()) {
            return new RouteResult.Found(issuer.reissue(request, needs, route.get()));
        }
        Problem problem = explainNoRoute(needs, surviving, offers, current.maxPositions());
        MarkedText advised = MarkedText.format("%s%s", problem.marked(), needs.advice(candidates));
        return new RouteResult.NoRoute(problem.reworded(advised), outlook(repair, surviving, all));
    }

    private List<RouteStage> surviving(Repair repair, Set<String> excluded) {
        Ticket current = repair.query().current();
        return current.stages().stream()
                .filter(stage -> repair.needs().allows(stage.workerId(), stage.span()))
                .filter(stage -> !excluded.contains(stage.workerId()))
                .filter(stage -> !mayBeUnreportedEngine(repair, stage))
                .filter(stage -> stillHoldsSession(liveness.of(stage.workerId()), current, stage))
                .map(stage -> withCurrentEndpoint(liveness.of(stage.workerId()), stage))
                .toList();
    }

    /** Until a worker without shards has reported, it is unknown which weights it has. */
    private boolean mayBeUnreportedEngine(Repair repair, RouteStage stage) {
        return repair.query().current().stages().size() == 1
                && liveness.of(stage.workerId()).state() == State.AWAITED
                && repair.needs().state().placement().of(stage.workerId()).isEmpty();
    }

    private static List<StageOffer> without(List<StageOffer> offers, Set<String> workers) {
        return offers.stream().filter(offer -> !workers.contains(offer.workerId())).toList();
    }

    private RouteOutlook outlook(Repair repair, List<RouteStage> surviving, List<StageOffer> all) {
        RepairQuery request = repair.query();
        if (request.headPolicy() == RepairQuery.HeadPolicy.KEEP) {
            // The gateway may also move the session to an engine, which a head cannot do.
            RouteRequirements any =
                    repair.needs()
                            .withEngines(
                                    new EngineCriteria(
                                            EngineCriteria.Weights.ANY,
                                            Set.of(),
                                            Math.max(1, request.current().kv().expectedTokens())));
            List<StageOffer> offers = any.capable(any.candidates(ShardStatus.Phase.SERVING));
            if (route(new Repair(request, any), surviving, without(offers, request.lost()), false)
                    .isPresent()) {
                return RouteOutlook.ANOTHER_HEAD;
            }
        } else if (hasRouteViaSuspects(repair, all)) {
            return RouteOutlook.HEALING;
        }

        return recoveryOutlook(repair.needs().state(), request.current().modelId());
    }

    /**
     * True if a route exists through workers that are reported lost but still send reports. With
     * several simultaneous failures the wrong worker can be blamed; it counts as lost only for a
     * while.
     */
    private boolean hasRouteViaSuspects(Repair repair, List<StageOffer> all) {
        Set<String> offline =
                repair.query().lost().stream()
                        .filter(id -> liveness.of(id).state() != State.CONNECTED)
                        .collect(Collectors.toSet());
        return route(repair, surviving(repair, offline), without(all, offline), false).isPresent();
    }

    private Optional<List<StageOffer>> route(
            Repair repair, List<RouteStage> surviving, List<StageOffer> offers) {
        return switch (repair.query().headPolicy()) {
            case KEEP -> route(repair, surviving, offers, true);
            case MAY_REPLACE -> route(repair, surviving, offers, false);
            case PREFER_REPLACE ->
                    withoutHead(repair, surviving, offers)
                            .or(() -> route(repair, surviving, offers, false));
        };
    }

    private Optional<List<StageOffer>> withoutHead(
            Repair repair, List<RouteStage> surviving, List<StageOffer> offers) {
        String head = repair.query().current().head().workerId();
        return route(
                repair,
                surviving.stream().filter(stage -> !stage.workerId().equals(head)).toList(),
                without(offers, Set.of(head)),
                false);
    }

    private Optional<List<StageOffer>> route(
            Repair repair, List<RouteStage> surviving, List<StageOffer> offers, boolean keepHead) {
        RepairQuery request = repair.query();
        Ticket current = request.current();
        long seed = current.session().low() + request.epoch();
        List<PreferredStage> prefer =
                request.preferred().stream().sorted().map(PreferredStage::required).toList();
        RouteCriteria terms =
                RouteCriteria.of(
                        current.maxPositions(), prefer, RouteQuery.REQUIRED_BONUS_MICROS, seed);
        long now = liveness.clockMillis();
        LinkCosts linkCosts = losses.withPenalties(new MeasuredLinkCosts(latencies, now), now);
        // A preferred worker's report already counts this session's reservation.
        List<StageOffer> credited =
                offers.stream()
                        .map(o -> terms.isPreferred(o) ? o.plusReserved(current.maxPositions()) : o)
                        .toList();
        int blocks = current.blockCount();
        Function<List<StageOffer>, Optional<List<StageOffer>>> search =
                usable -> RepairRouter.route(blocks, surviving, usable, keepHead, terms, linkCosts);
        return repair.needs().route(credited, terms.positions(), search);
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

    private Problem explainNoRoute(
            RouteRequirements needs,
            List<RouteStage> surviving,
            List<StageOffer> offers,
            int positions) {
        ModelRecord model = needs.model();
        String name = model.manifest().name();
        List<Span> missing = needs.missing(surviving, offers);
        Optional<Problem> restriction =
                missing.isEmpty() ? Optional.empty() : needs.restriction(missing);
        if (restriction.isPresent()) {
            return restriction.get();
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
                                            needs.state(),
                                            model,
                                            needs.allowed().among(needs.holders()).values(),
                                            missing)
                                    : shortfall);
            return new Problem(Problem.Kind.MODEL_INCOMPLETE, message, "", RETRY_MILLIS);
        }
        List<StageOffer> largeEnough =
                offers.stream()
                        .filter(offer -> offer.withoutLoad().hasCapacity(positions))
                        .toList();
        List<Span> tooSmall = needs.missing(surviving, largeEnough);
        String message =
                tooSmall.isEmpty()
                        ? "The workers that are left for %s are full, or their parts do not fit together."
                                .formatted(name)
                        : "The workers that are left for %s of %s have less KV cache than the %d tokens that this session may need."
                                .formatted(Coverage.describe(tooSmall), name, positions);
        return new Problem(Problem.Kind.OVERLOADED, message, "", RETRY_MILLIS);
    }
}
