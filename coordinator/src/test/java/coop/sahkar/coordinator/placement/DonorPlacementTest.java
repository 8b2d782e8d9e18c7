package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.LinkedHashMultimap;
import com.google.common.collect.SetMultimap;
import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.proto.memory.MemoryProfile;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.memory.ProjectorProfile;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests placement on donors' machines: their hours, their memory formula, and second replicas. */
class DonorPlacementTest {
    private static final long MB = 1_000_000;
    private static final int LAYERS = 30;
    private static final int SESSION_POSITIONS = 8192;
    private static final WorkerTraits CURRENT = traits(Capability.ENCODERS);
    private static final WorkerTraits STOPPING = CURRENT.withSchedule(true, 0);

    /** SmolLM2-135M in Q8_0. */
    private static final ModelFootprint FOOTPRINT =
            new ModelFootprint(
                    LayerBytes.uniform(LAYERS, 3_764_736),
                    30_081_024,
                    0,
                    30_081_024,
                    true,
                    2304,
                    1_785_000,
                    ShardBuffers.of(576, 49_152, 9),
                    new MemoryProfile(
                            LayerBytes.uniform(LAYERS, 768),
                            LayerBytes.uniform(LAYERS, 0),
                            true,
                            0,
                            0));

    private static final Span WHOLE = new Span(0, LAYERS);

    private int minStages;
    private ModelFootprint footprint = FOOTPRINT;

    private static WorkerTraits traits(Capability... further) {
        Set<Capability> all = EnumSet.of(Capability.FLASH_ATTENTION);
        all.addAll(List.of(further));
        return new WorkerTraits(all, Set.of(), false, 0);
    }

    private static PlanWorker worker(String id, long bytes, WorkerTraits traits) {
        return new PlanWorker(id, bytes, 4000 * MB, LlamaRelease.V0_5).withTraits(traits);
    }

    private static long needed(KvMode mode) {
        return FOOTPRINT.memoryBytes(WHOLE, SESSION_POSITIONS, mode);
    }

    /** Plans until nothing changes. A model that is served stays served at every step. */
    private Placement settle(Placement first, PlanWorker... workers) {
        PlanModel model =
                PlanFixtures.denseModel(
                        "m@" + "0".repeat(64),
                        "m",
                        footprint,
                        new Cuts(LAYERS, 1),
                        LlamaRelease.B4916,
                        minStages,
                        true,
                        1,
                        SESSION_POSITIONS,
                        0,
                        false,
                        "llama");
        Placement current = first;
        SetMultimap<String, HeldShard> prefetched = LinkedHashMultimap.create();
        for (int step = 0; step < 8; step++) {
            Placement served = current;
            List<PlanWorker> serving =
                    Stream.of(workers)
                            .map(w ->
                                    w.serving(served.of(w.id()))
                                            .withOnDisk(List.copyOf(prefetched.get(w.id()))))
                            .toList();
            Plan plan =
                    Plan.next(
                            new PlanInput(
                                    serving,
                                    List.of(),
                                    List.of(model),
                                    current,
                                    SESSION_POSITIONS,
                                    256));
            assertThat(plan.shortfalls()).isEmpty();
            int stored = prefetched.size();
            plan.step().prefetches().forEach(prefetched::putAll);
            if (prefetched.size() == stored && plan.assignments().equals(current.assignments())) {
                return current;
            }
            current =
                    new Placement(
                            current.generation() + 1, current.generation(), plan.assignments());
        }
        throw new AssertionError("the placement does not converge: " + current);
    }

    private static PlanWorker imageWorker(String id, long bytes, boolean encoder) {
        return worker(
                id,
                bytes,
                encoder
                        ? traits(Capability.IMAGE_ROWS, Capability.IMAGE_ENCODER)
                        : traits(Capability.IMAGE_ROWS));
    }

    private static List<String> heads(Placement placement) {
        return placement.assignments().keySet().stream()
                .filter(id -> placement.of(id).stream().anyMatch(shard -> shard.span().isHead()))
                .toList();
    }

    @ParameterizedTest
    @ValueSource(strings = {"a", "b", "c"})
    void theHeadOfAModelWithAProjectorGoesToAWorkerThatEncodes(String capable) {
        footprint = FOOTPRINT.withProjector(new ProjectorProfile(10 * MB, MB, false, 0));
        minStages = 3;
        List<String> ids = List.of("a", "b", "c");
        PlanWorker[] mixed =
                ids.stream()
                        .map(id -> imageWorker(id, 330 * MB, id.equals(capable)))
                        .toArray(PlanWorker[]::new);
        assertThat(heads(settle(Placement.EMPTY, mixed))).contains(capable);

        PlanWorker[] roomy =
                ids.stream()
                        .map(id -> imageWorker(id, 1000 * MB, false))
                        .toArray(PlanWorker[]::new);
        Placement textOnly = settle(Placement.EMPTY, roomy);
        roomy[ids.indexOf(capable)] = imageWorker(capable, 1000 * MB, true);
        assertThat(heads(settle(textOnly, roomy))).contains(capable);
    }

    @Test
    void aModelWithAProjectorIsServedAlthoughTheWorkerThatEncodesIsTooSmall() {
        footprint = FOOTPRINT.withProjector(new ProjectorProfile(10 * MB, MB, false, 0));
        assertThat(
                        heads(
                                settle(
                                        Placement.EMPTY,
                                        imageWorker("small", 100 * MB, true),
                                        worker("old", 1000 * MB, CURRENT))))
                .containsExactly("old");
    }

    private static Plan planEncoder(PlanWorker... workers) {
        LayerBytes none = LayerBytes.uniform(LAYERS, 0);
        MemoryProfile profile = new MemoryProfile(none, none, false, 0, 0, true);
        ModelFootprint encoder =
                new ModelFootprint(
                        FOOTPRINT.blockBytes(),
                        MB,
                        0,
                        MB,
                        true,
                        0,
                        0,
                        FOOTPRINT.buffers(),
                        profile);
        PlanModel model =
                PlanModelFixture.of(
                        "e@" + "0".repeat(64),
                        "e",
                        encoder,
                        new Cuts(LAYERS, LAYERS),
                        LlamaRelease.V0_5,
                        0,
                        true,
                        1);
        return Plan.next(
                new PlanInput(
                        List.of(workers),
                        List.of(),
                        List.of(model),
                        Placement.EMPTY,
                        SESSION_POSITIONS,
                        256));
    }

    @Test
    void anEncoderIsNeverAssignedToAWorkerThatDoesNotAnnounceSupport() {
        PlanWorker released = worker("released", 8000 * MB, traits());

        Plan alone = planEncoder(released);
        Plan mixed = planEncoder(released, worker("current", 1000 * MB, CURRENT));

        assertThat(alone.assignments()).isEmpty();
        assertThat(alone.shortfalls().toString()).contains("e is an encoder model");
        assertThat(mixed.assignments()).containsOnlyKeys("current");
    }

    private static Plan planTable(Map<String, Long> tensors, long diskBytes, WorkerTraits traits) {
        ModelFootprint withTable =
                ModelFootprint.of(tensors, 0, FOOTPRINT.buffers(), FOOTPRINT.profile());
        PlanModel model =
                PlanModelFixture.of(
                        "t@" + "0".repeat(64),
                        "t",
                        withTable,
                        new Cuts(LAYERS, 1),
                        LlamaRelease.V0_5,
                        0,
                        true,
                        1);
        PlanWorker worker =
                new PlanWorker(
                        "w",
                        2000 * MB,
                        4000 * MB,
                        LlamaRelease.V0_5,
                        List.of(),
                        List.of(),
                        true,
                        List.of(),
                        diskBytes,
                        GpuMemory.NONE,
                        traits,
                        new TreeMap<>());
        return Plan.next(
                new PlanInput(
                        List.of(worker),
                        List.of(),
                        List.of(model),
                        Placement.EMPTY,
                        SESSION_POSITIONS,
                        256));
    }

    @Test
    void aTableThatLlamaCppReadsFromDiskNeedsDiskSpaceAndNoMemory() {
        String table = ModelFootprint.PER_LAYER_EMBEDDING;
        Map<String, Long> large = Map.of(table, (4L << 30) + 1);
        Map<String, Long> small = Map.of(table, 4L << 30);
        Map<String, Long> gemma = Map.of(table, 5000 * MB, "per_layer_model_proj.weight", MB);
        WorkerTraits lazy = traits();

        assertThat(planTable(large, 6000 * MB, lazy).shortfalls()).isEmpty();
        assertThat(planTable(large, 3000 * MB, lazy).shortfalls()).as("small disk").isNotEmpty();

        assertThat(planTable(small, 6000 * MB, lazy).shortfalls()).isNotEmpty();
        assertThat(planTable(gemma, 6000 * MB, lazy).shortfalls()).isNotEmpty();
    }

    @Test
    void aCurrentArchitectureIsSplitAtItsSplitPointsAmongWorkersThatAnnounceSupport() {
        Cuts cuts = new Cuts(LAYERS, List.of(0, 7, 11));
        PlanModel model =
                PlanFixtures.denseModel(
                        "n@" + "0".repeat(64),
                        "n",
                        FOOTPRINT,
                        cuts,
                        LlamaRelease.V0_9,
                        3,
                        true,
                        1,
                        Integer.MAX_VALUE,
                        0,
                        false,
                        "future");
        Set<Capability> both = Set.of(Capability.FLASH_ATTENTION, Capability.V09_MODELS);
        WorkerTraits released = new WorkerTraits(both, Set.of("step35"), false, 0);
        WorkerTraits upgraded = new WorkerTraits(both, Set.of("future", "split:future"), false, 0);
        // A released worker has the same llama.cpp, but does not know the architecture.
        List<PlanWorker> workers =
                Stream.of("a", "b", "c", "released")
                        .map(id ->
                                new PlanWorker(id, 8000 * MB, 4000 * MB, LlamaRelease.V0_9)
                                        .withTraits(id.equals("released") ? released : upgraded))
                        .toList();

        Plan alone = firstPlan(List.of(workers.getLast()), model);
        Plan mixed = firstPlan(workers, model);

        // These have run the architecture whole, after a load test.
        WorkerTraits untested = new WorkerTraits(both, Set.of("future"), false, 0);
        List<PlanWorker> wholeOnly = workers.stream().map(one -> one.withTraits(untested)).toList();
        assertThat(firstPlan(wholeOnly, model).assignments()).isEmpty();

        // An FP8 model needs v0.9 even if an older llama.cpp knows its architecture.
        List<PlanWorker> older = List.of(worker("older", 8000 * MB, upgraded));
        assertThat(firstPlan(older, model).shortfalls().toString())
                .contains("no online worker can serve");
        assertThat(alone.assignments()).isEmpty();
        assertThat(alone.shortfalls().toString()).contains("knows the architecture future");
        assertThat(mixed.assignments()).containsOnlyKeys("a", "b", "c");
        assertThat(
                        mixed.assignments().values().stream()
                                .flatMap(List::stream)
                                .map(AssignedShard::span))
                .containsOnly(new Span(0, 7), new Span(7, 11), new Span(11, LAYERS));
    }

    private static Plan firstPlan(List<PlanWorker> workers, PlanModel model) {
        return Plan.next(
                new PlanInput(
                        workers,
                        List.of(),
                        List.of(model),
                        Placement.EMPTY,
                        SESSION_POSITIONS,
                        256));
    }

    private static boolean isServedWithout(Placement placement, String absent) {
        SortedSet<Span> spans = new TreeSet<>();
        placement
                .assignments()
                .forEach((id, shards) ->
                        shards.stream()
                                .filter(_ -> !id.equals(absent))
                                .forEach(shard -> spans.add(shard.span())));
        return Chains.minStages(LAYERS, spans) > 0;
    }

    @Test
    void twoLargeDonorsEachHoldEveryLayer() {
        for (minStages = 0; minStages <= 2; minStages++) {
            for (long speed : List.of(500 * MB, 4000 * MB, 40_000 * MB)) {
                PlanWorker a = worker("a", 8L << 30, CURRENT);
                PlanWorker b =
                        new PlanWorker("b", 8L << 30, speed, LlamaRelease.V0_5).withTraits(CURRENT);
                for (Placement placement :
                        List.of(
                                settle(Placement.EMPTY, a, b),
                                settle(settle(Placement.EMPTY, a), a, b))) {
                    assertThat(List.of("a", "b"))
                            .as("%s", placement)
                            .allMatch(lost -> isServedWithout(placement, lost));
                }
            }
        }
    }

    @Test
    void othersTakeOverBeforeAWorkersHoursEnd() {
        // Three of these make a chain with a small KV cache, and none can hold a replica of "a".
        PlanWorker[] small =
                Stream.of("b", "c", "d")
                        .map(id -> worker(id, 140 * MB, CURRENT))
                        .toArray(PlanWorker[]::new);
        AssignedShard whole = new AssignedShard("m@" + "0".repeat(64), WHOLE, SESSION_POSITIONS);
        Placement before = new Placement(1, 0, new TreeMap<>(Map.of("a", List.of(whole))));

        Placement after =
                settle(
                        before,
                        worker("a", needed(KvMode.F16), STOPPING),
                        small[0],
                        small[1],
                        small[2]);

        assertThat(after.of("a")).as("it serves until it goes").containsExactly(whole);
        assertThat(isServedWithout(after, "a")).as("%s", after).isTrue();
    }

    @Test
    void aWorkerThatStopsSoonGetsNoNewShards() {
        long bytes = needed(KvMode.F16);
        Placement before =
                settle(Placement.EMPTY, worker("a", bytes, CURRENT), worker("b", bytes, CURRENT));

        Placement after =
                settle(
                        before,
                        worker("a", bytes, STOPPING),
                        worker("b", bytes, STOPPING),
                        worker("c", bytes, CURRENT),
                        worker("d", bytes, STOPPING));

        assertThat(after.assignments())
                .as("no download for a worker that is about to go")
                .containsOnlyKeys("a", "b", "c");
    }

    @Test
    void aWorkerThatStopsSoonStillGetsAModelThatNoOtherCanServe() {
        assertThat(settle(Placement.EMPTY, worker("a", 1000 * MB, STOPPING)).of("a"))
                .extracting(AssignedShard::span)
                .containsExactly(WHOLE);
    }

    @Test
    void aWorkerThatIsShortOfMemoryKeepsTheFullContextInAnEightBitCache() {
        assertThat(needed(KvMode.Q8)).isLessThan(needed(KvMode.F16) - 80 * MB);

        Placement placement = settle(Placement.EMPTY, worker("a", needed(KvMode.Q8), CURRENT));

        assertThat(placement.of("a"))
                .extracting(AssignedShard::kvCells)
                .containsExactly(SESSION_POSITIONS);
        assertThat(FOOTPRINT.modeFor(WHOLE, SESSION_POSITIONS, needed(KvMode.Q8)))
                .isEqualTo(KvMode.Q8);
        assertThat(FOOTPRINT.modeFor(WHOLE, SESSION_POSITIONS, needed(KvMode.F16)))
                .isEqualTo(KvMode.F16);
    }

    @ParameterizedTest
    @CsvSource({"2, false", "3, false", "4, false", "3, true"})
    void cpusThatCanSplitAModelUseNoEightBitCache(int count, boolean oneByOne) {
        long lent = needed(KvMode.Q8);
        PlanWorker[] workers = new PlanWorker[count];
        Arrays.setAll(workers, i -> worker("w" + i, lent, CURRENT));

        Placement placement =
                settle(oneByOne ? settle(Placement.EMPTY, workers[0]) : Placement.EMPTY, workers);

        List<Span> exact =
                placement.assignments().values().stream()
                        .flatMap(List::stream)
                        .filter(shard -> shard.kvCells() >= SESSION_POSITIONS)
                        .filter(shard ->
                                FOOTPRINT.modeFor(shard.span(), shard.kvCells(), lent)
                                        == KvMode.F16)
                        .map(AssignedShard::span)
                        .toList();
        assertThat(Chains.minStages(LAYERS, exact)).as("%s", placement).isEqualTo(2);
    }

    @Test
    void aWorkerWithoutFlashAttentionIsPlannedByItsOwnFormulaAndDisplacesNoShard() {
        PlanWorker current = worker("a", needed(KvMode.F16), CURRENT);
        Placement before = settle(Placement.EMPTY, current);
        long olderBytes = needed(KvMode.LEGACY) - 1;

        Placement after = settle(before, current, worker("old", olderBytes, WorkerTraits.NONE));

        assertThat(after.of("a")).isEqualTo(before.of("a"));
        assertThat(after.of("old"))
                .isNotEmpty()
                .allMatch(shard ->
                        FOOTPRINT.memoryBytes(shard.span(), shard.kvCells(), KvMode.LEGACY)
                                <= olderBytes);
    }
}
