package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Footprints;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class PlannerTest {
    private static final long MB = 1_000_000;
    private static final int KV = 1024;

    private static final PlanModel SIX = model("six", 6, 0, 1);

    @Test
    void splitsEvenlyForEqualWorkers() {
        Plan plan =
                plan(Placement.EMPTY, List.of(model("six", 6, 3, 1)), equalWorkers("a", "b", "c"));
        assertThat(spans(plan)).containsExactly("a [0, 2)", "b [2, 4)", "c [4, 6)");
        assertThat(plan.shortfalls()).isEmpty();
    }

    @Test
    void takesAsFewStagesAsFitAndLetsTheOthersReplicate() {
        Plan plan = plan(Placement.EMPTY, List.of(SIX), equalWorkers("a", "b"));
        assertThat(spans(plan)).containsExactly("a [0, 6)", "b [0, 6)");
    }

    @Test
    void aRingCrossesAnOceanOnlyTwice() {
        List<String> west = List.of("a", "c", "e");
        Distances distances =
                (from, to) -> west.contains(from) == west.contains(to) ? 5_000 : 80_000;
        PlanInput input =
                new PlanInput(
                        equalWorkers("a", "b", "c", "d", "e", "f"),
                        List.of(),
                        List.of(model("six", 6, 6, 1)),
                        Placement.EMPTY,
                        KV,
                        64);

        List<Boolean> inWest =
                Plan.next(input.withDistances(distances)).assignments().entrySet().stream()
                        .sorted(Comparator.comparing(worker -> worker.getValue().getFirst().span()))
                        .map(worker -> west.contains(worker.getKey()))
                        .toList();

        assertThat(
                        IntStream.range(0, 6)
                                .filter(i -> !inWest.get(i).equals(inWest.get((i + 1) % 6))))
                .hasSize(2);
    }

    @Test
    void splitsInProportionToSpeed() {
        List<PlanWorker> workers =
                List.of(worker("a", 100 * MB, MB), worker("b", 100 * MB, 2 * MB));
        Plan plan = plan(Placement.EMPTY, List.of(model("six", 6, 2, 1)), workers);
        assertThat(spans(plan)).containsExactly("a [0, 2)", "b [2, 6)");
    }

    @Test
    void noiseInMeasuredSpeedMovesNoSplitPoint() {
        List<PlanWorker> workers =
                List.of(
                        worker("a", 100 * MB, 10_900 * MB),
                        worker("b", 100 * MB, 9100 * MB),
                        worker("c", 100 * MB, 10_100 * MB));
        Plan plan = plan(Placement.EMPTY, List.of(model("six", 6, 3, 1)), workers);
        assertThat(plan.assignments().values())
                .allSatisfy(shards -> assertThat(shards).hasSize(1))
                .extracting(shards -> shards.getFirst().span().length())
                .containsExactly(2, 2, 2);
    }

    @Test
    void splitsOnlyAtMultiplesOfTheGranularity() {
        Plan plan =
                plan(Placement.EMPTY, List.of(model("m", 8, 3, 4)), equalWorkers("a", "b", "c"));
        assertThat(spans(plan)).contains("a [0, 4)", "c [4, 8)");
        assertThat(model("m", 8, 3, 4).minStages()).as("the most stages possible").isEqualTo(2);
    }

    @Test
    void leavesNoSpanShorterThanTheGranularity() {
        Plan plan =
                plan(Placement.EMPTY, List.of(model("m", 14, 3, 6)), equalWorkers("a", "b", "c"));
        assertThat(spans(plan)).contains("a [0, 6)", "c [6, 14)").doesNotContain("c [12, 14)");
    }

    @Test
    void splitsWhatOneWorkerCannotHold() {
        long half = PlanFixtures.costs(SIX).memoryBytes(new Span(3, 6), KV);
        List<PlanWorker> workers = List.of(worker("a", half, MB), worker("b", half, MB));
        assertThat(spans(plan(Placement.EMPTY, List.of(SIX), workers)))
                .containsExactly("a [0, 3)", "b [3, 6)");
    }

    @Test
    void halvesTheKvCacheBeforeItGivesUp() {
        long tight = PlanFixtures.costs(SIX).memoryBytes(new Span(0, 6), KV / 2);
        Plan plan = plan(Placement.EMPTY, List.of(SIX), List.of(worker("a", tight, MB)));
        assertThat(plan.assignments().get("a"))
                .containsExactly(new AssignedShard(SIX.id(), new Span(0, 6), KV / 2));
    }

    @Test
    void keepsAssignmentsWhenAWorkerJoins() {
        Placement before =
                adopted(
                        plan(
                                Placement.EMPTY,
                                List.of(model("six", 6, 3, 1)),
                                equalWorkers("b", "c", "d")));
        List<PlanWorker> workers = serving(before, equalWorkers("a", "b", "c", "d"));
        Plan after = plan(before, List.of(model("six", 6, 3, 1)), workers);
        assertThat(spans(after)).contains("b [0, 2)", "c [2, 4)", "d [4, 6)");
        Placement next = adopted(after);
        assertThat(survivesAnyLoss(List.of(SIX), serving(next, workers), next)).isTrue();
    }

    @Test
    void replicatesEverySpanGivenEnoughWorkers() {
        Plan plan =
                plan(
                        Placement.EMPTY,
                        List.of(model("six", 6, 3, 1)),
                        equalWorkers("a", "b", "c", "d", "e", "f"));
        assertThat(spans(plan).stream().map(span -> span.substring(2)).sorted().toList())
                .containsExactly("[0, 2)", "[0, 2)", "[2, 4)", "[2, 4)", "[4, 6)", "[4, 6)");
    }

    @Test
    void survivesSuccessiveLossesWhileFourWorkersRemain() {
        List<PlanWorker> six =
                List.of(
                        worker("a", 100 * MB, MB),
                        worker("b", 100 * MB, 9 * MB),
                        worker("c", 100 * MB, 2 * MB),
                        worker("d", 100 * MB, 3 * MB),
                        worker("e", 100 * MB, MB),
                        worker("f", 100 * MB, 5 * MB));
        loseEach(Placement.EMPTY, List.of(model("six", 6, 3, 1)), six);
    }

    /**
     * Removes each worker in turn, recursively, and lets the placement converge after every loss.
     */
    private static void loseEach(
            Placement before, List<PlanModel> models, List<PlanWorker> workers) {
        Placement placement = before;
        boolean redundant = false;
        for (int step = 0; step < 8; step++) {
            Placement next = adopted(plan(placement, models, serving(placement, workers)));
            if (redundant) {
                assertThat(survivesAnyLoss(models, serving(placement, workers), next)).isTrue();
            }
            placement = next;
            redundant = survivesAnyLoss(models, serving(placement, workers), placement);
        }
        assertThat(redundant).as("%s", placement).isTrue();
        assertThat(plan(placement, models, serving(placement, workers)).assignments())
                .isEqualTo(placement.assignments());
        for (int gone = 0; workers.size() > 4 && gone < workers.size(); gone++) {
            List<PlanWorker> left = new ArrayList<>(workers);
            left.remove(gone);
            loseEach(placement, models, left);
        }
    }

    /** True if the shards that are serving and stay assigned survive the loss of any one worker. */
    private static boolean survivesAnyLoss(
            List<PlanModel> models, List<PlanWorker> serving, Placement next) {
        PlanInput input = new PlanInput(serving, List.of(), models, next, KV, KV);
        List<List<AssignedShard>> stays = new ArrayList<>();
        for (PlanWorker worker : serving) {
            List<AssignedShard> both = new ArrayList<>(worker.serving());
            both.retainAll(next.of(worker.id()));
            stays.add(both);
        }
        return new ExhaustivePlacements(input).redundant(stays) == models.size();
    }

    @Test
    void aWorkerWithASmallDiskGetsASmallerSpan() {
        long disk = PlanFixtures.costs(SIX).weightBytes(new Span(0, 1));
        PlanWorker small =
                new PlanWorker(
                        "a",
                        100 * MB,
                        MB,
                        LlamaRelease.B4916,
                        List.of(),
                        List.of(),
                        true,
                        List.of(),
                        disk,
                        GpuMemory.NONE,
                        WorkerTraits.NONE,
                        new TreeMap<>());
        Plan plan =
                plan(
                        Placement.EMPTY,
                        List.of(model("six", 6, 3, 1)),
                        List.of(small, worker("b", 100 * MB, MB), worker("c", 100 * MB, MB)));
        assertThat(plan.shortfalls()).isEmpty();
        assertThat(spans(plan)).contains("a [0, 1)").noneMatch(span -> span.startsWith("a [0, 2"));
    }

    @Test
    void givesAReturningWorkerItsSpanBack() {
        List<PlanModel> models = List.of(model("six", 6, 3, 1));
        Placement whole =
                adopted(planWithFixedKv(Placement.EMPTY, models, tightWorkers("a", "b", "c")));
        Plan without = planWithFixedKv(whole, models, tightWorkers("a", "c"));
        assertThat(spans(without)).containsExactly("a [0, 2)", "b [2, 4)", "c [4, 6)");
        assertThat(without.shortfalls().get(SIX.id()))
                .contains("needs", "more memory")
                .doesNotContain("other models");
        Plan again = planWithFixedKv(adopted(without), models, tightWorkers("a", "b", "c"));
        assertThat(spans(again)).containsExactly("a [0, 2)", "b [2, 4)", "c [4, 6)");
    }

    @Test
    void waitsForTheOnlyWorkersThatHaveTheWeights() {
        PlanModel model = unsourced(model("six", 6, 3, 1));
        Placement whole =
                adopted(
                        plan(
                                Placement.EMPTY,
                                List.of(model("six", 6, 3, 1)),
                                equalWorkers("a", "b", "c")));
        List<PlanWorker> left = serving(whole, equalWorkers("a", "c"));
        Plan without = plan(whole, List.of(model), left);
        assertThat(without.assignments()).isEqualTo(whole.assignments());
        assertThat(without.shortfalls().get(SIX.id()))
                .isEqualTo(
                        "six waits for workers that hold layers 2 to 3: no online worker serves them"
                                + " and no publisher offers them. Start those workers again, or"
                                + " publish the file again.");
        Plan noWorkers = plan(whole, List.of(model), List.of());
        assertThat(noWorkers.assignments()).isEqualTo(whole.assignments());
    }

    @Test
    void reshardsForTheSurvivorsWhileThePublisherIsOnline() {
        List<PlanModel> models = List.of(model("six", 6, 3, 1));
        Placement whole = adopted(plan(Placement.EMPTY, models, equalWorkers("a", "b", "c")));
        Plan without = plan(whole, models, serving(whole, equalWorkers("a", "c")));
        assertThat(without.shortfalls()).isEmpty();
    }

    @Test
    void keepsAServingChainUntilTheNewOneServes() {
        List<PlanModel> models = List.of(model("six", 6, 3, 1));
        Placement two = adopted(plan(Placement.EMPTY, models, equalWorkers("a", "b")));
        List<PlanWorker> three = serving(two, equalWorkers("a", "b", "c"));
        Plan between = plan(two, models, three);
        assertThat(spans(between)).contains("a [0, 3)", "b [3, 6)").hasSize(5);
        assertThat(plan(adopted(between), models, three).assignments())
                .isEqualTo(between.assignments());
        Placement withStandbys = adopted(planWhileAllServe(adopted(between), models));
        assertThat(spans(planWhileAllServe(withStandbys, models)))
                .containsExactly(
                        "a [0, 2)", "a [4, 6)", "b [2, 4)", "b [4, 6)", "c [0, 2)", "c [2, 4)");
    }

    private static Plan planWhileAllServe(Placement current, List<PlanModel> models) {
        return plan(current, models, serving(current, equalWorkers("a", "b", "c")));
    }

    @Test
    void keepsAServingShardDespiteAnEarlierFailure() {
        Placement one = adopted(plan(Placement.EMPTY, List.of(SIX), equalWorkers("a")));
        PlanWorker served = serving(one, equalWorkers("a")).getFirst();
        PlanWorker retried =
                new PlanWorker(
                        served.id(),
                        served.memoryBytes(),
                        served.bytesPerSecond(),
                        served.release(),
                        served.serving(),
                        served.serving(),
                        true,
                        List.of(),
                        0,
                        GpuMemory.NONE,
                        WorkerTraits.NONE,
                        new TreeMap<>());
        Plan after = plan(one, List.of(SIX), List.of(retried, worker("b", 100 * MB, MB)));
        assertThat(spans(after)).contains("a [0, 6)");
    }

    @Test
    void keepsOldShardsUntilTheReplacementHasReported() {
        List<PlanModel> models = List.of(model("six", 6, 3, 1));
        Placement two = adopted(plan(Placement.EMPTY, models, equalWorkers("a", "b")));
        Placement between = adopted(planWhileAllServe(two, models));
        List<PlanWorker> silent = new ArrayList<>();
        for (PlanWorker worker : serving(between, equalWorkers("a", "b", "c"))) {
            boolean reported = !worker.id().equals("c");
            silent.add(
                    new PlanWorker(
                            worker.id(),
                            worker.memoryBytes(),
                            worker.bytesPerSecond(),
                            worker.release(),
                            worker.serving(),
                            List.of(),
                            reported,
                            List.of(),
                            0,
                            GpuMemory.NONE,
                            WorkerTraits.NONE,
                            new TreeMap<>()));
        }
        assertThat(spans(plan(between, models, silent)))
                .containsExactly("a [0, 2)", "a [0, 3)", "b [3, 6)", "b [4, 6)", "c [2, 4)");
        Placement withStandbys = adopted(planWhileAllServe(between, models));
        assertThat(spans(planWhileAllServe(withStandbys, models)))
                .doesNotContain("a [0, 3)", "b [3, 6)");
    }

    /** The publisher may have exited just before the new shards are fetched. */
    @Test
    void keepsTheLastReplicaUntilOthersServeIt() {
        List<PlanModel> models = List.of(model("six", 6, 3, 1));
        Placement whole = adopted(plan(Placement.EMPTY, models, equalWorkers("a", "b", "c")));
        List<PlanWorker> left = serving(whole, equalWorkers("a", "c"));
        Plan without = plan(whole, models, left);
        assertThat(spans(without))
                .containsExactly("a [0, 2)", "a [0, 4)", "b [2, 4)", "c [0, 4)", "c [4, 6)");
        Placement between = adopted(without);
        assertThat(plan(between, models, left).assignments()).isEqualTo(between.assignments());
        List<PlanModel> withoutSource = List.of(unsourced(models.getFirst()));
        Plan failed = plan(between, withoutSource, failing(between, whole, "a", "c"));
        assertThat(spans(failed)).contains("a [0, 2)", "b [2, 4)", "c [4, 6)");
        Plan back =
                plan(adopted(failed), withoutSource, serving(whole, equalWorkers("a", "b", "c")));
        assertThat(spans(back)).contains("a [0, 2)", "b [2, 4)", "c [4, 6)");
    }

    /** Returns workers that serve their previous shards and failed to load the new ones. */
    private static List<PlanWorker> failing(Placement assigned, Placement previous, String... ids) {
        List<PlanWorker> workers = new ArrayList<>();
        for (PlanWorker w : serving(previous, equalWorkers(ids))) {
            List<AssignedShard> failed = new ArrayList<>(assigned.of(w.id()));
            failed.removeAll(previous.of(w.id()));
            workers.add(
                    new PlanWorker(
                            w.id(),
                            w.memoryBytes(),
                            w.bytesPerSecond(),
                            w.release(),
                            w.serving(),
                            failed,
                            true,
                            List.of(),
                            0,
                            GpuMemory.NONE,
                            WorkerTraits.NONE,
                            new TreeMap<>()));
        }
        return workers;
    }

    static List<PlanWorker> serving(Placement placement, List<PlanWorker> workers) {
        return workers.stream().map(w -> w.serving(placement.of(w.id()))).toList();
    }

    static PlanModel unsourced(PlanModel m) {
        return PlanModelFixture.of(
                m.id(),
                m.name(),
                m.footprint(),
                m.cuts(),
                m.oldestRelease(),
                m.minStages(),
                false,
                m.demand());
    }

    @Test
    void spreadsOutWhenTheThirdWorkerComesForThreeStages() {
        List<PlanModel> models = List.of(model("six", 6, 3, 1));
        Placement two = adopted(plan(Placement.EMPTY, models, equalWorkers("a", "b")));
        assertThat(two.assignments()).hasSize(2);
        assertThat(spans(plan(two, models, equalWorkers("a", "b", "c"))))
                .map(span -> span.substring(2))
                .containsExactlyInAnyOrder("[0, 2)", "[2, 4)", "[4, 6)");
    }

    @Test
    void explainsShortfalls() {
        Plan none = plan(Placement.EMPTY, List.of(SIX), List.of());
        assertThat(none.shortfalls().get(SIX.id()))
                .isEqualTo(
                        "six waits for workers: none is online. Start one with \"sahkar worker\", or invite donors with \"sahkar invite\".");
        Plan small = plan(Placement.EMPTY, List.of(SIX), List.of(worker("a", 500_000, MB)));
        assertThat(small.shortfalls().get(SIX.id()))
                .startsWith(
                        "six needs 61.6 MiB more memory: it takes 62.1 MiB, and 1 worker lends 488.3 KiB");
    }

    @Test
    void placesAModelOnlyWhereLlamaCppSupportsIt() {
        var recent =
                PlanModelFixture.of(
                        SIX.id(),
                        "six",
                        SIX.footprint(),
                        SIX.cuts(),
                        LlamaRelease.V0_5,
                        2,
                        true,
                        1);
        Plan none = plan(Placement.EMPTY, List.of(recent), equalWorkers("a", "b"));
        assertThat(none.assignments()).isEmpty();
        assertThat(none.shortfalls().get(SIX.id()))
                .isEqualTo(
                        "six needs llama.cpp v0.5 or newer, which no online worker has. Start one"
                                + " with \"sahkar worker --llama DIR\".");
        List<PlanWorker> mixed = new ArrayList<>(equalWorkers("a", "b"));
        mixed.add(new PlanWorker("c", 100 * MB, MB, LlamaRelease.V0_5));
        assertThat(spans(plan(adopted(none), List.of(recent), mixed))).containsExactly("c [0, 6)");
        mixed.set(2, new PlanWorker("c", 500_000, MB, LlamaRelease.V0_5));
        assertThat(plan(adopted(none), List.of(recent), mixed).shortfalls().get(SIX.id()))
                .contains("1 worker lends 488.3 KiB")
                .endsWith("Of 3 workers, 2 have a llama.cpp older than v0.5 and cannot load it.");
    }

    @Test
    void evictsSpareReplicasForAModelThatLostAShard() {
        PlanModel small = model("small", 1, 0, 1);
        PlanModel six = model("six", 6, 3, 1);
        SpanCosts costs = PlanFixtures.costs(six);
        long whole = costs.memoryBytes(new Span(0, 6), KV);
        long copy = PlanFixtures.costs(small).memoryBytes(new Span(0, 1), KV);
        List<PlanWorker> workers =
                List.of(
                        worker("a", costs.memoryBytes(new Span(1, 6), KV), MB),
                        worker("b", whole + copy / 2, MB),
                        worker("c", copy + copy / 2, MB));
        SortedMap<String, List<AssignedShard>> assignments = new TreeMap<>();
        AssignedShard second = new AssignedShard(small.id(), new Span(0, 1), KV);
        assignments.put("a", List.of(new AssignedShard(six.id(), new Span(2, 3), KV)));
        assignments.put("b", List.of(new AssignedShard(six.id(), new Span(3, 6), KV), second));
        assignments.put("c", List.of(second));
        Placement before = new Placement(1, 0, assignments);
        Plan plan = planWithFixedKv(before, List.of(small, six), serving(before, workers));
        assertThat(plan.shortfalls()).isEmpty();
        assertThat(plan.assignments().get("c")).contains(second);
    }

    @Test
    void placesOlderModelsFirst() {
        long one = PlanFixtures.costs(SIX).memoryBytes(new Span(0, 6), KV) + 100;
        Plan plan =
                plan(
                        Placement.EMPTY,
                        List.of(SIX, model("late", 6, 0, 1)),
                        List.of(worker("a", one, MB)));
        assertThat(plan.assignments().get("a"))
                .extracting(AssignedShard::modelId)
                .containsExactly(SIX.id());
        assertThat(plan.shortfalls()).containsOnlyKeys(Fixtures.model("late", 6).id());
    }

    static Plan plan(Placement current, List<PlanModel> models, List<PlanWorker> workers) {
        return Plan.next(new PlanInput(workers, List.of(), models, current, KV, 64));
    }

    /** Plans without allowing smaller KV caches. */
    private static Plan planWithFixedKv(
            Placement current, List<PlanModel> models, List<PlanWorker> workers) {
        return Plan.next(new PlanInput(workers, List.of(), models, current, KV, KV));
    }

    static Placement adopted(Plan plan) {
        return new Placement(1, 0, new TreeMap<>(plan.assignments()));
    }

    static PlanModel model(String name, int blocks, int minStages, int granularity) {
        var manifest = Fixtures.model(name, blocks);
        return PlanModelFixture.of(
                manifest.id(),
                name,
                Footprints.of(manifest),
                new Cuts(blocks, granularity),
                LlamaRelease.B4916,
                minStages,
                true,
                1);
    }

    static PlanWorker worker(String id, long memoryBytes, long bytesPerSecond) {
        return new PlanWorker(id, memoryBytes, bytesPerSecond, LlamaRelease.B4916);
    }

    static List<PlanWorker> equalWorkers(String... ids) {
        return List.of(ids).stream().map(id -> worker(id, 100 * MB, MB)).toList();
    }

    private static List<PlanWorker> tightWorkers(String... ids) {
        long third = PlanFixtures.costs(SIX).memoryBytes(new Span(4, 6), KV) + 10_000;
        return List.of(ids).stream().map(id -> worker(id, third, MB)).toList();
    }

    private static List<String> spans(Plan plan) {
        List<String> spans = new ArrayList<>();
        plan.assignments().forEach((id, all) -> all.forEach(s -> spans.add(id + " " + s.span())));
        return spans;
    }
}
