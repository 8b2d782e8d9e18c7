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
import coop.sahkar.coordinator.routing.PoolRouteSelector;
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
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.deploy.lab.simulate.CheckedDonor.Kind;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.Role;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Simulates strangers who serve a 70B model under load, a tenth of them faulty or dishonest. It
 * runs the production code for the replicated state, placement, routing and checks; the leader
 * changes halfway. Workers and their results are models.
 */
public final class FaultyDonorSimulation {
    private static final long STEP_MILLIS = 5_000;
    private static final long HOUR = 3_600_000;
    private static final long GB = 1_000_000_000;
    private static final int DONORS_PER_FAULT = 10;

    private static final long REQUEST_MILLIS = 60_000;

    /** A third as many requests run at once as there are donors. */
    private static final double REQUESTS_PER_DONOR_STEP = STEP_MILLIS / 3.0 / REQUEST_MILLIS;

    private static final int PROMPT_TOKENS = 1_000;
    private static final int OUTPUT_TOKENS = 300;
    private static final double MAX_WRONG_SHARE = 0.01;
    private static final double MAX_CHECK_SHARE = 0.03;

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
    private long commands;
    private int answered;
    private int wrong;
    private int unanswered;

    /**
     * The outcome of a run.
     *
     * @param unanswered the requests without a route, after the first answer
     * @param checkShare the compute of self-tests and checks, relative to that of requests
     */
    public record Report(
            String scenario,
            int answered,
            int wrong,
            int unanswered,
            long faultyQuarantined,
            long honestQuarantined,
            double checkShare,
            long checkBytesPerDonor) {
        public boolean meetsTargets() {
            return wrong < MAX_WRONG_SHARE * answered
                    && honestQuarantined == 0
                    && checkShare < MAX_CHECK_SHARE;
        }

        public String text() {
            return String.format(
                    Locale.ROOT,
                    "%s: %d answers, %.2f %% wrong, %d unanswered; quarantined: %d faulty, %d honest; checks: %.1f %% of compute, %s downloaded per donor%s",
                    scenario,
                    answered,
                    100.0 * wrong / Math.max(1, answered),
                    unanswered,
                    faultyQuarantined,
                    honestQuarantined,
                    100 * checkShare,
                    ByteSizes.format(checkBytesPerDonor),
                    meetsTargets() ? "" : "; a target is missed");
        }
    }

    private FaultyDonorSimulation(long seed, Consumer<String> trace) {
        this.random = new SeededRandom(seed);
        this.trace = trace;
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
     * Runs one seed. Seeds 1 to 5 take one kind of bad donor each, and seed 6 all kinds in turn;
     * then that repeats.
     *
     * @param trace receives a line for each quarantine and return
     */
    public static Report run(long seed, int donors, double hours, Consumer<String> trace) {
        List<Kind> all = Stream.of(Kind.values()).filter(kind -> kind != Kind.HONEST).toList();
        int number = Math.floorMod(seed - 1, all.size() + 1);
        List<Kind> kinds = number < all.size() ? List.of(all.get(number)) : all;
        FaultyDonorSimulation simulation = new FaultyDonorSimulation(seed, trace);
        long endMillis = (long) (hours * HOUR);
        simulation.populate(donors, kinds, endMillis);
        simulation.run(endMillis);
        return simulation.report(
                "seed %d, %d donors, %s"
                        .formatted(
                                seed,
                                donors,
                                kinds.size() > 1
                                        ? "all kinds"
                                        : kinds.getFirst()
                                                .name()
                                                .toLowerCase(Locale.ROOT)
                                                .replace('_', ' ')));
    }

    private void populate(int count, List<Kind> kinds, long endMillis) {
        apply(
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord("c1", "c1:1", FeatureLevel.SUPPORTED, "k1")));
        apply(new Command.RaiseLevel(FeatureLevel.SUPPORTED));
        apply(new Command.SetPolicy(Policy.DEFAULT));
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
        Collections.shuffle(drawn, random.generator());
        for (Kind kind : drawn) {
            String id = "donor-%03d".formatted(donors.size());
            long speed =
                    random.pick(List.of(300, 450, 700)) * GB * (kind == Kind.OVERSTATES ? 10 : 1);
            apply(
                    new Command.PutAccount(
                            new Account("id-" + id, id, Role.GUEST, AccessPolicy.MEMBER, 0)));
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
                            : 0;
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
        }
    }

    private void run(long endMillis) {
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
                for (double due = REQUESTS_PER_DONOR_STEP * donors.size() - random.nextDouble();
                        due > 0;
                        due--) {
                    request();
                }
            }
        }
    }

    private void request() {
        if (!(routes.select(RouteQuery.newSession(manifest.id(), PROMPT_TOKENS + OUTPUT_TOKENS))
                instanceof RouteResult.Found(var route))) {
            unanswered += answered > 0 ? 1 : 0;
            return;
        }
        boolean spoiled = false;
        for (RouteStage stage : route.ticket().ticket().stages()) {
            CheckedDonor donor = Objects.requireNonNull(donors.get(stage.workerId()));
            donor.serve(stage.span(), PROMPT_TOKENS + OUTPUT_TOKENS, now + REQUEST_MILLIS);
            spoiled |= donor.servesWrongly();
        }
        routes.release(route.ticket().ticket()); // the next reports count it
        answered++;
        wrong += spoiled ? 1 : 0;
    }

    private Report report(String scenario) {
        double requestWork =
                answered
                        * (CheckedDonor.BATCHED_ROW_COST * PROMPT_TOKENS + OUTPUT_TOKENS)
                        * manifest.blockCount();
        long honest =
                quarantined.stream()
                        .filter(id -> Objects.requireNonNull(donors.get(id)).kind == Kind.HONEST)
                        .count();
        return new Report(
                scenario,
                answered,
                wrong,
                unanswered,
                quarantined.size() - honest,
                honest,
                donors.values().stream().mapToDouble(donor -> donor.checkWork).sum()
                        / Math.max(1, requestWork),
                donors.values().stream().mapToLong(donor -> donor.checkBytes).sum()
                        / donors.size());
    }
}
