package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.liveness.WorkerPresenceFixture;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Footprints;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.ModelUsage;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.coordinator.state.PublicationPhase;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.LongFunction;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** How long running sessions and cached chats keep a shard, or a model, in memory. */
class ShardsInUseTest {
    private static final long START_MILLIS = 1_000_000_000;
    private static final int NEVER = 2 * 3600;
    private static final int CELLS = 65_536;
    private static final Span ALL = new Span(0, 6);
    private static final ModelManifest AGENTS = Fixtures.model("agents", 6);
    private static final ModelManifest OTHER = Fixtures.model("other", 6);

    private static ShardStatus shard(
            ShardStatus.Phase phase, Span span, int sessions, int reserved, int cached) {
        return new ShardStatus(
                AGENTS.id(),
                span,
                phase,
                0,
                0,
                "",
                CELLS,
                reserved,
                sessions,
                0,
                0,
                0,
                ShardStatus.TokenTimings.UNKNOWN,
                new ShardStatus.RepairStats(0, 0, 0),
                new ShardStatus.PrefixCacheStats(cached > 0 ? 1 : 0, cached, 0),
                ShardStatus.Draft.NONE,
                ShardStatus.Projector.NONE,
                null,
                ShardStatus.TurnCounts.NONE,
                null,
                ShardStatus.Flex.NONE);
    }

    private static ShardStatus serving(Span span, int sessions, int cached) {
        return shard(ShardStatus.Phase.SERVING, span, sessions, 0, cached);
    }

    private static ModelRecord model(ModelManifest manifest, boolean pinned, ModelUsage usage) {
        return new ModelRecord(
                manifest,
                Footprints.of(manifest),
                List.of("http://models.example/m.gguf"),
                0,
                0,
                0,
                "",
                0,
                "",
                pinned,
                PublicationPhase.CURRENT,
                usage);
    }

    /** Each worker is assigned the one shard that it reports, and has no room for another. */
    private static PlacementSnapshot snapshot(
            Policy policy, List<ModelRecord> models, Map<String, ShardStatus> shards, long second) {
        long now = START_MILLIS + 1000 * second;
        SortedMap<String, WorkerRecord> workers = new TreeMap<>();
        SortedMap<String, WorkerPresence> presence = new TreeMap<>();
        SortedMap<String, List<AssignedShard>> placed = new TreeMap<>();
        shards.forEach((id, shard) -> {
            long memory = Footprints.of(AGENTS).memoryBytes(shard.span(), CELLS, KvMode.LEGACY);
            workers.put(id, Fixtures.worker(id, memory, 1L << 30));
            presence.put(
                    id,
                    WorkerPresenceFixture.of(
                            id, State.CONNECTED, now, List.of(shard), 0, Map.of()));
            placed.put(id, List.of(new AssignedShard(shard.modelId(), shard.span(), CELLS)));
        });
        SortedMap<String, ModelRecord> byId = new TreeMap<>();
        models.forEach(model -> byId.put(model.id(), model));
        PoolState state =
                PoolStateFixture.of(
                        policy,
                        workers,
                        byId,
                        new Placement(1, 0, placed),
                        new TreeMap<>(),
                        List.of());
        return PlacementSnapshotFixture.of(state, presence, new TreeSet<>(), true, now);
    }

    /** Returns the second at which worker c loses a shard that the plan does not have. */
    private static long unloadSecond(LongFunction<ShardStatus> half, ModelRecord... others) {
        List<ModelRecord> models =
                Stream.concat(Stream.of(model(AGENTS, true, ModelUsage.NONE)), Stream.of(others))
                        .toList();
        ReportHistory history = new ReportHistory();
        List<AssignedShard> whole = List.of(new AssignedShard(AGENTS.id(), ALL, CELLS));
        SortedMap<String, List<AssignedShard>> planned = new TreeMap<>(Map.of("a", whole));
        for (ModelRecord other : others) {
            planned.put("c", List.of(new AssignedShard(other.id(), ALL, CELLS)));
        }
        for (long second = 0; second < NEVER; second += 10) {
            PlacementSnapshot snapshot =
                    snapshot(
                            Policy.DEFAULT,
                            models,
                            Map.of("a", serving(ALL, 0, 0), "c", half.apply(second)),
                            second);
            if (step(history, planned, snapshot).equals(planned)) {
                return second;
            }
        }
        return NEVER;
    }

    /** Takes a step towards these primary chains, which are on their disks. */
    private static Map<String, List<AssignedShard>> step(
            ReportHistory history,
            Map<String, List<AssignedShard>> planned,
            PlacementSnapshot snapshot) {
        history.observe(snapshot, List.copyOf(snapshot.presence().values()));
        PlanInput input = PlanInputBuilder.build(snapshot, Set.of(), history);
        Map<String, Target.Resident> residents = new TreeMap<>();
        List<PlanWorker> workers = new ArrayList<>();
        for (PlanWorker worker : input.workers()) {
            List<HeldShard> stored = new ArrayList<>(List.of(new HeldShard(AGENTS.id(), ALL)));
            planned.getOrDefault(worker.id(), List.of())
                    .forEach(shard -> stored.add(new HeldShard(shard.modelId(), shard.span())));
            workers.add(worker.withOnDisk(stored));
            for (AssignedShard shard : planned.getOrDefault(worker.id(), List.of())) {
                residents
                        .computeIfAbsent(
                                shard.modelId(),
                                _ ->
                                        new Target.Resident(
                                                new ArrayList<>(), false, PlanModel.Absence.NONE))
                        .primary()
                        .add(new Replica(worker, shard));
            }
        }
        Target target =
                new Target(
                        new TreeMap<>(planned),
                        residents,
                        List.of(),
                        new TreeMap<>(),
                        new TreeMap<>());
        Activity activity =
                new Activity(
                        snapshot.unixMillis(),
                        history.uses(),
                        Map.of(AGENTS.id(), START_MILLIS),
                        Map.of());
        return new StepBuilder(target, input.withWorkers(workers), activity).build().assignments();
    }

    @ParameterizedTest
    @CsvSource({"0, 0, true", "1, 0, false", "0, 1, false"})
    void theWorkersOfAReloadWaitTogether(int headSessions, int tailSessions, boolean reloads) {
        PlacementSnapshot snapshot =
                snapshot(
                        Policy.DEFAULT,
                        List.of(model(AGENTS, true, ModelUsage.NONE)),
                        Map.of(
                                "a", serving(new Span(0, 3), headSessions, 0),
                                "b", serving(new Span(3, 6), tailSessions, 0)),
                        0);
        Map<String, List<AssignedShard>> planned =
                Map.of(
                        "a", List.of(new AssignedShard(AGENTS.id(), new Span(0, 4), CELLS)),
                        "b", List.of(new AssignedShard(AGENTS.id(), new Span(4, 6), CELLS)));

        assertThat(step(new ReportHistory(), planned, snapshot))
                .isEqualTo(reloads ? planned : snapshot.state().placement().assignments());
    }

    @ParameterizedTest
    @CsvSource({"0, 0, 0", "0, 500, 0", "600, 0, 600", "600, 40000, 890", "9999, 0, 3600"})
    void aShardIsUnloadedOnceItsChatsAreIdle(int busySeconds, int cached, long expectedSecond) {
        assertThat(unloadSecond(s -> serving(new Span(0, 3), s < busySeconds ? 1 : 0, cached)))
                .isEqualTo(expectedSecond);
    }

    /** The coordinator subtracts an ended session at once, and its cells a report later. */
    @Test
    void aLongChatKeepsItsShardBetweenItsLastTokenAndTheNextReport() {
        Span half = new Span(0, 3);
        LongFunction<ShardStatus> reports =
                second ->
                        second <= 600
                                ? shard(
                                        ShardStatus.Phase.SERVING,
                                        half,
                                        second < 600 ? 1 : 0,
                                        40_000,
                                        0)
                                : serving(half, 0, 40_000);

        assertThat(unloadSecond(reports)).isEqualTo(890);
    }

    @Test
    void aModelThatIsNotServedDoesNotWait() {
        assertThat(
                        unloadSecond(
                                _ -> serving(new Span(0, 3), 1, 40_000),
                                model(OTHER, true, ModelUsage.NONE)))
                .isZero();
    }

    @ParameterizedTest
    @CsvSource({"0, false", "1, true"})
    void theControllerProposesNoPlanThatUnloadsABusyShard(int sessions, boolean kept) {
        // After a loss, three workers have the second half, and only one has the first.
        ShardStatus tail = serving(new Span(3, 6), sessions, 0);
        Map<String, ShardStatus> shards =
                Map.of("a", serving(new Span(0, 3), sessions, 0), "b", tail, "c", tail, "d", tail);
        List<ModelRecord> models = List.of(model(AGENTS, true, ModelUsage.NONE));
        PlacementController controller = new PlacementController(new TreeMap<>(), Assertions::fail);
        boolean unloaded = false;
        for (int second = 0; second < 5; second++) {
            for (Command command :
                    controller.decide(snapshot(Policy.DEFAULT, models, shards, second))) {
                Placement next = ((Command.AdoptPlacement) command).placement();
                AssignedShard old = new AssignedShard(AGENTS.id(), tail.span(), CELLS);
                unloaded |= Stream.of("b", "c", "d").anyMatch(id -> !next.of(id).contains(old));
            }
        }
        assertThat(unloaded).isEqualTo(!kept);
    }

    /** Workers a, b and c serve what they are assigned, unless b is offline. */
    private static SortedMap<String, WorkerPresence> presenceOf(
            Placement placement, int cached, boolean offline, long now) {
        SortedMap<String, WorkerPresence> presence = new TreeMap<>();
        for (String id : List.of("a", "b", "c")) {
            List<ShardStatus> shards =
                    placement.of(id).stream().map(s -> serving(s.span(), 0, cached)).toList();
            presence.put(
                    id,
                    WorkerPresenceFixture.of(
                            id, State.CONNECTED, now, shards, placement.generation(), Map.of()));
        }
        if (offline) {
            presence.put(
                    "b",
                    WorkerPresenceFixture.of(
                            "b", State.GONE, START_MILLIS, List.of(), 0, Map.of()));
        }
        return presence;
    }

    /** Three workers hold a third each, and any two have the memory for the model. */
    @ParameterizedTest
    @CsvSource({
        "40000, true, 60, true",
        "40000, true, 400, false",
        "40000, false, 60, false", // a crash
        "500, true, 60, false"
    })
    void onlyLongChatsKeepTheirBoundariesThroughAShortOutage(
            int cached, boolean silent, int outageSeconds, boolean kept) {
        Map<String, Span> thirds =
                Map.of("a", new Span(0, 2), "b", new Span(2, 4), "c", new Span(4, 6));
        long memory = Footprints.of(AGENTS).memoryBytes(new Span(0, 4), CELLS, KvMode.LEGACY);
        SortedMap<String, WorkerRecord> workers = new TreeMap<>();
        SortedMap<String, List<AssignedShard>> before = new TreeMap<>();
        thirds.forEach((id, span) -> {
            workers.put(id, Fixtures.worker(id, memory, 1L << 30));
            before.put(id, List.of(new AssignedShard(AGENTS.id(), span, CELLS)));
        });
        SortedMap<String, ModelRecord> models =
                new TreeMap<>(Map.of(AGENTS.id(), model(AGENTS, true, ModelUsage.NONE)));
        Placement placement = new Placement(1, 0, before);
        PlacementController controller = new PlacementController(new TreeMap<>(), Assertions::fail);
        boolean unloaded = false;
        for (int second = 0; second < outageSeconds + 30; second++) {
            long now = START_MILLIS + 1000L * second;
            boolean offline = second < outageSeconds;
            SortedMap<String, WorkerPresence> presence =
                    presenceOf(placement, cached, offline, now);
            boolean outage = offline && silent && now - START_MILLIS < AbsenceGrace.OUTAGE_MILLIS;
            PoolState state =
                    PoolStateFixture.of(
                            Policy.DEFAULT, workers, models, placement, new TreeMap<>(), List.of());
            for (Command command :
                    controller.decide(
                            new PlacementSnapshot(
                                    state,
                                    presence,
                                    new TreeSet<>(),
                                    true,
                                    now,
                                    Distances.NONE,
                                    now,
                                    new TreeSet<>(outage ? Set.of(AGENTS.id()) : Set.of()),
                                    _ -> 0))) {
                placement = ((Command.AdoptPlacement) command).placement();
            }
            for (String id : List.of("a", "c")) {
                unloaded |= !placement.of(id).containsAll(before.get(id));
            }
        }

        assertThat(unloaded).isEqualTo(!kept);
        if (kept) {
            assertThat(placement.of("b")).extracting(AssignedShard::span).contains(thirds.get("b"));
        }
    }

    /** The other model waits from the moment at which the agents' model has loaded. */
    @ParameterizedTest
    @CsvSource({
        "true, 2, 10, 11",
        "true, 160, 10, 169",
        "false, 2, 10, 211",
        "true, 160, 9999, 800",
        "false, 323, 9999, 900"
    })
    void aModelGivesWayAfterATimeThatFollowsTheCostOfAReload(
            boolean cacheOnDisk, int loadSeconds, int busySeconds, long expectedSecond) {
        Policy policy = cacheOnDisk ? Policy.DEFAULT : Policy.INITIAL;
        LoadOrderBuilder builder = new LoadOrderBuilder();
        long second = -loadSeconds - 1L;
        for (; second < NEVER; second++) {
            long now = START_MILLIS + 1000 * second;
            ModelUsage waiting = new ModelUsage(now, ModelUsage.NO_KEEP_ALIVE, START_MILLIS, now);
            ShardStatus shard =
                    second >= 0
                            ? serving(ALL, second < busySeconds ? 1 : 0, 40_000)
                            : shard(
                                    second < 1 - loadSeconds
                                            ? ShardStatus.Phase.FETCHING
                                            : ShardStatus.Phase.LOADING,
                                    ALL,
                                    0,
                                    0,
                                    0);
            List<ModelRecord> models =
                    List.of(
                            model(AGENTS, false, ModelUsage.NONE),
                            model(OTHER, false, second < 0 ? ModelUsage.NONE : waiting));
            PlacementSnapshot snapshot = snapshot(policy, models, Map.of("a", shard), second);
            LoadOrder order =
                    builder.build(
                            snapshot,
                            List.copyOf(snapshot.presence().values()),
                            Set.of(),
                            Set.of());
            if (order.models().getFirst().equals(OTHER.id())) {
                break;
            }
        }
        assertThat(second).isEqualTo(expectedSecond);
    }
}
