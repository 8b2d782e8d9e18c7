package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.routing.SignedRoute;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Generates the simulation's requests and tracks the running generations. */
final class VirtualWorkload {

    private static final long MAX_THINK_TIME_MILLIS = 30_000;
    private static final double NEXT_TURN_PROBABILITY = 0.4;

    /** The number of clients that start all their chats with the same system prompt. */
    private static final int AGENTS = 3;

    private static final double AGENT_PROBABILITY = 0.5;
    private static final int MAX_CHAT_POSITIONS = 2000;

    private final World world;
    private final SeededRandom random;
    private final Map<SessionId, VirtualGeneration> running = new LinkedHashMap<>();
    private final List<int[]> systemPrompts = new ArrayList<>();

    /** What to do with the final route of each scripted request. */
    private final IdentityHashMap<VirtualRequest, Consumer<Ticket>> callbacks =
            new IdentityHashMap<>();

    /** The workers that served each agent's last chat, by shared prefix key. */
    private final Map<String, List<PreferredStage>> lastRouteByPrefix = new TreeMap<>();

    VirtualWorkload(World world, SeededRandom random) {
        this.world = world;
        this.random = random;
        for (int i = 0; i < AGENTS; i++) {
            int length = (int) random.logUniform(20, 400);
            systemPrompts.add(VirtualRequest.extend(new int[0], 0, length, random));
        }
    }

    Collection<VirtualGeneration> running() {
        return Collections.unmodifiableCollection(running.values());
    }

    /** Submits a request of random size. */
    void submit(String modelId) {
        submit(modelId, (int) random.logUniform(10, 1500), (int) random.logUniform(5, 150), false);
    }

    /** Submits a small request whose failure is an invariant violation. */
    void submitMustSucceed(String modelId) {
        submit(modelId, 20, 10, true);
    }

    private void submit(String modelId, int promptTokens, int maxTokens, boolean mustSucceed) {
        int blocks = world.footprint(modelId).blockCount();
        int agent =
                !mustSucceed && random.happens(AGENT_PROBABILITY) ? random.below(AGENTS) : AGENTS;
        int[] prefix = agent == AGENTS ? new int[0] : systemPrompts.get(agent);
        VirtualRequest request =
                VirtualRequest.random(
                        modelId, blocks, prefix, promptTokens, maxTokens, mustSucceed, random);
        RouteQuery routeRequest =
                RouteQuery.newSession(modelId, request.positions())
                        .withServedBy(
                                mustSucceed
                                        ? world.owners().unrestricted()
                                        : world.owners().pickList());
        submit(
                request,
                world.anyCoordinator(random),
                agent == AGENTS
                        ? routeRequest
                        : withPrefixAffinity(routeRequest, modelId + " agent " + agent));
    }

    /**
     * Submits a request that must succeed, and whose next turn is the caller's choice.
     *
     * @param cachedRoute the final route of the previous turn; null for a first turn
     */
    VirtualGeneration submitScripted(
            VirtualRequest request,
            String account,
            @Nullable Ticket cachedRoute,
            Consumer<Ticket> onFinished) {
        // All accounts prefer the agent's route, so that they share its workers and uplinks.
        RouteQuery query =
                RouteQuery.newSession(request.modelId(), request.positions())
                        .withCacheScope(account)
                        .withSharedPrefix(
                                lastRouteByPrefix.getOrDefault(VirtualAgent.ACCOUNT, List.of()));
        callbacks.put(request, onFinished);
        return Objects.requireNonNull(
                submit(
                        request,
                        world.anyCoordinator(random),
                        cachedRoute == null ? query : resuming(query, cachedRoute)));
    }

    private static RouteQuery resuming(RouteQuery query, Ticket cachedRoute) {
        return query.withCacheScope(cachedRoute.account())
                .resuming(
                        cachedRoute.session(),
                        cachedRoute.epoch(),
                        PreferredStage.fromRoute(cachedRoute));
    }

    /** Prefers the workers that last served the same shared prefix. */
    private RouteQuery withPrefixAffinity(RouteQuery routeRequest, String prefixKey) {
        return routeRequest
                .withCacheScope(prefixKey)
                .withSharedPrefix(lastRouteByPrefix.getOrDefault(prefixKey, List.of()));
    }

    /** Returns null if the request is rejected. */
    private @Nullable VirtualGeneration submit(
            VirtualRequest request, @Nullable VirtualCoordinator gateway, RouteQuery routeRequest) {
        world.stats().recordRequest(request.expected().size());
        if (gateway == null) {
            onRejected(request, Problem.of(Problem.Kind.NOT_LEADER, "No coordinator is up."));
            return null;
        }
        switch (gateway.routeService()
                .select(routeRequest.withKv(new KvTerms(request.prompt().length, 1, 0)))) {
            case RouteResult.NoRoute(Problem problem, var _) -> onRejected(request, problem);
            case RouteResult.Found(var route) -> {
                world.owners()
                        .onStarted(route.ticket().ticket().session(), routeRequest.servedBy());
                return start(gateway, request, route);
            }
        }
        return null;
    }

    private VirtualGeneration start(
            VirtualCoordinator gateway, VirtualRequest request, SignedRoute route) {
        SealedTicket ticket = route.ticket();
        VirtualGeneration generation = new VirtualGeneration(world, gateway, request, route);
        if (running.put(generation.id(), generation) != null) {
            throw new InvariantViolation("two generations have the session id " + generation.id());
        }
        generation.start();
        lastRouteByPrefix.put(ticket.ticket().account(), PreferredStage.fromRoute(ticket.ticket()));
        return generation;
    }

    private void onRejected(VirtualRequest request, Problem problem) {
        world.stats().recordRejection(problem.kind());
        if (request.mustSucceed()) {
            throw new InvariantViolation(
                    "a request that must succeed is rejected: " + problem.message());
        }
    }

    /**
     * May schedule the next turn of a finished chat, whose prefix is cached along {@code route}.
     */
    void onFinished(VirtualGeneration generation, Ticket route) {
        VirtualRequest previous = generation.request();
        Consumer<Ticket> callback = callbacks.remove(previous);
        if (callback != null) {
            callback.accept(route);
            return;
        }
        boolean continues =
                previous.positions() < MAX_CHAT_POSITIONS && random.happens(NEXT_TURN_PROBABILITY);
        if (continues && !previous.mustSucceed()) {
            long thinkMillis = random.logUniform(100, MAX_THINK_TIME_MILLIS);
            int boot = generation.gateway().boot();
            world.scheduler()
                    .after(
                            thinkMillis,
                            () -> submitNextTurn(previous, generation.gateway(), boot, route));
        }
    }

    /**
     * The previous turn's gateway knows where the prefix is cached, unless it has restarted since.
     */
    private void submitNextTurn(
            VirtualRequest previous, VirtualCoordinator gateway, int boot, Ticket cachedRoute) {
        if (!world.isGeneratingRequests()) {
            return;
        }
        int blocks = world.footprint(previous.modelId()).blockCount();
        VirtualRequest next =
                previous.nextTurn(
                        blocks,
                        (int) random.logUniform(1, 200),
                        (int) random.logUniform(5, 100),
                        random);
        RouteQuery fresh =
                RouteQuery.newSession(previous.modelId(), next.positions())
                        .withServedBy(world.owners().listOf(cachedRoute.session()));
        world.stats().recordTurn();
        if (!gateway.isUp() || gateway.boot() != boot) {
            submit(
                    next,
                    world.anyCoordinator(random),
                    withPrefixAffinity(fresh, cachedRoute.account()));
            return;
        }
        submit(next, gateway, resuming(fresh, cachedRoute));
    }

    void onEnded(VirtualGeneration generation) {
        running.remove(generation.id());
    }

    /** Breaks the calls to a dead worker; gateways notice only if its connections are closed. */
    void onWorkerDied(VirtualWorker worker, boolean closesConnections) {
        long detectionMillis = random.between(1, 100);
        List.copyOf(running.values())
                .forEach(a -> a.onWorkerDied(worker, closesConnections, detectionMillis));
    }

    /** Ends the generations that ran through a dead coordinator. */
    void onGatewayDied(VirtualCoordinator gateway) {
        List.copyOf(running.values()).stream()
                .filter(generation -> generation.gateway() == gateway)
                .forEach(VirtualGeneration::onGatewayDied);
    }

    /** Picks a random running generation; null if there is none. */
    @Nullable VirtualGeneration pickRunning(SeededRandom source) {
        return running.isEmpty() ? null : source.pick(List.copyOf(running.values()));
    }
}
