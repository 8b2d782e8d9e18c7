package coop.sahkar.coordinator.routing;

import static coop.sahkar.coordinator.routing.RouteRequirements.RETRY_MILLIS;

import com.google.common.collect.Sets;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardKey;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.DraftChoice;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** Selects routes from the replicated state and worker reports, and signs tickets for them. */
public final class PoolRouteSelector implements RouteSelector {
    /** A chat of this length waits for its workers after a restart, and takes no spare. */
    private static final int MIN_AWAITED_TOKENS = 1024;

    private final PoolView pool;
    private final Liveness liveness;
    private final LatencyTable latencies;
    private final RecentLosses losses;
    private final Function<String, String> shortfalls;
    private final TicketIssuer issuer;
    private final Supplier<SessionId> sessionIds;
    private final PoolClock clock;
    private final Shortlist shortlist;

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
        this.issuer = new TicketIssuer(liveness, sealer, clock::latestUnixMillis);
        this.sessionIds = sessionIds;
        this.clock = clock;
        this.shortlist = new Shortlist(liveness);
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
        if (request.prefer().stream()
                .anyMatch(stage ->
                        stage.cachedTokens() >= MIN_AWAITED_TOKENS
                                && !request.avoid().contains(stage.workerId())
                                && liveness.isReconnecting(stage.workerId()))) {
            return new RouteResult.NoRoute(
                    new Problem(
                            Problem.Kind.OVERLOADED,
                            "The workers that have cached this chat are reconnecting; try again in a moment.",
                            "",
                            RETRY_MILLIS));
        }
        AllowedWorkers allowed = AllowedWorkers.of(liveness, state, model, request.servedBy());
        if (liveness.scale().isLarge()
                && !allowed.namesAccounts()
                && select(allowed, request, shortlist.of(allowed, request))
                        instanceof RouteResult.Found route) {
            return route;
        }
        return select(allowed, request, liveness.holders(model.id()));
    }

    private RouteResult select(
            AllowedWorkers allowed, RouteQuery request, SortedMap<String, WorkerPresence> holders) {
        Map<String, Boolean> gumbelByTail = new TreeMap<>();
        RouteRequirements.tails(allowed.model(), holders)
                .forEach(tail ->
                        gumbelByTail.put(
                                tail.workerId(), tail.traits().has(Capability.GUMBEL_SAMPLING)));
        // A new generation uses Gumbel noise if every member's tail can; a paused one keeps its
        // rule.
        if (!request.isPaused()
                && DraftChoice.isSupported(allowed.state())
                && liveness.standings(allowed.state()).preferMembers(gumbelByTail.keySet()).stream()
                        .allMatch(gumbelByTail::get)) {
            Set<Capability> required =
                    Sets.union(request.needs(), Set.of(Capability.GUMBEL_SAMPLING));
            RouteResult result = select(allowed, request, holders, required);
            // A guest's older tail, whose responses cannot be replayed, is the last resort.
            if (result instanceof RouteResult.Found || !gumbelByTail.containsValue(false)) {
                return result;
            }
        }
        return select(allowed, request, holders, request.needs());
    }

    private RouteResult select(
            AllowedWorkers allowed,
            RouteQuery request,
            SortedMap<String, WorkerPresence> holders,
            Set<Capability> required) {
        ModelRecord model = allowed.model();
        int limit = allowed.state().contextLength(model);
        RouteRequirements needs =
                new RouteRequirements(allowed, holders, required, request.kv(), request.engines());
        List<StageOffer> candidates = candidates(needs, request, Phase.SERVING);
        List<StageOffer> offers = needs.capable(candidates);
        int positions =
                request.positions() > 0
                        ? request.positions()
                        : Math.min(limit, maxPositions(needs, offers, limit));
        if (positions > 0 && positions < Math.min(limit, request.minPositions())) {
            // The caches held this session before, so they are likely to again.
            return new RouteResult.NoRoute(full(model));
        }
        SessionId id = request.session() == null ? sessionIds.get() : request.session();
        RouteCriteria terms =
                RouteCriteria.of(
                                positions,
                                request.prefer(),
                                affinityBonusMicros(request, offers),
                                id.low())
                        .withPrompt(request.kv().expectedTokens(), model.manifest().width())
                        .withOneWorker(model.minStages() <= 1);
        List<StageOffer> draining = needs.capable(candidates(needs, request, Phase.DRAINING));
        Optional<Router.Route> route =
                exceedsEveryRoute(needs, offers, positions)
                        ? Optional.empty()
                        : search(needs, offers, draining, request.session() != null, terms);
        if (route.isEmpty()) {
            return new RouteResult.NoRoute(
                    needs.unsupported(candidates)
                            .orElseGet(() -> explainNoRoute(needs, offers, positions)));
        }
        return new RouteResult.Found(
                issuer.issue(request, id, positions, needs, route.get().stages()));
    }

    /** A session starts on an engine that it may outgrow only if it could then move on. */
    private static boolean exceedsEveryRoute(
            RouteRequirements needs, List<StageOffer> offers, int positions) {
        return offers.stream()
                        .anyMatch(o ->
                                o.kvCells() < positions && needs.engine(o.workerId()).isPresent())
                && maxPositions(needs, offers, positions) < positions;
    }

    /**
     * Finds the cheapest route, through outgoing shards, or unsteady, doubtful or leaving workers,
     * only if it must.
     *
     * @param resumed whether the session has run before, so that departing stages may have it
     *     cached
     */
    private Optional<Router.Route> search(
            RouteRequirements needs,
            List<StageOffer> offers,
            List<StageOffer> draining,
            boolean resumed,
            RouteCriteria terms) {
        CacheAffinity affinity =
                CacheAffinity.of(Stream.concat(offers.stream(), draining.stream()).toList(), terms);
        long now = liveness.clockMillis();
        LinkCosts measured = new MeasuredLinkCosts(latencies, now);
        LinkCosts linkCosts = affinity.linkCosts(measured, losses.withPenalties(measured, now));
        int blocks = needs.model().manifest().blockCount();

        Function<List<StageOffer>, Optional<Router.Route>> search =
                candidates ->
                        needs.route(
                                candidates,
                                terms.positions(),
                                usable -> Router.route(blocks, usable, terms, linkCosts));
        List<StageOffer> staying = StageOffers.withoutLeaving(offers, needs.holders());
        Function<StageOffer, ShardKey> shard =
                offer -> new ShardKey(needs.model().id(), offer.span());
        List<StageOffer> proven =
                staying.stream()
                        .filter(o ->
                                !liveness.isDoubtful(needs.state(), o.workerId(), shard.apply(o)))
                        .toList();
        List<StageOffer> lasting =
                proven.stream()
                        .filter(o -> (resumed && terms.isPreferred(o)) || isLasting(o, needs))
                        .toList();
        Optional<Router.Route> cached =
                resumed ? affinity.routeWithDeparting(proven, search) : Optional.empty();
        return cached.or(() ->
                        lasting.size() < proven.size() ? search.apply(lasting) : Optional.empty())
                .or(() -> proven.size() < staying.size() ? search.apply(proven) : Optional.empty())
                .or(() -> search.apply(staying))
                .or(() -> search.apply(offers));
    }

    /**
     * An unsteady worker may serve a whole model, since its departure then affects no other stage.
     */
    private boolean isLasting(StageOffer offer, RouteRequirements needs) {
        return !liveness.isOutgoing(
                        offer.workerId(), new ShardKey(needs.model().id(), offer.span()))
                && (offer.span().length() == needs.model().manifest().blockCount()
                        || Objects.requireNonNull(needs.holders().get(offer.workerId()))
                                .traits()
                                .isSteady());
    }

    /**
     * A shared prefix on a busy machine that holds the whole model counts only with the time to
     * compute it. Otherwise all chats with one system prompt would queue there.
     */
    private static long affinityBonusMicros(RouteQuery request, List<StageOffer> offers) {
        boolean shares =
                request.session() == null
                        && request.prefer().size() == 1
                        && request.affinityBonusMicros() == RouteQuery.AFFINITY_BONUS_MICROS
                        && offers.stream()
                                .filter(request.prefer().getFirst()::matches)
                                .anyMatch(offer -> offer.sessions() > 0);
        return shares ? 0 : request.affinityBonusMicros();
    }

    private List<StageOffer> candidates(RouteRequirements needs, RouteQuery request, Phase phase) {
        SessionId session = request.session();
        return needs.candidates(phase).stream()
                .filter(o -> !request.avoid().contains(o.workerId()))
                .map(o ->
                        session == null || needs.engine(o.workerId()).isPresent()
                                ? o
                                : o.plusReserved(reservedPositions(o, session, needs.model())))
                .toList();
    }

    private int reservedPositions(StageOffer offer, SessionId session, ModelRecord model) {
        ShardKey shard = new ShardKey(model.id(), offer.span());
        return liveness.leases().reservedPositions(offer.workerId(), session, shard);
    }

    @Override
    public boolean supports(String workerId, Capability capability) {
        return liveness.of(workerId).traits().has(capability);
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

    /** Returns the positions of the longest session that some chain can hold when it is empty. */
    private static int maxPositions(
            RouteRequirements needs, List<StageOffer> offers, int fallback) {
        List<StageOffer> unloaded = offers.stream().map(StageOffer::withoutLoad).toList();
        return offers.stream()
                .map(StageOffer::kvCells)
                .filter(cells -> cells > 0)
                .distinct()
                .sorted(Comparator.reverseOrder())
                .filter(cells -> needs.hasRoute(unloaded, cells))
                .findFirst()
                .orElse(fallback);
    }

    private Problem explainNoRoute(
            RouteRequirements needs, List<StageOffer> offers, int positions) {
        ModelRecord model = needs.model();
        List<StageOffer> unloaded = offers.stream().map(StageOffer::withoutLoad).toList();
        if (needs.hasRoute(unloaded, positions)) {
            return full(model);
        }
        if (needs.hasRoute(offers, 0)) {
            int max = maxPositions(needs, offers, positions);
            return tooLong(
                    model, positions, "the workers' caches hold at most %d now".formatted(max));
        }
        Optional<Problem> restriction = needs.restriction(needs.missing(List.of(), offers));
        if (restriction.isPresent()) {
            return restriction.get();
        }
        Readiness readiness =
                Readiness.of(needs.state(), model, needs.usable(), shortfalls.apply(model.id()));
        MarkedText message =
                readiness.ready()
                        ? MarkedText.format(
                                "No chain of workers is left for %s once the failed ones are left out.",
                                model.manifest().name())
                        : readiness.explanation();
        return new Problem(
                Problem.Kind.MODEL_INCOMPLETE,
                MarkedText.format("%s%s", message, needs.ownCopyHint()),
                "",
                RETRY_MILLIS);
    }

    private static Problem textOnly(ModelRecord model) {
        return Problem.inField(
                "messages",
                "%s does not read images; use a model with \"vision\" in GET /v1/models, or publish this one with --mmproj."
                        .formatted(model.manifest().name()));
    }

    private static Problem full(ModelRecord model) {
        return new Problem(
                Problem.Kind.OVERLOADED,
                "Every worker chain of %s is full now; try again in a moment."
                        .formatted(model.manifest().name()),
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
