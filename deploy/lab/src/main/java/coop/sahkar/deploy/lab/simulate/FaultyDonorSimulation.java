package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.audit.AuditCounts;
import coop.sahkar.coordinator.audit.LayerAuditor;
import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.placement.PlacementController;
import coop.sahkar.coordinator.placement.PlacementSnapshot;
import coop.sahkar.coordinator.replay.ReplaySchedule;
import coop.sahkar.coordinator.replay.ReplayVerdict;
import coop.sahkar.coordinator.replay.SuspectRouter;
import coop.sahkar.coordinator.routing.PoolRouteSelector;
import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RecentLosses;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.routing.RouteSelector;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.deploy.lab.simulate.CheckedDonor.Kind;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Simulates five members and many guests who serve a 70B model under load. A tenth of the guests
 * are faulty or dishonest. Colluding accounts may join them, together with callers who try to get
 * honest donors convicted. It runs the production code for the replicated state, placement,
 * routing, checks and replays; the leader changes halfway. Workers and their results are models.
 */
public final class FaultyDonorSimulation {
    private static final long STEP_MILLIS = 5_000;
    private static final long HOUR = 3_600_000;
    private static final long GB = 1_000_000_000;
    private static final int MEMBERS = 5;
    private static final int DONORS_PER_FAULT = 10;

    private static final long REQUEST_MILLIS = 60_000;

    /** A third as many requests run at once as there are donors, without the colluders. */
    private static final double REQUESTS_PER_DONOR_STEP = STEP_MILLIS / 3.0 / REQUEST_MILLIS;

    private static final int PROMPT_TOKENS = 1_000;
    private static final int OUTPUT_TOKENS = 300;
    private static final double MAX_WRONG_SHARE = 0.01;
    private static final double MAX_CHECK_SHARE = 0.03;

    /** A late cheat meets the sample within 149 responses 19 times in 20; 3 more convict it. */
    private static final int WRONG_RESPONSES_PER_CHEAT = 152;

    private static final int CALLERS = 200;

    /** With colluders, this share of the requests comes from their accomplices. */
    private static final double HOSTILE_SHARE = 0.2;

    private final SeededRandom random;
    private final Consumer<String> trace;
    private final SortedMap<String, CheckedDonor> donors = new TreeMap<>();
    private final Set<String> quarantined = new TreeSet<>();
    private final PlacementController controller = Invariants.strictController(new TreeMap<>());
    private final ModelManifest manifest =
            SimulatedModels.of(0, 80, 500_000_000, 600_000_000, 1, 4097);
    private PoolState state = PoolState.EMPTY;
    private long now;
    private final Liveness liveness = new Liveness(() -> state, new LeaseTable(0), () -> now);
    private final RouteSelector routes;
    private final ReplaySchedule.Size size =
            new ReplaySchedule.Size(manifest.id(), PROMPT_TOKENS, 0, OUTPUT_TOKENS);
    private final SimulatedReplays replays;
    private final Set<String> suspended = new TreeSet<>();
    private boolean hostileCallers;
    private boolean replaying;
    private long sharedSessions;
    private long commands;
    private int answered;
    private int wrong;
    private int unanswered;
    private int membersAnswered;
    private int membersFailed;

    /**
     * The outcome of a run.
     *
     * @param unanswered the requests without a route, after the first answer
     * @param membersFailed the members' requests that had no route after the first answer, or met a
     *     guest
     * @param cheats the guests who pass every probe, and start to alter responses
     * @param checkShare the compute of self-tests and checks, relative to that of requests
     * @param replayShare the same for replays
     * @param membersLoad the other requests on the busiest worker of a member's route, on average
     */
    public record Report(
            String scenario,
            int answered,
            int wrong,
            int unanswered,
            int membersAnswered,
            int membersFailed,
            boolean colluders,
            long cheats,
            long faultyQuarantined,
            long honestQuarantined,
            long faultySuspended,
            long honestSuspended,
            double checkShare,
            double replayShare,
            double membersLoad,
            long checkBytesPerDonor) {

        /** A majority of colluders may spoil responses that allow any worker. */
        public boolean meetsTargets() {
            return honestQuarantined == 0
                    && honestSuspended == 0
                    && membersAnswered > 0
                    && membersFailed == 0
                    && (colluders
                            || (wrong
                                            < MAX_WRONG_SHARE * answered
                                                    + WRONG_RESPONSES_PER_CHEAT * cheats
                                    && checkShare < MAX_CHECK_SHARE));
        }

        public String text() {
            return String.format(
                    Locale.ROOT,
                    "%s: %d answers, %.2f %% wrong, %d unanswered; members' requests: %d answered, %d failed, %.2f others at their workers; quarantined: %d faulty, %d honest; suspended: %d faulty, %d honest; checks: %.1f %% of compute, %s downloaded per donor; replays: %.1f %% of compute%s",
                    scenario,
                    answered,
                    100.0 * wrong / Math.max(1, answered),
                    unanswered,
                    membersAnswered,
                    membersFailed,
                    membersLoad,
                    faultyQuarantined,
                    honestQuarantined,
                    faultySuspended,
                    honestSuspended,
                    100 * checkShare,
                    ByteSizes.format(checkBytesPerDonor),
                    100 * replayShare,
                    meetsTargets() ? "" : "; a target is missed");
        }
    }

    private FaultyDonorSimulation(long seed, Consumer<String> trace) {
        this.random = new SeededRandom(seed);
        this.trace = trace;
        replays = new SimulatedReplays(new SeededRandom(~seed), size);
        routes =
                new PoolRouteSelector(
                        () -> state,
                        liveness,
                        new LatencyTable(),
                        new RecentLosses(),
                        _ -> "",
                        ticket -> new SealedTicket(ticket, new byte[0], new byte[0], ""),
                        () -> new SessionId(seed, random.nextLong()),
                        PoolClock.of(() -> now));
    }

    /**
     * Runs one seed. Seeds 1 to 6 take one kind of bad donor each, and seed 7 all kinds in turn;
     * then that repeats.
     *
     * @param donors the guests, without the colluders
     * @param colluders further guests, of whom a third are false witnesses, a third also serve
     *     wrongly, and a third cheat
     * @param replays false shows what replays change
     * @param trace receives a line for each quarantine, return, finding of a replay and suspension
     */
    public static Report run(
            long seed,
            int donors,
            int colluders,
            double hours,
            boolean replays,
            Consumer<String> trace) {
        List<Kind> all =
                Stream.of(Kind.values())
                        .filter(kind -> kind != Kind.HONEST && kind != Kind.COLLUDER)
                        .toList();
        int number = Math.floorMod(seed - 1, all.size() + 1);
        List<Kind> kinds = number < all.size() ? List.of(all.get(number)) : all;
        FaultyDonorSimulation simulation = new FaultyDonorSimulation(seed, trace);
        simulation.replaying = replays;
        simulation.hostileCallers = colluders > 0;
        long endMillis = (long) (hours * HOUR);
        simulation.populate(donors, colluders, kinds, endMillis);
        simulation.run(donors, endMillis);
        return simulation.report(
                colluders > 0,
                "seed %d, %d donors%s, %s"
                        .formatted(
                                seed,
                                donors,
                                colluders > 0 ? " and " + colluders + " colluders" : "",
                                kinds.size() > 1
                                        ? "all kinds"
                                        : kinds.getFirst()
                                                .name()
                                                .toLowerCase(Locale.ROOT)
                                                .replace('_', ' ')));
    }

    private void populate(int count, int colluders, List<Kind> kinds, long endMillis) {
        apply(
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord("c1", "c1:1", FeatureLevel.SUPPORTED, "k1")));
        apply(new Command.RaiseLevel(FeatureLevel.SUPPORTED));
        apply(new Command.SetPolicy(Policy.DEFAULT));
        apply(new Command.SetAccess(state.accounts().access().readyForGuests()));
        apply(new Command.PublishModel(manifest, List.of("https://hub.example/model"), 0, now));
        ModelRecord model = Objects.requireNonNull(state.models().get(manifest.id()));
        List<Kind> drawn =
                new ArrayList<>(
                        IntStream.range(0, count)
                                .mapToObj(i ->
                                        i < count / DONORS_PER_FAULT
                                                ? kinds.get(i % kinds.size())
                                                : Kind.HONEST)
                                .toList());
        List<Kind> colluding = List.of(Kind.COLLUDER, Kind.FALSE_WITNESS, Kind.CHEAT);
        IntStream.range(0, colluders).forEach(i -> drawn.add(colluding.get(i % colluding.size())));
        Collections.shuffle(drawn, random.generator());
        drawn.addAll(0, Collections.nCopies(MEMBERS, Kind.HONEST));
        for (Kind kind : drawn) {
            boolean guest = donors.size() >= MEMBERS;
            String id = "%s-%03d".formatted(guest ? "donor" : "member", donors.size());
            long speed =
                    random.pick(List.of(300, 450, 700))
                            * GB
                            * (kind == Kind.OVERSTATES || kind == Kind.COLLUDER ? 10 : 1);
            VirtualOwners.account(id, guest).forEach(this::apply);
            apply(VirtualOwners.enrolment(id, id));
            apply(
                    new Command.RegisterWorker(
                            new WorkerRecord(
                                    id,
                                    id + ":1",
                                    "",
                                    "llama.cpp v0.9",
                                    2 * GB,
                                    40 * GB,
                                    4,
                                    now,
                                    "",
                                    "")));
            long faultAt =
                    kind == Kind.BREAKS || kind == Kind.OVERSTATES
                            ? random.between(0, endMillis)
                            : kind == Kind.CHEAT ? random.between(0, endMillis / 2) : 0;
            donors.put(
                    id,
                    new CheckedDonor(
                            id,
                            kind,
                            faultAt,
                            model,
                            liveness,
                            new GpuMemory(random.pick(List.of(10, 14, 20)) * GB, speed)));
        }
    }

    private void apply(Command command) {
        Outcome outcome =
                Transition.apply(state, new LoggedCommand(new CommandId(0, ++commands), command));
        if (outcome.refusal() != null) {
            throw new IllegalStateException(command + " was refused: " + outcome.refusal());
        }
        state = outcome.state();
        if (command instanceof Command.ExcludeWorker(var exclusion)) {
            quarantined.add(exclusion.workerId());
            trace.accept(
                    "%d min: %s is %s"
                            .formatted(now / 60_000, exclusion.workerId(), exclusion.reason()));
        } else if (command instanceof Command.ReadmitWorker(var workerId)) {
            trace.accept("%d min: %s returns".formatted(now / 60_000, workerId));
        } else if (command instanceof Command.ReportResponse(var finding)) {
            trace.accept(
                    "%d min: after %d wrong responses, a replay has %s: %s"
                            .formatted(
                                    now / 60_000,
                                    wrong,
                                    finding.category()
                                            .name()
                                            .toLowerCase(Locale.ROOT)
                                            .replace('_', ' '),
                                    String.join(", ", finding.donors())));
            WorkerStandings standings = liveness.standings(state);
            donors.keySet().stream()
                    .filter(id -> standings.suspension(id).isPresent() && suspended.add(id))
                    .forEach(id ->
                            trace.accept("%d min: %s is suspended".formatted(now / 60_000, id)));
        }
    }

    private void run(int guests, long endMillis) {
        for (long termEnd : List.of(endMillis / 2, endMillis)) {
            LayerAuditor auditor =
                    new LayerAuditor(liveness, new AuditCounts(), random.generator().split());
            while (now < termEnd) {
                now += STEP_MILLIS;
                donors.values().forEach(donor -> donor.advance(state));
                auditor.tick(state, now).forEach(this::apply);
                SortedMap<String, WorkerPresence> presence = liveness.snapshot();
                PlacementSnapshot snapshot =
                        new PlacementSnapshot(
                                state,
                                presence,
                                new TreeSet<>(),
                                true,
                                now,
                                (_, _) -> RealSize.ONE_WAY_MILLIS * 1_000L,
                                now,
                                new TreeSet<>(),
                                liveness::resumesAtMillis);
                controller
                        .decide(snapshot, liveness.barred(state, presence.values()))
                        .forEach(this::apply);
                repeat(MEMBERS, this::membersRequest);
                repeat(guests, this::request);
            }
        }
    }

    private void repeat(int callers, Runnable request) {
        for (double due = REQUESTS_PER_DONOR_STEP * callers - random.nextDouble(); due > 0; due--) {
            request.run();
        }
    }

    private void membersRequest() {
        List<CheckedDonor> route = serve(select(query(List.of())));
        if (!route.isEmpty() && route.stream().allMatch(donor -> donor.id.startsWith("member"))) {
            membersAnswered++;
            sharedSessions +=
                    route.stream().mapToInt(CheckedDonor::sessions).max().orElseThrow() - 1;
            replays.schedule.onServed(size);
        } else if (!route.isEmpty() || membersAnswered > 0) {
            membersFailed++;
        }
    }

    /**
     * A hostile caller reports every response. It also continues a chat whose cached rows a
     * colluder has spoiled, at one honest guest and the members.
     */
    private void request() {
        boolean hostile = hostileCallers && random.happens(HOSTILE_SHARE);
        String caller = "caller-" + random.below(CALLERS);
        RouteQuery query = query(List.of(WorkerStandings.ANYONE));
        if (hostile && random.happens(0.5)) {
            String victim =
                    random.pick(
                                    donors.values().stream()
                                            .filter(donor -> donor.kind == Kind.HONEST)
                                            .toList())
                            .id;
            query =
                    query(List.of(WorkerStandings.MEMBERS, victim))
                            .withSharedPrefix(List.of(PreferredStage.required(victim)));
        }
        Optional<Ticket> ticket = select(query);
        List<CheckedDonor> route = serve(ticket);
        if (route.isEmpty()) {
            unanswered += answered > 0 ? 1 : 0;
            return;
        }
        boolean altered = route.stream().anyMatch(CheckedDonor::servesWrongly);
        answered++;
        wrong += altered ? 1 : 0;
        WorkerStandings standings = liveness.standings(state);
        List<String> guests =
                route.stream()
                        .map(donor -> donor.id)
                        .filter(standings::isStranger)
                        .map(standings::donor)
                        .distinct()
                        .toList();
        boolean spoiled = SuspectRouter.mayUseCache(ticket.orElseThrow());
        if (replaying) {
            replays.onEnded(
                            new ReplayVerdict.Guests(guests, List.of(), spoiled),
                            altered || spoiled,
                            caller,
                            hostile,
                            now)
                    .ifPresent(this::apply);
        }
    }

    private RouteQuery query(List<String> servedBy) {
        return RouteQuery.newSession(manifest.id(), PROMPT_TOKENS + OUTPUT_TOKENS)
                .withServedBy(servedBy);
    }

    private Optional<Ticket> select(RouteQuery query) {
        if (!(routes.select(query) instanceof RouteResult.Found(var selected))) {
            return Optional.empty();
        }
        Optional<SuspectRouter.Isolated> apart =
                new SuspectRouter(replays.schedule, routes, state, liveness.standings(state))
                        .isolate(query, selected, size);
        apart.ifPresent(isolated -> isolated.reserved().refund());
        return Optional.of(
                apart.map(SuspectRouter.Isolated::route).orElse(selected).ticket().ticket());
    }

    /** Serves a request, and returns its workers; none if it has no route. */
    private List<CheckedDonor> serve(Optional<Ticket> route) {
        List<CheckedDonor> workers = new ArrayList<>();
        for (RouteStage stage : route.map(Ticket::stages).orElse(List.of())) {
            CheckedDonor donor = Objects.requireNonNull(donors.get(stage.workerId()));
            donor.serve(stage.span(), PROMPT_TOKENS + OUTPUT_TOKENS, now + REQUEST_MILLIS);
            workers.add(donor);
        }
        route.ifPresent(routes::release); // the next reports count it
        return workers;
    }

    private long countHonest(Set<String> ids) {
        return ids.stream()
                .filter(id -> Objects.requireNonNull(donors.get(id)).kind == Kind.HONEST)
                .count();
    }

    private Report report(boolean colluders, String scenario) {
        double requestWork =
                (answered + membersAnswered)
                        * (CheckedDonor.BATCHED_ROW_COST * PROMPT_TOKENS + OUTPUT_TOKENS)
                        * manifest.blockCount();
        long honest = countHonest(quarantined);
        return new Report(
                scenario,
                answered,
                wrong,
                unanswered,
                membersAnswered,
                membersFailed,
                colluders,
                donors.values().stream().filter(donor -> donor.kind == Kind.CHEAT).count(),
                quarantined.size() - honest,
                honest,
                suspended.size() - countHonest(suspended),
                countHonest(suspended),
                donors.values().stream().mapToDouble(donor -> donor.checkWork).sum()
                        / Math.max(1, requestWork),
                CheckedDonor.BATCHED_ROW_COST
                        * replays.rows()
                        * manifest.blockCount()
                        / Math.max(1, requestWork),
                (double) sharedSessions / Math.max(1, membersAnswered),
                donors.values().stream().mapToLong(donor -> donor.checkBytes).sum()
                        / donors.size());
    }
}
