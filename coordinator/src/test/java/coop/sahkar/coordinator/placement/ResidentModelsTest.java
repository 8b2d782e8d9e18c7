package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.testing.FootprintFixture;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** Which models get the memory of workers that can hold two of them. */
class ResidentModelsTest {
    private static final long MB = 1_000_000;

    private final Map<String, Set<HeldShard>> disks = new TreeMap<>();
    private Placement current = Placement.EMPTY;
    private List<String> workers = List.of("w1", "w2", "w3");
    private Set<String> busy = Set.of();
    private Set<String> expired = Set.of();

    /** The model "huge" fits nowhere; the others have 1 GB of weights. */
    private static PlanModel model(String name) {
        ModelFootprint footprint =
                FootprintFixture.of(
                        Collections.nCopies(20, (name.equals("huge") ? 500 : 50) * MB),
                        MB,
                        MB,
                        false,
                        0,
                        256,
                        ShardBuffers.of(64, 1000, 1));
        return PlanFixtures.denseModel(
                name,
                name,
                footprint,
                new Cuts(20, 1),
                LlamaRelease.B4916,
                0,
                true,
                1,
                4096,
                0,
                true,
                "llama");
    }

    /** Plans once; the models that are not in {@code order} are pinned. */
    private Plan plan(List<String> models, String... order) {
        List<PlanWorker> serving =
                workers.stream()
                        .map(id ->
                                new PlanWorker(id, 900 * MB, 4000 * MB, LlamaRelease.B4916)
                                        .serving(current.of(id))
                                        .withOnDisk(List.copyOf(disks.getOrDefault(id, Set.of()))))
                        .toList();
        Map<Activity.WorkerShard, Activity.Use> uses = new LinkedHashMap<>();
        for (String id : workers) {
            for (AssignedShard shard : current.of(id)) {
                uses.put(
                        new Activity.WorkerShard(id, shard.modelId(), shard.span()),
                        new Activity.Use(busy.contains(shard.modelId()), false, 0));
            }
        }
        return Plan.next(
                new PlanInput(
                        serving,
                        List.of(),
                        models.stream().map(ResidentModelsTest::model).toList(),
                        current,
                        4096,
                        256),
                new LoadOrder(List.of(order), placed(), expired, true),
                new Activity(0, uses, Map.of(), Map.of()));
    }

    private Plan settle(List<String> models, String... order) {
        for (int step = 0; step < 12; step++) {
            Plan result = plan(models, order);
            boolean downloaded = false;
            for (var worker : result.step().prefetches().entrySet()) {
                downloaded |= disk(worker.getKey()).addAll(worker.getValue());
            }
            if (!downloaded && result.assignments().equals(current.assignments())) {
                return result;
            }
            current =
                    new Placement(
                            current.generation() + 1, current.generation(), result.assignments());
            current.assignments()
                    .forEach((id, shards) ->
                            shards.forEach(shard ->
                                    disk(id).add(new HeldShard(shard.modelId(), shard.span()))));
        }
        throw new AssertionError("the placement does not converge");
    }

    private Set<HeldShard> disk(String workerId) {
        return disks.computeIfAbsent(workerId, _ -> new LinkedHashSet<>());
    }

    private Set<String> placed() {
        return current.assignments().values().stream()
                .flatMap(List::stream)
                .map(AssignedShard::modelId)
                .collect(Collectors.toSet());
    }

    @Test
    void theLastInTheOrderGivesWayAndIsNoShortfall() {
        List<String> all = List.of("a", "b", "c");
        settle(all, "a", "b", "c");
        assertThat(placed()).containsOnly("a", "b");
        assertThat(settle(all, "c", "b", "a").shortfalls()).isEmpty();
        assertThat(placed()).containsOnly("b", "c");
    }

    @Test
    void aPinnedModelStaysAndOneThatFitsNowhereEvictsNothing() {
        List<String> all = List.of("a", "b", "huge", "pinned");
        settle(all, "a", "b", "huge");
        Plan result = settle(all, "huge", "b", "a");
        assertThat(placed()).containsOnly("pinned", "b");
        assertThat(result.shortfalls()).containsOnlyKeys("huge");
        assertThat(result.shortfalls().get("huge")).contains("more memory", "sahkar models unpin");
    }

    @Test
    void aBusyModelIsDrainedBeforeItIsUnloaded() {
        List<String> all = List.of("a", "b", "c");
        settle(all, "a", "b", "c");
        busy = Set.of("a", "b");
        assertThat(settle(all, "c", "b", "a").step().draining()).containsOnly("a");
        assertThat(placed()).containsOnly("a", "b");
        busy = Set.of("b");
        assertThat(settle(all, "c", "b", "a").step().draining()).isEmpty();
        assertThat(placed()).containsOnly("b", "c");
    }

    @Test
    void aDrainDoesNotHoldBackAModelThatFitsBesideIt() {
        workers = List.of("w1", "w2");
        settle(List.of("a"), "a");
        busy = Set.of("a");
        expired = Set.of("a");
        workers = List.of("v1", "v2", "w1", "w2");

        assertThat(settle(List.of("a", "b"), "b", "a").step().draining()).containsOnly("a");
        assertThat(placed()).containsOnly("a", "b");
    }

    @Test
    void anExpiredModelIsUnloadedAlthoughMemoryIsFree() {
        settle(List.of("a"), "a");
        expired = Set.of("a");
        assertThat(settle(List.of("a"), "a").shortfalls()).isEmpty();
        assertThat(placed()).isEmpty();
    }

    @Test
    void aModelIsLoadedFromTheDisksEvenIfAnotherLayoutWouldBeBetter() {
        workers = List.of("w1", "w2");
        settle(List.of("a"), "a");
        current = Placement.EMPTY;
        workers = List.of("w0", "w00", "w1", "w2");
        List<Span> stored = new ArrayList<>();
        plan(List.of("a"), "a")
                .assignments()
                .forEach((id, shards) ->
                        shards.stream()
                                .filter(shard ->
                                        disks.getOrDefault(id, Set.of())
                                                .contains(new HeldShard("a", shard.span())))
                                .forEach(shard -> stored.add(shard.span())));
        assertThat(Chains.minStages(20, stored)).isPositive();
    }

    @Test
    void aNewlyPinnedModelWaitsForABusyOneWithoutAShortfall() {
        List<String> all = List.of("a", "b", "c");
        settle(all, "a", "b", "c");
        busy = Set.of("a", "b");

        Plan result = settle(all, "a", "b");

        assertThat(result.step().draining()).containsOnly("b");
        assertThat(result.shortfalls()).isEmpty();
        assertThat(placed()).containsOnly("a", "b");
    }

    @Test
    void aModelWhoseCacheARepairHasShrunkIsLoadedAgain() {
        List<String> all = List.of("a", "b", "c");
        settle(all, "a", "b", "c");
        SortedMap<String, List<AssignedShard>> shrunk = new TreeMap<>(current.assignments());
        shrunk.replaceAll((_, shards) ->
                shards.stream()
                        .map(shard -> shard.modelId().equals("a") ? shard.withKvCells(2048) : shard)
                        .toList());
        current = new Placement(current.generation() + 1, current.generation(), shrunk);

        settle(all, "a", "b", "c");

        assertThat(placed()).containsOnly("a", "b");
        assertThat(current.assignments().values().stream().flatMap(List::stream))
                .allSatisfy(shard -> assertThat(shard.kvCells()).isGreaterThanOrEqualTo(4096));
    }
}
