package coop.sahkar.deploy.lab.simulate;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.placement.Distances;
import coop.sahkar.coordinator.placement.Move;
import coop.sahkar.coordinator.placement.PlacementSnapshot;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.governance.Policy;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.SeededTest;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Token;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

@Execution(ExecutionMode.CONCURRENT)
@StricterInCampaign
class SimulationTest {
    /** Longer ranges are for the campaign, and for {@code sahkar simulate}. */
    private static final boolean CAMPAIGN = Boolean.getBoolean("sahkar.campaign");

    private static final int SEEDS = CAMPAIGN ? 200 : 3;
    private static final int CROWDED_SEEDS = CAMPAIGN ? 30 : 2;

    private static final long SEED = 98;

    /** In at least one of this many seeds, the only holder of a shard leaves. */
    private static final int DRAIN_SEEDS = 32;

    /** A seed in which no worker stays away so long that too many placements wait for it. */
    private static final long STEADY_SEED = 105;

    /** In at least one of this many pools of two workers, some layers are left only on a disk. */
    private static final int MAX_NO_PUBLISHER_SEEDS = 60;

    /** A seed in which no single worker holds a whole model. */
    private static final long SEVERAL_STAGES_SEED = 99;

    /** A seed in which a coordinator answers a handover with a route that has another head. */
    private static final long NEW_HEAD_SEED = 15;

    private static LongStream seeds() {
        return LongStream.concat(LongStream.rangeClosed(1, SEEDS), LongStream.of(NEW_HEAD_SEED))
                .distinct();
    }

    @Test
    @SystemStage
    void invariantsHoldWhenAHandoverChangesTheHead() {
        assertInvariantsHold(Scenario.small(NEW_HEAD_SEED));
    }

    @Test
    @SystemStage
    void aNewDonorsMemoryIsKeptForTheModelThatAwaitsAWorker() {
        assertInvariantsHold(Scenario.small(70_074));
    }

    @SeededTest(fixed = 3, campaign = 200)
    @SystemStage
    void invariantsHoldInSmallScenarios(int seed) {
        assertInvariantsHold(Scenario.small(seed));
    }

    /** In this seed, a worker's loss leaves only a cache that is shorter than a running prompt. */
    @Test
    @SystemStage
    void aPausedResponseWaitsForACacheThatHoldsIt() {
        assertInvariantsHold(Scenario.small(997_444_756));
    }

    @SeededTest(fixed = 8, campaign = 400)
    @SystemStage
    void generationsLoseNoTokenUnderRepeatedFaults(int seed) {
        assertInvariantsHold(Scenario.rough(seed));
    }

    @SeededTest(fixed = 12, campaign = 200)
    void aModelStoredOnWorkersIsServedWithoutItsPublisher(int seed) {
        assertInvariantsHold(Scenario.withoutPublishers(seed));
    }

    /** Four workers whose KV caches are too small for the responses that run at once. */
    private static Scenario crowded(long seed, double faultsPerMinute) {
        Scenario usual = Scenario.sized(seed, 4, 1, 0);
        return new Scenario(
                seed,
                usual.workers(),
                usual.models(),
                1,
                60_000,
                usual.healMillis(),
                0,
                faultsPerMinute,
                30,
                0.8,
                usual.logBytes(),
                0,
                usual.planIntervalMillis(),
                false,
                Policy.DEFAULT.withKvPositions(512),
                false,
                null);
    }

    @Test
    @SystemStage
    void responsesThatOutgrowTheKvCachesAllFinish() {
        List<SimulationReport> runs =
                LongStream.rangeClosed(1, CROWDED_SEEDS)
                        .mapToObj(seed -> Simulation.run(crowded(seed, 0), _ -> {}))
                        .toList();

        assertThat(runs).allSatisfy(run -> assertThat(run.failed()).as(run.text()).isEmpty());
        assertThat(runs).anyMatch(run -> run.preemptions() > 0);
    }

    @Test
    @SystemStage
    void preemptedResponsesLoseNoTokenUnderFaults() {
        List<SimulationReport> runs =
                LongStream.rangeClosed(1, CROWDED_SEEDS)
                        .mapToObj(seed -> Simulation.run(crowded(seed, 20), _ -> {}))
                        .toList();

        assertThat(runs).anyMatch(run -> run.preemptions() > 0 && run.repaired() > 0);
    }

    @Test
    @SystemStage
    void restrictedRequestsReachOnlyTheirAccountsWorkers() {
        List<SimulationReport.Restricted> runs =
                seeds().mapToObj(seed ->
                                Simulation.run(Scenario.rough(seed).withServedBy(), _ -> {})
                                        .restricted())
                        .toList();

        assertThat(runs).anyMatch(run -> run.repaired() > 0 && run.frames() > 0);
        assertThat(runs).anyMatch(run -> run.membersOnly() > 0 && run.atGuests() > 0);
    }

    @Test
    void restrictedRequestAtAWorkerWithAFalseOwnerIsCaught() {
        Supplier<PlacementStrategy> falseOwners =
                () ->
                        new FaultyPlanner(
                                PlacementStrategy.production(), UnaryOperator.identity()) {
                            @Override
                            public List<Command> decide(PlacementSnapshot snapshot) {
                                List<Command> commands = new ArrayList<>(super.decide(snapshot));
                                snapshot.state().workers().keySet().stream()
                                        .filter(id ->
                                                !snapshot.state()
                                                        .members()
                                                        .nodes()
                                                        .containsKey("worker/" + id))
                                        .forEach(id ->
                                                commands.add(VirtualOwners.enrolment(id, "asha")));
                                return commands;
                            }
                        };

        assertThatThrownBy(() ->
                        seeds().forEach(seed ->
                                Simulation.run(
                                        Scenario.rough(seed).withServedBy(),
                                        _ -> {},
                                        falseOwners,
                                        MessageInterceptor.PASS_THROUGH)))
                .isInstanceOf(SimulationFailure.class)
                .hasMessageContaining("is restricted to");
    }

    /** The simulation throws {@link SimulationFailure} when an invariant is violated. */
    private static void assertInvariantsHold(Scenario scenario) {
        assertThat(Simulation.run(scenario, _ -> {}).events()).isGreaterThan(1000);
    }

    @Test
    @SystemStage
    void invariantsHoldWithManyWorkers() {
        SimulationReport report = Simulation.run(Scenario.sized(1, 150, 5, 0.1), _ -> {});
        assertThat(report.finished()).isGreaterThan(100);
        assertThat(report.repaired()).isPositive();
        assertThat(report.text()).contains("generations", "gaps", "trace");
    }

    @Test
    @SystemStage
    void theSameSeedGivesTheSameRunInAnyJvm(@TempDir Path scratch)
            throws IOException, InterruptedException {
        String here = Long.toHexString(hashOfOneRun());
        assertThat(inAnotherJvm(scratch.resolve("hash"))).isEqualTo(here);
        assertThat(Long.toHexString(hashOfOneRun(SEED + 1))).isNotEqualTo(here);
    }

    @Test
    void aPlannerThatRemovesTheLastReplicaIsCaught() {
        assertThatThrownBy(() -> runWithFaultyPlanner(SimulationTest::withoutHeadShards))
                .isInstanceOf(SimulationFailure.class)
                .hasMessageContaining("before its replacement is made")
                .hasMessageContaining("seed " + SEED)
                .hasMessageContaining("what led to it");
    }

    @Test
    @CampaignOnly
    void aPlannerThatUnassignsLeavingWorkersImmediatelyIsCaught() {
        Supplier<PlacementStrategy> hasty =
                () ->
                        new FaultyPlanner(
                                PlacementStrategy.production(), UnaryOperator.identity()) {
                            @Override
                            public List<Command> decide(PlacementSnapshot snapshot) {
                                return super.decide(snapshot).stream()
                                        .map(command -> withoutLeavingWorkers(command, snapshot))
                                        .toList();
                            }
                        };
        assertThat(
                        LongStream.range(SEED, SEED + DRAIN_SEEDS)
                                .mapToObj(seed -> failureMessage(seed, hasty))
                                .anyMatch(message ->
                                        message.contains("lets a leaver go before others serve")))
                .isTrue();
    }

    @Test
    void workersOfTheCurrentReleaseDownloadPrefetches() {
        Supplier<PlacementStrategy> eager =
                () ->
                        new FaultyPlanner(
                                PlacementStrategy.production(), UnaryOperator.identity()) {
                            private final SortedMap<String, List<HeldShard>> wanted =
                                    new TreeMap<>();

                            @Override
                            public List<Command> decide(PlacementSnapshot snapshot) {
                                snapshot.state()
                                        .models()
                                        .values()
                                        .forEach(model ->
                                                wanted.put(
                                                        "w00000",
                                                        List.of(
                                                                new HeldShard(
                                                                        model.id(),
                                                                        model.manifest()
                                                                                .preferredCuts(0)
                                                                                .span(0, 1)))));
                                return super.decide(snapshot);
                            }

                            @Override
                            public SortedMap<String, List<HeldShard>> prefetches() {
                                return wanted;
                            }
                        };
        List<String> trace = new ArrayList<>();
        var _ =
                Simulation.run(
                        Scenario.sized(SEED, 4, 1, 0.01),
                        trace::add,
                        eager,
                        MessageInterceptor.PASS_THROUGH);
        assertThat(trace)
                .filteredOn(line -> line.contains("has prefetched"))
                .singleElement()
                .asString()
                .contains("w00000");
    }

    /** Returns the failure message of a run; empty if it passes. */
    private static String failureMessage(long seed, Supplier<PlacementStrategy> planning) {
        try {
            Simulation.run(
                    Scenario.small(seed), _ -> {}, planning, MessageInterceptor.PASS_THROUGH);
            return "";
        } catch (SimulationFailure failure) {
            return String.valueOf(failure.getMessage());
        }
    }

    private static Command withoutLeavingWorkers(Command command, PlacementSnapshot snapshot) {
        if (!(command instanceof AdoptPlacement(Placement p))) {
            return command;
        }
        SortedMap<String, List<AssignedShard>> staying = new TreeMap<>(p.assignments());
        staying.keySet()
                .removeIf(worker -> {
                    WorkerPresence presence = snapshot.presence().get(worker);
                    return presence != null && presence.state() == State.LEAVING;
                });
        return new AdoptPlacement(new Placement(p.generation(), p.parent(), staying));
    }

    @Test
    void aPlannerThatOvercommitsMemoryIsCaught() {
        assertThatThrownBy(() -> runWithFaultyPlanner(SimulationTest::withAllShardsOnEveryWorker))
                .isInstanceOf(SimulationFailure.class)
                .hasMessageContaining("more than it lends");
    }

    @Test
    void aPlannerThatDoesNothingIsCaught() {
        Supplier<PlacementStrategy> idle =
                () ->
                        new FaultyPlanner(
                                PlacementStrategy.production(), UnaryOperator.identity()) {
                            @Override
                            public List<Command> decide(PlacementSnapshot snapshot) {
                                return List.of();
                            }
                        };
        assertThatThrownBy(() ->
                        Simulation.run(
                                Scenario.small(SEED),
                                _ -> {},
                                idle,
                                MessageInterceptor.PASS_THROUGH))
                .isInstanceOf(SimulationFailure.class)
                .hasMessageContaining("has a gap, there is memory for it");
    }

    @Test
    @CampaignOnly
    void aPlannerThatIgnoresStoredShardsIsCaught() {
        Supplier<PlacementStrategy> blind =
                () ->
                        new FaultyPlanner(
                                PlacementStrategy.production(), UnaryOperator.identity()) {
                            @Override
                            public List<Command> decide(PlacementSnapshot snapshot) {
                                return super.decide(withoutDisks(snapshot));
                            }
                        };
        // In a larger pool, some worker nearly always still serves the layers that another lost.
        assertThat(
                        LongStream.iterate(1, seed -> seed + 1)
                                .filter(seed -> Scenario.withoutPublishers(seed).workers() == 2)
                                .limit(MAX_NO_PUBLISHER_SEEDS)
                                .anyMatch(seed -> caught(seed, blind)))
                .isTrue();
    }

    private static boolean caught(long seed, Supplier<PlacementStrategy> planner) {
        try {
            Simulation.run(
                    Scenario.withoutPublishers(seed),
                    _ -> {},
                    planner,
                    MessageInterceptor.PASS_THROUGH);
            return false;
        } catch (SimulationFailure e) {
            // A gap that opens shortly before the faults stop is reported by the final check.
            assertThat(e.getMessage())
                    .containsAnyOf("has a gap, there is memory for it", "and it still has a gap");
            assertInvariantsHold(Scenario.withoutPublishers(seed));
            return true;
        }
    }

    private static PlacementSnapshot withoutDisks(PlacementSnapshot snapshot) {
        SortedMap<String, WorkerPresence> presence = new TreeMap<>();
        snapshot.presence()
                .forEach((id, seen) ->
                        presence.put(
                                id,
                                new WorkerPresence(
                                        id,
                                        seen.state(),
                                        seen.lastHeardMillis(),
                                        seen.shards(),
                                        seen.generation(),
                                        seen.unreported(),
                                        seen.reach(),
                                        seen.endpoint(),
                                        List.of(),
                                        0,
                                        GpuMemory.NONE,
                                        seen.traits())));
        return new PlacementSnapshot(
                snapshot.state(),
                presence,
                snapshot.modelsWithoutSource(),
                snapshot.isLeader(),
                snapshot.nowMillis(),
                Distances.NONE,
                snapshot.nowMillis(),
                new TreeSet<>(),
                snapshot.resumesAtMillis());
    }

    @Test
    @SystemStage
    void aPlannerThatNeverConvergesIsCaught() {
        Supplier<PlacementStrategy> restless =
                () -> {
                    PlacementStrategy planning = PlacementStrategy.production();
                    return new FaultyPlanner(planning, UnaryOperator.identity()) {
                        @Override
                        public List<Command> decide(PlacementSnapshot snapshot) {
                            List<Command> proposals = super.decide(snapshot);
                            boolean adds = proposals.isEmpty() && snapshot.isLeader();
                            return adds ? List.of(unchangedPlacement(snapshot)) : proposals;
                        }
                    };
                };
        assertThatThrownBy(() ->
                        Simulation.run(
                                Scenario.small(STEADY_SEED),
                                _ -> {},
                                restless,
                                MessageInterceptor.PASS_THROUGH))
                .isInstanceOf(SimulationFailure.class)
                .hasMessageContaining("the placement still changes");
    }

    @Test
    void aTokenCorruptedInTransitIsCaught() {
        MessageInterceptor corrupting =
                message ->
                        message instanceof StageMessage.Tokens(List<Token> tokens)
                                ? new StageMessage.Tokens(
                                        tokens.stream().map(SimulationTest::corrupt).toList())
                                : message;
        assertThatThrownBy(() -> runWithInterceptor(corrupting))
                .isInstanceOf(SimulationFailure.class)
                .hasMessageContaining("where the model gives")
                .hasMessageContaining("what led to it");
    }

    private static Token corrupt(Token token) {
        return new Token(token.session(), token.epoch(), token.position(), 1 + token.token() % 50);
    }

    @Test
    @SystemStage
    void aGenerationThatHangsInAHealthyPoolIsCaught() {
        MessageInterceptor dropping =
                message -> message instanceof StageMessage.Tokens ? null : message;
        assertThatThrownBy(() -> runWithInterceptor(dropping))
                .isInstanceOf(SimulationFailure.class)
                .hasMessageContaining("must succeed, but fails");
    }

    private static void runWithInterceptor(MessageInterceptor interceptor) {
        Simulation.run(
                Scenario.rough(SEVERAL_STAGES_SEED),
                _ -> {},
                PlacementStrategy::production,
                interceptor);
    }

    private static AdoptPlacement unchangedPlacement(PlacementSnapshot snapshot) {
        Placement now = snapshot.state().placement();
        return new AdoptPlacement(
                new Placement(now.generation() + 1, now.generation(), now.assignments()));
    }

    private static void runWithFaultyPlanner(
            UnaryOperator<SortedMap<String, List<AssignedShard>>> mutation) {
        Simulation.run(
                Scenario.small(SEED),
                _ -> {},
                () -> new FaultyPlanner(PlacementStrategy.production(), mutation),
                MessageInterceptor.PASS_THROUGH);
    }

    /** Removes every head shard, so that no worker holds the first layer. */
    private static SortedMap<String, List<AssignedShard>> withoutHeadShards(
            SortedMap<String, List<AssignedShard>> plan) {
        SortedMap<String, List<AssignedShard>> without = new TreeMap<>();
        plan.forEach((worker, shards) ->
                without.put(worker, shards.stream().filter(s -> !s.span().isHead()).toList()));
        return without;
    }

    private static SortedMap<String, List<AssignedShard>> withAllShardsOnEveryWorker(
            SortedMap<String, List<AssignedShard>> plan) {
        List<AssignedShard> all = plan.values().stream().flatMap(List::stream).distinct().toList();
        SortedMap<String, List<AssignedShard>> twice = new TreeMap<>();
        plan.keySet().forEach(worker -> twice.put(worker, all));
        return twice;
    }

    /** The production planner, with its plans mutated once the initial placement is established. */
    private static class FaultyPlanner implements PlacementStrategy {
        private static final int FIRST_FAULTY_GENERATION = 5;

        private final PlacementStrategy planning;
        private final UnaryOperator<SortedMap<String, List<AssignedShard>>> mutation;

        FaultyPlanner(
                PlacementStrategy planning,
                UnaryOperator<SortedMap<String, List<AssignedShard>>> mutation) {
            this.planning = planning;
            this.mutation = mutation;
        }

        @Override
        public List<Command> decide(PlacementSnapshot snapshot) {
            return planning.decide(snapshot).stream().map(this::mutate).toList();
        }

        private Command mutate(Command command) {
            if (command instanceof AdoptPlacement(Placement p)
                    && p.generation() >= FIRST_FAULTY_GENERATION) {
                return new AdoptPlacement(
                        new Placement(p.generation(), p.parent(), mutation.apply(p.assignments())));
            }
            return command;
        }

        @Override
        public void restart() {
            planning.restart();
        }

        @Override
        public Map<String, Move> moves() {
            return planning.moves();
        }

        @Override
        public long plansMade() {
            return planning.plansMade();
        }

        @Override
        public SortedMap<String, String> shortfalls() {
            return planning.shortfalls();
        }

        @Override
        public SortedMap<String, List<HeldShard>> prefetches() {
            return planning.prefetches();
        }
    }

    /** Prints the trace hash of one run. */
    static final class OneRun {
        private OneRun() {}

        public static void main(String[] args) {
            System.out.println(Long.toHexString(hashOfOneRun()));
        }
    }

    private static long hashOfOneRun() {
        return hashOfOneRun(SEED);
    }

    /** A small scenario is enough: any dependence on the JVM shows early. */
    private static long hashOfOneRun(long seed) {
        return Simulation.run(Scenario.sized(seed, 8, 2, CAMPAIGN ? 0.03 : 0.01), _ -> {})
                .traceHash();
    }

    private static String inAnotherJvm(Path output) throws IOException, InterruptedException {
        Process process =
                new ProcessBuilder(
                                ProcessHandle.current().info().command().orElse("java"),
                                "-Dsahkar.campaign=" + CAMPAIGN,
                                "-XX:TieredStopAtLevel=1",
                                "-Duser.language=tr",
                                "-Duser.country=TR",
                                "-Duser.timezone=Asia/Kathmandu",
                                "-cp",
                                System.getProperty("java.class.path"),
                                OneRun.class.getName())
                        .redirectOutput(output.toFile())
                        .redirectError(ProcessBuilder.Redirect.INHERIT)
                        .start();
        try {
            assertThat(process.waitFor(TestDefaults.HANG)).as("the other JVM exited").isTrue();
        } finally {
            process.destroyForcibly();
        }
        assertThat(process.exitValue()).isZero();
        return Files.readString(output).strip();
    }
}
