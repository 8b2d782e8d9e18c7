package coop.sahkar.coordinator.placement;

import static coop.sahkar.coordinator.placement.RealSizeModels.CONTEXT;
import static coop.sahkar.coordinator.placement.RealSizeModels.DENSE_70B;
import static coop.sahkar.coordinator.placement.RealSizeModels.GB;
import static coop.sahkar.coordinator.placement.RealSizeModels.GPT_OSS;
import static coop.sahkar.coordinator.placement.RealSizeModels.QWEN;
import static coop.sahkar.coordinator.placement.RealSizeModels.REGIONS;
import static coop.sahkar.coordinator.placement.RealSizeModels.donor;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresenceFixture;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Contexts, downloads and changes with models that take an hour to download. */
class RealSizePlacementTest {
    private static final long MINUTE = 60_000;
    private static final long QWEN_BYTES = 142 * GB;

    private static List<PlanWorker> homes(int count, double gigabytes) {
        return IntStream.range(0, count)
                .mapToObj(i -> donor(i + ".0", gigabytes, 50, 0, 0))
                .toList();
    }

    private static LoadOrder order(Set<String> placed, PlanModel... models) {
        return new LoadOrder(Stream.of(models).map(PlanModel::id).toList(), placed, Set.of(), true);
    }

    @ParameterizedTest
    @CsvSource({"0, 13", "1, 15", "2, 37"})
    void aContextGrowsWithEachDonorAndNamesTheMemoryThatItLacks(int number, int gigabytes) {
        PlanModel model = List.of(DENSE_70B, GPT_OSS, QWEN).get(number);
        PlannedPool pool = new PlannedPool(REGIONS, model);
        for (int count = 1; count <= 6; count++) {
            List<PlanWorker> homes = homes(count, gigabytes);
            int context = pool.settle(homes).context(homes);

            assertThat(context)
                    .isEqualTo(new PlannedPool(REGIONS, model).settle(homes).context(homes));
            assertThat(pool.stoppedForDownload).isFalse();
            Target.ShortContext lack = pool.plan.target().shortContexts().get(model.id());
            assertThat(lack != null).isEqualTo(context > 0 && context < CONTEXT);
            if (lack != null) {
                assertThat(lack.tokens()).isEqualTo(context);
                assertThat(lack.missingBytes()).isBetween(1L, 25 * GB);
            }
        }
        assertThat(pool.context(homes(6, gigabytes))).isEqualTo(CONTEXT);
    }

    @Test
    void aLossFetchesFewLayersBeyondTheLostOnesAndAReturnFetchesNoChain() {
        List<PlanWorker> five = homes(5, 37);
        PlannedPool pool = new PlannedPool(REGIONS, QWEN).settle(five);
        List<PlanWorker> four =
                five.stream()
                        .filter(home ->
                                !pool.placement
                                        .of(home.id())
                                        .getFirst()
                                        .span()
                                        .overlaps(new Span(47, 48)))
                        .toList();

        assertThat(pool.settle(four).context(four)).isBetween(256, CONTEXT - 1);
        assertThat(pool.fetchedBytes).isLessThan(QWEN_BYTES * 35 / 100);
        assertThat(pool.settle(five).context(five)).isEqualTo(CONTEXT);
        assertThat(pool.stoppedForDownload).isFalse();
        assertThat(pool.fetchedBytes).isLessThan(QWEN_BYTES / 20);
    }

    /**
     * Returns the minute in which the others are first told to download an absent home's layers.
     */
    private static int firstDownloadMinute(int pauseMinutes) {
        List<PlanWorker> five = homes(5, 42);
        PlannedPool pool = new PlannedPool(REGIONS, QWEN).settle(five);
        String absent =
                five.stream()
                        .map(PlanWorker::id)
                        .filter(id -> pool.placement.of(id).getFirst().span().isHead())
                        .reduce((_, last) -> last)
                        .orElseThrow();
        SortedMap<String, WorkerRecord> records = new TreeMap<>();
        five.forEach(home -> records.put(home.id(), Fixtures.worker(home.id(), 1, 1)));
        PoolState state =
                PoolStateFixture.of(
                        Policy.DEFAULT,
                        records,
                        new TreeMap<>(),
                        pool.placement,
                        new TreeMap<>(),
                        List.of());
        AbsenceGrace grace = new AbsenceGrace(new WaitStarts(new TreeMap<>(), ""));
        for (int minute = -1; ; minute++) {
            boolean gone = minute >= 0;
            long now = (100 + minute) * MINUTE;
            PlacementSnapshot snapshot =
                    new PlacementSnapshot(
                            state,
                            new TreeMap<>(),
                            new TreeSet<>(),
                            true,
                            now,
                            REGIONS,
                            now,
                            new TreeSet<>(),
                            _ -> pauseMinutes == 0 ? 0 : (100 + pauseMinutes) * MINUTE);
            Plan plan =
                    Plan.next(
                            grace.apply(
                                    pool.input(
                                            five.stream()
                                                    .filter(home ->
                                                            !gone || !home.id().equals(absent))
                                                    .toList()),
                                    snapshot));
            assertThat(plan.shortfalls()).as("requests wait").isEmpty();
            if (!plan.prefetches().isEmpty()
                    || plan.assignments().entrySet().stream()
                            .anyMatch(worker ->
                                    !pool.placement
                                            .of(worker.getKey())
                                            .containsAll(worker.getValue()))) {
                return minute;
            }
            assertThat(minute).isLessThan(120);
        }
    }

    @ParameterizedTest
    @CsvSource({"0, 10", "25, 26", "480, 10"})
    void aRebootOrAShortPauseIsAwaited(int pauseMinutes, int expectedMinute) {
        assertThat(firstDownloadMinute(pauseMinutes)).isEqualTo(expectedMinute);
    }

    @Test
    void anIdleModelGivesWayOnlyOnceItsSuccessorIsOnDiskAndNoContextShrinks() {
        // Both would fit with a quarter of their contexts.
        List<PlanWorker> homes = homes(4, 30);
        PlannedPool pool = new PlannedPool(REGIONS, DENSE_70B).settle(homes);
        pool.models = List.of(DENSE_70B, GPT_OSS);
        LoadOrder order = order(Set.of(DENSE_70B.id()), GPT_OSS, DENSE_70B);
        PlanInput input = pool.input(homes);

        Plan first = Plan.next(input, order, Activity.IDLE);
        Plan then =
                Plan.next(
                        input.withWorkers(
                                input.workers().stream()
                                        .map(home ->
                                                home.withOnDisk(
                                                        Stream.concat(
                                                                        home.onDisk().stream(),
                                                                        first
                                                                                .prefetches()
                                                                                .getOrDefault(
                                                                                        home.id(),
                                                                                        List.of())
                                                                                .stream())
                                                                .toList()))
                                        .toList()),
                        order,
                        Activity.IDLE);

        assertThat(first.assignments()).isEqualTo(pool.placement.assignments());
        assertThat(first.shortfalls()).isEmpty();
        assertThat(then.prefetches()).isEmpty();
        assertThat(first.prefetches())
                .isNotEmpty()
                .allSatisfy((home, shards) ->
                        assertThat(then.assignments().get(home))
                                .anyMatch(shard ->
                                        shards.contains(
                                                        new HeldShard(
                                                                shard.modelId(), shard.span()))
                                                && shard.kvCells() >= CONTEXT));
        assertThat(then.assignments().values().stream().flatMap(List::stream))
                .allMatch(shard -> shard.modelId().equals(GPT_OSS.id()));
    }

    @Test
    void disksThatAreTooSmallAreNamedAsTheCause() {
        List<PlanWorker> homes =
                homes(4, 60).stream()
                        .map(home ->
                                new PlanWorker(
                                        home.id(),
                                        home.memoryBytes(),
                                        home.bytesPerSecond(),
                                        home.release(),
                                        List.of(),
                                        List.of(),
                                        true,
                                        List.of(),
                                        30 * GB,
                                        home.gpus(),
                                        home.traits(),
                                        new TreeMap<>()))
                        .toList();

        assertThat(new PlannedPool(REGIONS, QWEN).settle(homes).plan.shortfalls().get(QWEN.id()))
                .contains("132.3 GiB of disk space", "111.8 GiB", "--disk");
    }

    @Test
    void aForecastCountsActiveExpertsAndTheDonorsThatAreMissing() {
        PlannedPool empty = new PlannedPool(REGIONS);
        Forecast five = Forecast.of(empty.input(homes(5, 37)), QWEN);
        Forecast three = Forecast.of(empty.input(homes(3, 37)), QWEN);

        assertThat(five.contextTokens()).isEqualTo(CONTEXT);
        // A token reads 13 GB of weights and twice 6 GB of cache, at 50 GB/s.
        assertThat(five.tokensPerSecond()).isBetween(1.4, 2.0);
        assertThat(five.firstTurnSeconds() / 60).isBetween(20.0, 45.0);
        assertThat(five.downloadSeconds() / 60).isBetween(17.0, 23.0);
        assertThat(three.contextTokens()).isZero();
        assertThat(three.shortfall()).contains("more memory");
        assertThat(three.addedDonors()).isEqualTo(2);
        assertThat(three.tokensPerSecond())
                .isBetween(0.8 * five.tokensPerSecond(), five.tokensPerSecond());
    }

    /** One worker claims a GPU's speed, and takes a second for each token. */
    @ParameterizedTest
    @CsvSource({"30, true", "90, false"})
    void aMinuteOfSlowTokensCorrectsAClaim(int seconds, boolean believed) {
        List<PlanWorker> homes =
                List.of(donor("claims.0", 80, 2000, 0, 0), donor("honest.0", 80, 100, 0, 0));
        PlannedPool pool = new PlannedPool(REGIONS, DENSE_70B).settle(homes);
        Span whole = new Span(0, 80);
        ObservedSpeeds speeds = new ObservedSpeeds();

        for (int second = 1; second <= seconds; second++) {
            ShardStatus shard =
                    new ShardStatus(
                            DENSE_70B.id(),
                            whole,
                            ShardStatus.Phase.SERVING,
                            0,
                            0,
                            "",
                            CONTEXT,
                            1000,
                            1,
                            0,
                            0,
                            second,
                            new ShardStatus.TokenTimings(1_000_000, 0, 0, 0),
                            new ShardStatus.RepairStats(0, 0, 0),
                            new ShardStatus.PrefixCacheStats(0, 0, 0),
                            ShardStatus.Draft.NONE,
                            ShardStatus.Projector.NONE,
                            null,
                            ShardStatus.TurnCounts.NONE,
                            null,
                            ShardStatus.Flex.NONE);
            SortedMap<String, WorkerPresence> presence =
                    new TreeMap<>(
                            Map.of(
                                    "claims.0",
                                    WorkerPresenceFixture.of(
                                            "claims.0",
                                            WorkerPresence.State.CONNECTED,
                                            0,
                                            List.of(shard),
                                            0,
                                            Map.of())));
            speeds.observe(
                    pool.input(homes),
                    PlacementSnapshotFixture.of(
                            PoolState.EMPTY, presence, new TreeSet<>(), true, 1000L * second));
        }

        assertThat(Layout.foresee(speeds.steady(pool.input(homes))).models())
                .flatMap(ModelAllocation::primary)
                .extracting(shard -> shard.worker().id())
                .containsExactly(believed ? "claims.0" : "honest.0");
    }

    @Test
    void neitherJitterNorTheOrderOfDownloadsMovesAShardOfAFastModel() {
        for (long seed = 0; seed < 2; seed++) {
            Random random = new Random(seed);
            List<PlanWorker> homes =
                    IntStream.range(0, 6)
                            .mapToObj(i -> donor(i + ".0", 2, 40, 24, 700))
                            .collect(Collectors.toCollection(ArrayList::new));
            Placement placement = Placement.EMPTY;
            for (int step = 0; step < 30; step++) {
                long jitter = random.nextLong();
                Distances distances =
                        (from, to) ->
                                10_000
                                        + new Random(jitter + (from + to).hashCode() * 7919L)
                                                .nextInt(7_000);
                Plan plan =
                        Plan.next(
                                new PlanInput(
                                                homes,
                                                List.of(),
                                                List.of(GPT_OSS),
                                                placement,
                                                16_384,
                                                256)
                                        .withDistances(distances));
                for (PlanWorker home : homes) {
                    assertThat(plan.assignments().getOrDefault(home.id(), List.of()))
                            .as("seed %d, step %d", seed, step)
                            .containsAll(placement.of(home.id()));
                }
                placement = new Placement(step + 1, step, plan.assignments());
                int next = random.nextInt(homes.size());
                homes.set(next, advance(homes.get(next), placement));
            }
        }
    }

    @Test
    void aNewVersionGoesToTheWorkersThatHaveTheLayersOfTheOldOne() {
        List<Span> spans =
                List.of(new Span(61, 80), new Span(20, 41), new Span(0, 20), new Span(41, 61));
        List<PlanWorker> homes =
                IntStream.range(0, 4)
                        .mapToObj(i ->
                                homes(4, 17.5)
                                        .get(i)
                                        .withOnDisk(
                                                List.of(new HeldShard("70b@old", spans.get(i)))))
                        .toList();
        Plan plan =
                Plan.next(
                        new PlanInput(
                                homes,
                                List.of(),
                                List.of(DENSE_70B),
                                Placement.EMPTY,
                                16_384,
                                256));
        assertThat(plan.assignments().values().stream().map(shards -> shards.getFirst().span()))
                .containsExactlyElementsOf(spans);
    }

    /** Returns the worker once it has downloaded its shards, or else once it has loaded them. */
    private static PlanWorker advance(PlanWorker worker, Placement placement) {
        List<AssignedShard> assigned = placement.of(worker.id());
        List<HeldShard> files =
                assigned.stream()
                        .map(shard -> new HeldShard(shard.modelId(), shard.span()))
                        .toList();
        return worker.onDisk().equals(files) ? worker.serving(assigned) : worker.withOnDisk(files);
    }
}
