package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ScanCache;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.ModelState;
import java.util.List;
import java.util.OptionalInt;
import java.util.SortedMap;
import java.util.function.LongSupplier;
import java.util.stream.Stream;

/**
 * Tells the callers of a selector and a repairer when it will help to wait for a model to load, or
 * for a worker to return.
 */
public final class OnDemandRoutes implements RouteSelector, RouteRepairer {
    private static final int RETRY_MILLIS = 1000;

    private final PoolView pool;
    private final Liveness liveness;
    private final DeferredDrains plan;
    private final RouteSelector selector;
    private final RouteRepairer repairer;
    private final LongSupplier unixMillis;
    private final AbsentWorkers absent;
    private final ScanCache<String, Availability> availabilities;

    public OnDemandRoutes(
            PoolView pool,
            Liveness liveness,
            PlanOutcome plan,
            RouteSelector selector,
            RouteRepairer repairer,
            LongSupplier unixMillis) {
        this.pool = pool;
        this.liveness = liveness;
        this.plan = new DeferredDrains(plan, unixMillis);
        this.selector = selector;
        this.repairer = repairer;
        this.unixMillis = unixMillis;
        this.absent = new AbsentWorkers(liveness);
        this.availabilities = new ScanCache<>(liveness);
    }

    /** Returns the plan's outcome as requests meet it. */
    public PlanOutcome outcome() {
        return plan;
    }

    @Override
    public RouteResult select(RouteQuery request) {
        RouteResult result = route(request);
        if (result instanceof RouteResult.Found(var found)) {
            Ticket ticket = found.ticket().ticket();
            plan.onRouted(ticket.session(), ticket.modelId());
        }
        return result;
    }

    /** A first download may take hours, so no request waits for it. */
    private RouteResult route(RouteQuery request) {
        List<ModelRecord> found = pool.state().modelsNamed(request.model());
        if (found.size() != 1) {
            return selector.select(request);
        }
        ModelRecord model = found.getFirst();
        if (plan.isDraining(model.id())) {
            return loading(availability(model));
        }
        RouteResult result = selector.select(request);
        if (result instanceof RouteResult.NoRoute(Problem problem, var _)
                && problem.kind() == Problem.Kind.MODEL_INCOMPLETE
                && !model.phase().isIncomplete()) {
            AllowedWorkers allowed = allowed(model, request.servedBy());
            RouteOutlook outlook = absent.outlook(allowed, request.kv().expectedTokens());
            if (outlook == RouteOutlook.LOADING || allowed.isPlacedOnlyWithGuests()) {
                return new RouteResult.NoRoute(problem, outlook);
            }
            Availability availability = availability(allowed, request.engines());
            return switch (availability.state()) {
                case MODEL_STATE_LOADING, MODEL_STATE_ON_DEMAND -> loading(availability);
                case MODEL_STATE_READY -> selector.select(request); // It may have just become so.
                default -> new RouteResult.NoRoute(problem, outlook);
            };
        }
        return result;
    }

    /** A response whose model was unloaded, or has lost layers, waits for them to be served. */
    @Override
    public RouteResult repair(RepairQuery query) {
        RouteResult result = repairer.repair(query);
        ModelRecord model = pool.state().models().get(query.current().modelId());
        if (!(result instanceof RouteResult.NoRoute noRoute)
                || model == null
                || model.phase().isIncomplete()) {
            return result;
        }
        Ticket current = query.current();
        AllowedWorkers allowed = allowed(model, current.servedBy());
        RouteOutlook outlook = absent.outlook(allowed, current.kv().expectedTokens());
        if (outlook == RouteOutlook.LOADING) {
            return new RouteResult.NoRoute(noRoute.problem(), outlook);
        }
        if (outlook == RouteOutlook.RESTARTING
                && noRoute.outlook() == RouteOutlook.NONE
                && noRoute.problem().kind() == Problem.Kind.MODEL_INCOMPLETE) {
            result = new RouteResult.NoRoute(noRoute.problem(), outlook);
        }
        if (allowed.isPlacedOnlyWithGuests()) {
            return result;
        }
        Availability availability = availability(allowed, query.engines());
        if (availability.isUnloaded()) {
            return loading(availability);
        }
        boolean reloading =
                noRoute.outlook() == RouteOutlook.HEALING
                        && availability.state() == ModelState.MODEL_STATE_LOADING;
        return reloading
                ? new RouteResult.NoRoute(noRoute.problem(), RouteOutlook.RELOADING)
                : result;
    }

    private AllowedWorkers allowed(ModelRecord model, List<String> servedBy) {
        return AllowedWorkers.of(liveness, pool.state(), model, servedBy);
    }

    /** A list of accounts waits for the whole model's load, since no shard is placed for it. */
    private Availability availability(AllowedWorkers allowed, EngineCriteria engines) {
        ModelRecord model = allowed.model();
        SortedMap<String, WorkerPresence> holders = liveness.holders(model.id());
        holders.values()
                .removeIf(worker ->
                        worker.engine(model.id())
                                .filter(report ->
                                        !allowed.contains(worker.workerId())
                                                || !engines.allows(
                                                        worker.workerId(), report.engine()))
                                .isPresent());
        return Availability.of(
                allowed.state(),
                model,
                holders,
                id -> allowed.namesAccounts() || allowed.contains(id),
                plan,
                unixMillis.getAsLong());
    }

    /**
     * True if a model is ready for the requests that its placement is for. Guests who load faster
     * do not make it so while members are loading.
     */
    public boolean isServed(ModelRecord model) {
        AllowedWorkers byDefault = allowed(model, List.of());
        return (byDefault.isPlacedOnlyWithGuests()
                        ? availability(model)
                        : availability(byDefault, EngineCriteria.ANY))
                .readiness()
                .ready();
    }

    public Availability availability(ModelRecord model) {
        return Availability.of(
                pool.state(), model, liveness.holders(model.id()), plan, unixMillis.getAsLong());
    }

    /**
     * Returns how far a model has been loaded; empty unless it is loading. Every queued request
     * asks at each tick, so they share one scan.
     */
    public OptionalInt loadPercent(String modelId) {
        return Stream.ofNullable(pool.state().models().get(modelId))
                .map(model -> availabilities.get(modelId, () -> availability(model)))
                .filter(now -> now.state() == ModelState.MODEL_STATE_LOADING)
                .mapToInt(Availability::loadPercent)
                .findFirst();
    }

    private static RouteResult loading(Availability availability) {
        return new RouteResult.NoRoute(
                new Problem(
                        Problem.Kind.MODEL_INCOMPLETE,
                        availability.readiness().explanation(),
                        "",
                        RETRY_MILLIS),
                RouteOutlook.LOADING);
    }

    @Override
    public boolean supports(String workerId, Capability capability) {
        return selector.supports(workerId, capability);
    }

    @Override
    public boolean isGone(String workerId) {
        return selector.isGone(workerId);
    }

    @Override
    public void release(Ticket ticket) {
        plan.onReleased(ticket.session());
        selector.release(ticket);
    }
}
