package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.control.ModelFacts;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.placement.Distances;
import coop.sahkar.coordinator.placement.PlacementController;
import coop.sahkar.coordinator.placement.PlacementSnapshot;
import coop.sahkar.coordinator.routing.ModelDemand;
import coop.sahkar.coordinator.routing.OnDemandRoutes;
import coop.sahkar.coordinator.routing.PlanOutcome;
import coop.sahkar.coordinator.routing.PoolRouteSelector;
import coop.sahkar.coordinator.routing.RecentLosses;
import coop.sahkar.coordinator.routing.RouteOutlook;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.routing.RouteSelector;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.CommandId;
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
import coop.sahkar.coordinator.state.command.Command.SetPolicy;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;

/**
 * Five donors on schedules, and six models of which two fit at once, in steps of one second. It
 * runs the production code for the replicated state, placement, routing and demand. Workers,
 * responses and the gateway's queue are models; a coordinator's copy is always a source.
 */
public final class WeekSimulation implements PlanOutcome {
    private static final long GB = 1_000_000_000;
    private static final long SECOND = 1_000;
    private static final long HOUR = 3_600 * SECOND;
    private static final long START_MILLIS = Instant.parse("2030-01-07T12:00:00Z").toEpochMilli();
    private static final int MODELS = 6;
    private static final double CHATS_PER_HOUR = 5;
    private static final double CLOSED_LIDS_PER_HOUR = 1 / 12.0;

    /** While nothing is under way, this many seconds pass at once. Less than a lease. */
    private static final int IDLE_STEP_SECONDS = 5;

    private final List<ScheduledDonor> donors =
            List.of(
                    new ScheduledDonor("server", 5 * GB, "always"),
                    new ScheduledDonor("desktop", 6 * GB, "Mon-Fri 18-9; Sat, Sun"),
                    new ScheduledDonor("office", 4 * GB, "Mon-Fri 8-20"),
                    new ScheduledDonor("laptop", 4 * GB, "7-23"),
                    new ScheduledDonor("gaming", 5 * GB, "5-21"));

    private final RandomGenerator random;
    private final LeaseTable leases = new LeaseTable(START_MILLIS);
    private final PlacementController controller = new PlacementController();
    private final List<Chat> chats = new ArrayList<>();
    private final List<Long> waitSeconds = new ArrayList<>();
    private final List<String> modelIds = new ArrayList<>();
    private final Map<String, Long> loadingSinceBytes = new TreeMap<>();
    private PoolState state = PoolState.EMPTY;
    private long now = START_MILLIS;
    private final Liveness liveness = new Liveness(() -> state, leases, () -> now);
    private final ModelDemand demand = new ModelDemand(() -> now);
    private final OnDemandRoutes routes;
    private long commands;
    private int failed;
    private int lackedMemory;
    private int interrupted;
    private int moved;
    private int loads;
    private int loadsWithDownload;

    /** One conversation, with at most one request at a time. */
    private static final class Chat {
        String modelId = "";
        int turnsLeft;
        long askedAtMillis;
        boolean asking;
        long secondsLeft;
        long waitedSeconds;

        List<RouteStage> route = List.of();
    }

    private WeekSimulation(long seed) {
        random = new SplittableRandom(seed);
        RouteSelector selector =
                new PoolRouteSelector(
                        () -> state,
                        liveness,
                        new LatencyTable(),
                        new RecentLosses(),
                        this::reason,
                        ticket -> new SealedTicket(ticket, new byte[0], new byte[0], ""),
                        () -> new SessionId(seed, ++commands),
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
        donors.forEach(donor ->
                apply(
                        new RegisterWorker(
                                new WorkerRecord(
                                        donor.id,
                                        donor.id + ":1",
                                        "",
                                        "llama.cpp v0.9",
                                        donor.memoryBytes,
                                        20 * GB,
                                        4,
                                        now,
                                        "",
                                        ""))));
    }

    /** Publishes the models one after another, and then simulates this many hours of use. */
    public static WeekReport run(long seed, double hours) {
        WeekSimulation week = new WeekSimulation(seed);
        IntStream.range(0, MODELS).forEach(week::publish);
        week.loads = 0;
        week.loadsWithDownload = 0;
        for (long end = week.now + (long) (hours * HOUR); week.now < end; ) {
            week.startChats(week.step());
        }
        return new WeekReport(
                seed,
                hours,
                week.failed,
                week.lackedMemory,
                week.interrupted,
                week.moved,
                week.loads,
                week.loadsWithDownload,
                week.downloadedBytes(),
                week.waitSeconds.stream().sorted().toList());
    }

    /** Each model has about 6.5 GB of weights. */
    private void publish(int number) {
        var manifest =
                SimulatedModels.of(
                        number, 32, 180_000_000 + number * 4_000_000L, 300_000_000, 1, 4097);
        modelIds.add(manifest.id());
        apply(new PublishModel(manifest, List.of("sahkar://coordinator:1"), 0, now, Naming.UNIQUE));
        for (long end = now + HOUR;
                now < end && !routes.availability(model(manifest.id())).readiness().ready(); ) {
            int _ = step();
        }
        apply(new CompletePublication(manifest.id(), now));
    }

    private ModelRecord model(String id) {
        return Objects.requireNonNull(state.models().get(id));
    }

    private long downloadedBytes() {
        return donors.stream().mapToLong(donor -> donor.downloadedBytes).sum();
    }

    private void apply(Command command) {
        state =
                Transition.apply(state, new LoggedCommand(new CommandId(0, ++commands), command))
                        .state();
    }

    /** Returns the seconds that have passed. */
    private int step() {
        boolean idle = chats.isEmpty() && donors.stream().noneMatch(ScheduledDonor::isWorking);
        int seconds = idle ? IDLE_STEP_SECONDS : 1;
        now += seconds * SECOND;
        donors.forEach(donor -> advance(donor, seconds));
        chats.removeIf(chat -> !advance(chat));
        demand.due(state).forEach(this::apply);
        controller
                .decide(
                        new PlacementSnapshot(
                                state,
                                liveness.snapshot(),
                                new TreeSet<>(),
                                true,
                                now,
                                Distances.NONE,
                                now,
                                new TreeSet<>()))
                .stream()
                .filter(command -> command instanceof AdoptPlacement)
                .forEach(this::apply);
        countLoads();
        return seconds;
    }

    private void advance(ScheduledDonor donor, int seconds) {
        ZonedDateTime time = Instant.ofEpochMilli(now).atZone(ZoneOffset.UTC);
        boolean closesLid =
                donor.id.equals("laptop")
                        && random.nextDouble() < CLOSED_LIDS_PER_HOUR * seconds / 3_600;
        donor.asleepUntilMillis = closesLid ? now + random.nextLong(HOUR) : donor.asleepUntilMillis;
        if (!donor.hours.isOpen(time) || now < donor.asleepUntilMillis) {
            if (donor.stream != 0 && !closesLid) {
                leases.onLeaving(donor.id, donor.stream);
            }
            leases.onStreamClosed(donor.id, donor.stream, now);
            donor.stop();
            return;
        }
        donor.stream = donor.stream == 0 ? leases.attached(donor.id, now) : donor.stream;
        boolean stopsSoon = !donor.hours.isOpen(time.plusSeconds(WorkerTraits.NOTICE_SECONDS));
        WorkerTraits traits = WorkerTraits.of(Capability.values()).withSchedule(stopsSoon, 0);
        leases.setTraits(donor.id, donor.stream, traits);
        donor.advance(state, shard -> sessions(donor, shard));
        report(donor);
    }

    private void report(ScheduledDonor donor) {
        donor.report(leases, state.placement().generation(), shard -> sessions(donor, shard), now);
    }

    private int sessions(ScheduledDonor donor, AssignedShard shard) {
        return (int)
                chats.stream()
                        .filter(chat -> chat.modelId.equals(shard.modelId()))
                        .flatMap(chat -> chat.route.stream())
                        .filter(stage ->
                                stage.workerId().equals(donor.id)
                                        && stage.span().equals(shard.span()))
                        .count();
    }

    /** Popular models are asked for more often, and people sleep from 1 to 6. */
    private void startChats(int seconds) {
        long hour = now / HOUR % 24;
        if (random.nextDouble()
                < (hour >= 1 && hour < 6 ? 0.1 : 1) * CHATS_PER_HOUR * seconds / 3_600) {
            Chat chat = new Chat();
            chat.modelId = modelIds.get((int) Math.pow(MODELS + 1, random.nextDouble()) - 1);
            chat.turnsLeft = random.nextInt(1, 9);
            chat.askedAtMillis = now;
            chats.add(chat);
        }
    }

    /** Lets one second pass; returns false once the chat is over. */
    private boolean advance(Chat chat) {
        if (!chat.asking && now >= chat.askedAtMillis) {
            chat.asking = true;
            chat.secondsLeft = random.nextLong(5, random.nextInt(20) == 0 ? 300 : 45);
            chat.waitedSeconds = 0;
            demand.onStart(chat.modelId, ModelUsage.NO_KEEP_ALIVE);
        }
        if (!chat.asking) {
            return true;
        }
        checkRoute(chat);
        if (chat.route.isEmpty() && !awaitRoute(chat)) {
            demand.onEnd(chat.modelId);
            long lent =
                    donors.stream()
                            .filter(donor -> donor.stream != 0)
                            .mapToLong(donor -> donor.memoryBytes)
                            .sum();
            boolean fits = lent >= ModelFacts.sizeOf(model(chat.modelId)).neededBytes();
            failed += fits ? 1 : 0;
            lackedMemory += fits ? 0 : 1;
            return false;
        }
        if (chat.route.isEmpty() || --chat.secondsLeft > 0) {
            return true;
        }
        demand.onEnd(chat.modelId);
        waitSeconds.add(chat.waitedSeconds);
        chat.route = List.of();
        chat.asking = false;
        chat.askedAtMillis = now + random.nextLong(5, 90) * SECOND;
        return --chat.turnsLeft > 0;
    }

    private void checkRoute(Chat chat) {
        for (RouteStage stage : chat.route) {
            ScheduledDonor donor =
                    donors.stream()
                            .filter(one -> one.id.equals(stage.workerId()))
                            .findFirst()
                            .orElseThrow();
            if (!donor.holds(chat.modelId, stage.span())) {
                boolean placed =
                        state.placement().assignments().values().stream()
                                .flatMap(List::stream)
                                .anyMatch(shard -> shard.modelId().equals(chat.modelId));
                interrupted += donor.stream != 0 && !placed ? 1 : 0;
                moved += donor.stream != 0 && placed ? 1 : 0;
                chat.route = List.of();
                return;
            }
        }
    }

    /** Returns false if the gateway would give up. */
    private boolean awaitRoute(Chat chat) {
        return switch (routes.select(RouteQuery.newSession(chat.modelId, 1_000))) {
            case RouteResult.Found(var found) -> {
                chat.route = found.ticket().ticket().stages();
                routes.release(found.ticket().ticket());
                // The gateway counts a session from its route on, and not from the next report.
                donors.stream().filter(donor -> donor.stream != 0).forEach(this::report);
                yield true;
            }
            case RouteResult.NoRoute(var problem, var outlook) -> {
                boolean loading = outlook == RouteOutlook.LOADING;
                if (loading) {
                    demand.onWaiting(chat.modelId);
                }
                long limit =
                        loading
                                ? GatewayLimits.MAX_LOAD_WAIT_MILLIS
                                : problem.kind() == Problem.Kind.OVERLOADED
                                        ? state.policy().maxWaitMillis()
                                        : 0;
                yield ++chat.waitedSeconds * SECOND <= limit;
            }
        };
    }

    /** A load lasts from a model's first shard in the placement until it is served. */
    private void countLoads() {
        Set<String> placed = new TreeSet<>();
        state.placement()
                .assignments()
                .values()
                .forEach(shards -> shards.forEach(shard -> placed.add(shard.modelId())));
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
