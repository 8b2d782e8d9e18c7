package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.placement.ContextLimits;
import coop.sahkar.coordinator.placement.PlacementController;
import coop.sahkar.coordinator.placement.PlacementSnapshot;
import coop.sahkar.coordinator.routing.ModelDemand;
import coop.sahkar.coordinator.routing.OnDemandRoutes;
import coop.sahkar.coordinator.routing.PlanOutcome;
import coop.sahkar.coordinator.routing.PoolRouteSelector;
import coop.sahkar.coordinator.routing.RecentLosses;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.routing.RouteSelector;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.ModelUsage;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.Command.CompletePublication;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.PublishModel.Naming;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.command.Command.SetContextLength;
import coop.sahkar.coordinator.state.command.Command.SetPolicy;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.deploy.lab.simulate.ScheduledDonor.Shard;
import coop.sahkar.governance.Policy;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * Simulates days of a {@link WeekScenario}, in steps of one second around each event and longer
 * ones between events. It runs the production code for the replicated state, placement, routing,
 * demand and the workers' shard lifecycle. Disks, responses and the gateway's queue are models; a
 * hub always has the weights.
 */
public final class WeekSimulation implements PlanOutcome {
    private static final long SECOND = 1_000;
    private static final long HOUR = 3_600 * SECOND;
    private static final long DAY = 24 * HOUR;
    private static final long START_MILLIS = Instant.parse("2030-01-07T12:00:00Z").toEpochMilli();
    private static final long MAX_PUBLICATION_MILLIS = DAY;
    private static final int MAX_STEP_SECONDS = 30;

    /** A large pool has an event at almost any time, so it takes longer steps, and reacts later. */
    private static final int DONORS_PER_STEP_SECOND = 10;

    /** While a request waits; less than {@link ModelUsage#WAIT_LEASE_MILLIS}. */
    private static final int WAITING_STEP_SECONDS = 3;

    /** The time after an event in which the coordinator plans, and the workers follow. */
    private static final long REACTION_MILLIS = 3 * SECOND;

    /** The share of chats that start between 1 and 6 at night, relative to the day. */
    private static final double NIGHT_SHARE = 0.1;

    private final WeekScenario scenario;
    private final Consumer<String> trace;
    private final SortedMap<String, ScheduledDonor> donors = new TreeMap<>();
    private final LeaseTable leases = new LeaseTable(START_MILLIS);
    private final PlacementController controller = Invariants.strictController(new TreeMap<>());
    private final ContextLimits contextLimits = new ContextLimits();
    private final List<Arrivals> arrivals = new ArrayList<>();
    private final List<WeekChat> chats = new ArrayList<>();
    private final List<Long> waitSeconds = new ArrayList<>();
    private final Map<String, Long> loadingSinceBytes = new TreeMap<>();
    private final Map<String, Integer> listedContexts = new TreeMap<>();
    private PoolState state = PoolState.EMPTY;
    private long now = START_MILLIS;
    private final Liveness liveness = new Liveness(() -> state, leases, () -> now);
    private final ModelDemand demand = new ModelDemand(() -> now);
    private final OnDemandRoutes routes;
    private long lastEventMillis = START_MILLIS;
    private long commands;
    private int failed;
    private int lackedMemory;
    private int interrupted;
    private int moved;
    private int loads;
    private int loadsWithDownload;
    private int shrunkContexts;
    private int shrunkContextsLackingMemory;

    /** The Poisson process that starts one kind of chats. */
    private static final class Arrivals {
        final WeekScenario.Clients clients;
        final SeededRandom random;
        long dueMillis;

        Arrivals(WeekScenario.Clients clients, SeededRandom random) {
            this.clients = clients;
            this.random = random;
        }
    }

    private WeekSimulation(WeekScenario scenario, Consumer<String> trace) {
        this.scenario = scenario;
        this.trace = trace;
        RouteSelector selector =
                new PoolRouteSelector(
                        () -> state,
                        liveness,
                        new LatencyTable(),
                        new RecentLosses(),
                        this::reason,
                        ticket -> new SealedTicket(ticket, new byte[0], new byte[0], ""),
                        () -> new SessionId(scenario.seed(), ++commands),
                        PoolClock.of(() -> now));
        routes =
                new OnDemandRoutes(
                        () -> state,
                        liveness,
                        this,
                        selector,
                        _ -> {
                            throw new UnsupportedOperationException(
                                    "a lost response selects a new route");
                        },
                        () -> now);
        apply(new SetPolicy(Policy.DEFAULT));
        SeededRandom random = new SeededRandom(scenario.seed()).split();
        scenario.clients().forEach(clients -> arrivals.add(new Arrivals(clients, random.split())));
        for (WeekScenario.Donor machine : scenario.donors()) {
            String id = machine.id();
            donors.put(id, new ScheduledDonor(machine, this, random.split()));
            onEvent(
                    "%s lends %s of RAM and %s of GPU memory"
                            .formatted(
                                    id,
                                    ByteSizes.format(machine.hostBytes()),
                                    ByteSizes.format(machine.gpu().bytes())));
            apply(
                    new RegisterWorker(
                            new WorkerRecord(
                                    id,
                                    id + ":1",
                                    "",
                                    "llama.cpp v0.9",
                                    machine.hostBytes(),
                                    machine.hostBytesPerSecond(),
                                    4,
                                    now,
                                    "",
                                    "")));
        }
    }

    /**
     * Publishes the models one after another, and then simulates this many hours of use.
     *
     * @param trace receives a line for each event
     */
    public static WeekReport run(WeekScenario scenario, double hours, Consumer<String> trace) {
        return new WeekSimulation(scenario, trace).run(hours);
    }

    private WeekReport run(double hours) {
        scenario.models().forEach(model -> publish(model.manifest()));
        loads = 0;
        loadsWithDownload = 0;
        arrivals.forEach(next -> next.dueMillis = now);
        List<Long> dailyBytes = new ArrayList<>();
        long countedBytes = 0;
        long heldBytes = 0;
        for (long end = now + (long) (hours * HOUR); now < end; ) {
            for (long endOfDay = Math.min(end, now + DAY); now < endOfDay; ) {
                step(
                        arrivals.stream()
                                .mapToLong(next -> next.dueMillis)
                                .reduce(endOfDay, Math::min));
                arrivals.forEach(this::startChat);
            }
            long bytes =
                    downloadedBytes()
                            - (scenario.isPublic()
                                    ? donors.values().stream()
                                            .mapToLong(donor -> donor.disk.firstFillBytes())
                                            .sum()
                                    : 0);
            dailyBytes.add(bytes - countedBytes);
            countedBytes = bytes;
            heldBytes += donors.values().stream().mapToLong(ScheduledDonor::heldBytes).sum();
        }
        return new WeekReport(
                scenario.seed(),
                hours,
                scenario.models().stream().mapToLong(model -> model.manifest().fileBytes()).sum(),
                scenario.donors().stream().mapToLong(WeekScenario.Donor::lentBytes).sum(),
                failed,
                lackedMemory,
                interrupted,
                moved,
                loads,
                loadsWithDownload,
                shrunkContexts,
                shrunkContextsLackingMemory,
                dailyBytes,
                waitSeconds.stream().sorted().toList(),
                scenario.isPublic()
                        ? ChurnReport.of(
                                donors.values(),
                                (double) (now - START_MILLIS) / HOUR,
                                heldBytes / dailyBytes.size())
                        : null);
    }

    private void publish(ModelManifest manifest) {
        String id = manifest.id();
        apply(
                new PublishModel(
                        manifest,
                        List.of("https://hub.example/" + manifest.name()),
                        0,
                        now,
                        Naming.UNIQUE));
        if (scenario.contextTokens() > 0) {
            apply(new SetContextLength(id, scenario.contextTokens()));
        }
        onEvent(manifest.name() + " is published");
        for (long end = now + MAX_PUBLICATION_MILLIS;
                now < end && !routes.availability(model(id)).readiness().ready(); ) {
            step(end);
        }
        apply(new CompletePublication(id, now));
    }

    long nowMillis() {
        return now;
    }

    PoolState state() {
        return state;
    }

    LeaseTable leases() {
        return leases;
    }

    ModelRecord model(String id) {
        return Objects.requireNonNull(state.models().get(id));
    }

    boolean isPlaceable(String modelId) {
        return !controller.shortfalls().containsKey(modelId);
    }

    /** Returns the chats that a shard runs or caches. */
    Stream<WeekChat> chatsOn(Shard shard) {
        return chats.stream().filter(chat -> chat.route().contains(shard));
    }

    /** Traces an event, and keeps the steps short while the pool reacts to it. */
    void onEvent(String text) {
        lastEventMillis = now;
        long seconds = (now - START_MILLIS) / SECOND;
        trace.accept(
                String.format(
                        Locale.ROOT,
                        "%3d:%02d:%02d %s",
                        seconds / 3_600,
                        seconds / 60 % 60,
                        seconds % 60,
                        text));
    }

    private long downloadedBytes() {
        return donors.values().stream().mapToLong(donor -> donor.disk.downloadedBytes()).sum();
    }

    private void apply(Command command) {
        state =
                Transition.apply(state, new LoggedCommand(new CommandId(0, ++commands), command))
                        .state();
    }

    private void step(long latestMillis) {
        int seconds =
                Math.max(
                        stepSeconds(latestMillis),
                        Math.min(MAX_STEP_SECONDS, donors.size() / DONORS_PER_STEP_SECOND));
        now += seconds * SECOND;
        donors.forEach((id, donor) ->
                donor.advance(seconds, controller.prefetches().getOrDefault(id, List.of())));
        for (WeekChat chat : List.copyOf(chats)) {
            advance(chat, seconds);
        }
        demand.due(state).forEach(this::apply);
        PlacementSnapshot snapshot =
                new PlacementSnapshot(
                        state,
                        liveness.snapshot(),
                        new TreeSet<>(),
                        true,
                        now,
                        (_, _) -> RealSize.ONE_WAY_MILLIS * 1_000L,
                        now,
                        liveness.modelsInOutage(Liveness.MAX_OUTAGE_MILLIS / 2),
                        liveness::resumesAtMillis);
        liveness.availability().observe(snapshot.presence().values(), now);
        for (Command command : controller.decide(snapshot)) {
            if (command instanceof AdoptPlacement) {
                apply(command);
                onEvent(
                        "placement "
                                + (scenario.isPublic()
                                        ? state.placement().generation()
                                        : Invariants.describe(state.placement())));
                countShrunkContexts();
            }
        }
        liveness.setOutgoing(controller.outgoing());
        countLoads();
    }

    /**
     * Stops a second before the next event, so that the coordinator sees the state that it ends.
     */
    private int stepSeconds(long latestMillis) {
        if (now - lastEventMillis < REACTION_MILLIS) {
            return 1;
        }
        long nextMillis =
                LongStream.concat(
                                donors.values().stream().mapToLong(ScheduledDonor::nextEventMillis),
                                chats.stream().mapToLong(WeekChat::dueMillis))
                        .reduce(latestMillis, Math::min);
        boolean waiting = chats.stream().anyMatch(WeekChat::isWaiting);
        return Math.clamp(
                (nextMillis - now) / SECOND - 1,
                1,
                waiting ? WAITING_STEP_SECONDS : MAX_STEP_SECONDS);
    }

    private void startChat(Arrivals next) {
        if (now < next.dueMillis) {
            return;
        }
        next.dueMillis += next.random.millisUntilNext(next.clients.chatsPerHour() / 3_600);
        SeededRandom random = next.random.split();
        long hour = now / HOUR % 24;
        long open = chats.stream().filter(chat -> chat.clients.equals(next.clients)).count();
        if (random.happens(hour >= 1 && hour < 6 ? NIGHT_SHARE : 1)
                && open < next.clients.maxChats()) {
            chats.add(new WeekChat(next.clients, random, now));
        }
    }

    private void advance(WeekChat chat, int seconds) {
        if (chat.isIdle() && now >= chat.dueMillis()) {
            onEvent(
                    "request of %d tokens for %s"
                            .formatted(chat.tokens(), chat.model.manifest().name()));
            chat.ask(now);
            demand.onStart(chat.modelId(), ModelUsage.NO_KEEP_ALIVE);
        }
        if (chat.isRunning()) {
            chat.compute(seconds);
            checkRoute(chat);
        }
        if (chat.isWaiting()) {
            selectRoute(chat);
        } else if (chat.isRunning() && now >= chat.dueMillis()) {
            onEvent(
                    "response of %d tokens from %s"
                            .formatted(chat.tokens(), chat.model.manifest().name()));
            demand.onEnd(chat.modelId());
            waitSeconds.add(chat.waitedSeconds());
            if (!chat.finish(now)) {
                chats.remove(chat);
            }
        }
    }

    private void checkRoute(WeekChat chat) {
        List<Shard> lost = chat.route().stream().filter(shard -> !shard.isLoaded()).toList();
        if (lost.isEmpty()) {
            return;
        }
        if (lost.stream().allMatch(shard -> shard.donor.isLending())) {
            boolean placed = placedModels().contains(chat.modelId());
            onEvent("a running response is " + (placed ? "rerouted" : "interrupted"));
            interrupted += placed ? 0 : 1;
            moved += placed ? 1 : 0;
        }
        chat.awaitRoute(now);
    }

    private void selectRoute(WeekChat chat) {
        switch (routes.select(chat.query())) {
            case RouteResult.Found(var found) -> {
                Ticket ticket = found.ticket().ticket();
                routes.release(ticket);
                List<Shard> stages =
                        ticket.stages().stream()
                                .map(stage ->
                                        Objects.requireNonNull(donors.get(stage.workerId()))
                                                .shard(new ShardKey(chat.modelId(), stage.span())))
                                .filter(shard -> shard != null && shard.isLoaded())
                                .toList();
                // A silent worker is in routes until its lease expires; the gateway retries that
                // long.
                if (stages.size() == ticket.stages().size()) {
                    chat.run(ticket, stages, model(chat.modelId()).footprint(), now);
                    // The gateway counts a session from its route on, and not from the next report.
                    stages.forEach(stage -> stage.donor.report());
                }
            }
            case RouteResult.NoRoute(var problem, var outlook) -> {
                long limitMillis =
                        problem.kind() == Problem.Kind.OVERLOADED
                                ? state.policy().maxWaitMillis()
                                : 0;
                if (outlook.isWorthWaiting(false)) {
                    demand.onWaiting(chat.modelId());
                    limitMillis = GatewayLimits.MAX_LOAD_WAIT_MILLIS;
                }
                if (now - chat.stateSinceMillis() >= limitMillis) {
                    fail(chat, problem);
                }
            }
        }
    }

    /**
     * Only the responses that were already running when the request came can excuse its failure.
     */
    private void fail(WeekChat chat, Problem problem) {
        demand.onEnd(chat.modelId());
        chats.remove(chat);
        SortedMap<String, Integer> positions = new TreeMap<>(Map.of(chat.modelId(), chat.tokens()));
        chats.stream()
                .filter(other ->
                        other.isRunning() && other.stateSinceMillis() <= chat.askedAtMillis())
                .forEach(other -> positions.merge(other.modelId(), other.tokens(), Integer::sum));
        boolean allowed = memoryAllows(positions);
        failed += allowed ? 1 : 0;
        lackedMemory += allowed ? 0 : 1;
        onEvent(
                "request of %d tokens fails after %d s, %s: %s"
                        .formatted(
                                chat.tokens(),
                                (now - chat.askedAtMillis()) / SECOND,
                                allowed ? "although memory allows it" : "for lack of memory",
                                problem.message()));
    }

    /** True if the donors that are lending could hold these KV positions, by model id. */
    private boolean memoryAllows(Map<String, Integer> positions) {
        List<MemoryBound.Need> needs = new ArrayList<>();
        positions.forEach((id, count) ->
                needs.add(
                        new MemoryBound.Need(
                                model(id).footprint(),
                                model(id).manifest().preferredCuts(state.cluster().level()),
                                count)));
        return MemoryBound.fits(
                needs,
                donors.values().stream()
                        .filter(ScheduledDonor::isLending)
                        .map(donor -> donor.machine.lentBytes())
                        .toList());
    }

    private void countShrunkContexts() {
        for (ModelRecord model : state.models().values()) {
            int tokens = contextLimits.maxTokens(state, model, controller.shortContexts());
            Integer previous = listedContexts.put(model.id(), tokens);
            int before = previous == null ? state.contextLength(model) : previous;
            if (tokens < before) {
                boolean allowed = memoryAllows(Map.of(model.id(), before));
                shrunkContexts += allowed ? 1 : 0;
                shrunkContextsLackingMemory += allowed ? 0 : 1;
                onEvent(
                        "context of %s shrinks from %d to %d, %s"
                                .formatted(
                                        model.manifest().name(),
                                        before,
                                        tokens,
                                        allowed
                                                ? "although memory allows it"
                                                : "for lack of memory"));
            }
        }
    }

    private Set<String> placedModels() {
        Set<String> placed = new TreeSet<>();
        state.placement()
                .assignments()
                .values()
                .forEach(shards -> shards.forEach(shard -> placed.add(shard.modelId())));
        return placed;
    }

    /** A load lasts from a model's first shard in the placement until it is served. */
    private void countLoads() {
        Set<String> placed = placedModels();
        loadingSinceBytes.keySet().retainAll(placed);
        for (String id : placed) {
            long since = loadingSinceBytes.computeIfAbsent(id, _ -> downloadedBytes());
            if (since >= 0 && routes.availability(model(id)).readiness().ready()) {
                loadingSinceBytes.put(id, -1L);
                loads++;
                loadsWithDownload += downloadedBytes() > since ? 1 : 0;
            }
        }
    }

    @Override
    public String reason(String modelId) {
        return controller.reasons().getOrDefault(modelId, "");
    }

    @Override
    public boolean isDraining(String modelId) {
        return controller.draining().contains(modelId);
    }

    @Override
    public boolean isFrozen() {
        return false;
    }
}
