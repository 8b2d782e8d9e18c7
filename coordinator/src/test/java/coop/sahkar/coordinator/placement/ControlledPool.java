package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.cost.StageTime;
import coop.sahkar.coordinator.cost.Turn;
import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.ShardStatus.TurnCounts;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.state.AssignedShard;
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
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.testing.FootprintFixture;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Assertions;

/**
 * Drives a {@link PlacementController} without engines. A download and a load take one tick each. A
 * refused proposal fails the test.
 */
final class ControlledPool {

    static final long GB = 1_000_000_000;
    static final int CONTEXT = 16_384;
    private static final int MAX_SETTLE_TICKS = 100;

    final SortedMap<String, Machine> machines = new TreeMap<>();
    final SortedMap<String, ModelRecord> models = new TreeMap<>();
    final SortedSet<String> withoutSource = new TreeSet<>();
    final SortedSet<String> inOutage = new TreeSet<>();
    final SortedSet<String> guests = new TreeSet<>();
    final List<Object> trace = new ArrayList<>();
    private final SortedMap<String, Long> waitStarts = new TreeMap<>();
    PlacementController controller = new PlacementController(waitStarts, Assertions::fail);
    Placement placement = Placement.EMPTY;
    Distances distances = (_, _) -> 300;
    long now = 1_000_000_000;

    /** A donor's machine. */
    final class Machine {
        final String id;
        final Set<HeldShard> files = new LinkedHashSet<>();
        final Map<AssignedShard, Phase> shards = new LinkedHashMap<>();
        WorkerRecord record;
        State state = State.CONNECTED;
        GpuMemory gpu = GpuMemory.NONE;
        WorkerTraits traits = WorkerTraits.of(Capability.values());
        long diskBytes;
        boolean stalled;
        boolean failing;
        int sessions;
        int cachedTokens;
        long rowsComputed;

        /** The measured time per layer of a token; a prompt row takes a 25th. 0 for no report. */
        double layerNanos;

        private TurnCounts turns = TurnCounts.NONE;

        private Machine(WorkerRecord record) {
            this.id = record.id();
            this.record = record;
        }

        void stop() {
            state = State.GONE;
            shards.clear();
        }

        boolean isOnline() {
            return state == State.CONNECTED || state == State.LEAVING;
        }

        void finish(int count, Turn turn) {
            turns =
                    new TurnCounts(
                            turns.turns() + count,
                            turns.cachedTokens() + (long) count * turn.cachedTokens(),
                            turns.promptTokens() + (long) count * turn.promptTokens(),
                            turns.responseTokens() + (long) count * turn.responseTokens());
        }

        private void advance() {
            List<AssignedShard> assigned =
                    placement.of(id).stream()
                            .filter(shard -> traits.models().allows(shard.modelId()))
                            .toList();
            shards.keySet().retainAll(assigned);
            List<HeldShard> wanted = new ArrayList<>();
            for (AssignedShard shard : assigned) {
                wanted.add(new HeldShard(shard.modelId(), shard.span()));
                if (shards.get(shard) != Phase.SERVING) {
                    boolean stored = files.contains(wanted.getLast());
                    shards.put(
                            shard,
                            failing
                                    ? Phase.FAILED
                                    : stored && !stalled ? Phase.SERVING : Phase.FETCHING);
                }
            }
            wanted.addAll(controller.prefetches().getOrDefault(id, List.of()));
            for (HeldShard file : stalled || failing ? List.<HeldShard>of() : wanted) {
                files.add(file);
                List<HeldShard> evictable = new ArrayList<>(files);
                evictable.removeAll(wanted);
                evictable.add(file);
                while (diskBytes > 0 && storedBytes() > diskBytes) {
                    files.remove(evictable.removeFirst());
                }
            }
        }

        private long storedBytes() {
            return files.stream()
                    .mapToLong(file -> model(file.modelId()).footprint().weightBytes(file.span()))
                    .sum();
        }

        private WorkerPresence presence() {
            List<ShardStatus> reports = new ArrayList<>();
            shards.forEach((shard, phase) -> reports.add(report(shard, phase)));
            boolean known = state != State.AWAITED;
            return new WorkerPresence(
                    id,
                    state,
                    now,
                    isOnline() ? reports : List.of(),
                    placement.generation(),
                    Map.of(),
                    WorkerPresence.Reach.DIRECT,
                    "",
                    isOnline() ? List.copyOf(files) : List.of(),
                    known ? diskBytes : 0,
                    known ? gpu : GpuMemory.NONE,
                    known ? traits : WorkerTraits.NONE);
        }

        private ShardStatus report(AssignedShard shard, Phase phase) {
            int serves = phase == Phase.SERVING ? 1 : 0;
            double nanos = layerNanos * shard.span().length();
            return new ShardStatus(
                    shard.modelId(),
                    shard.span(),
                    phase,
                    0,
                    0,
                    "",
                    shard.kvCells(),
                    0,
                    serves * sessions,
                    0,
                    0,
                    nanos == 0 ? rowsComputed : now / 1000,
                    ShardStatus.TokenTimings.UNKNOWN,
                    new ShardStatus.RepairStats(0, 0, 0),
                    new ShardStatus.PrefixCacheStats(0, serves * cachedTokens, 0),
                    ShardStatus.Draft.NONE,
                    ShardStatus.Projector.NONE,
                    nanos == 0 ? null : new StageTime(nanos, 0, nanos, nanos / 25, 0, 512),
                    turns,
                    null,
                    ShardStatus.Flex.NONE);
        }
    }

    Machine join(String id, double gigabytes, int gigabytesPerSecond) {
        Machine machine =
                new Machine(Fixtures.worker(id, (long) (gigabytes * GB), gigabytesPerSecond * GB));
        machines.put(id, machine);
        return machine;
    }

    Machine joinAsGuest(String id, double gigabytes, int gigabytesPerSecond) {
        guests.add(id);
        return join(id, gigabytes, gigabytesPerSecond);
    }

    List<Machine> members() {
        return machines.values().stream().filter(machine -> !guests.contains(machine.id)).toList();
    }

    /** Publishes a pinned model, and returns its id. A layer has 1 GB, and 0.27 GB of KV cache. */
    String publish(String name, int layers, int minStages) {
        ModelManifest manifest =
                ManifestReader.read(
                        Fixtures.manifest(name, layers).toBuilder()
                                .setContextLength(CONTEXT)
                                .build()
                                .toByteArray());
        ModelFootprint footprint =
                FootprintFixture.of(
                        Collections.nCopies(layers, GB),
                        GB / 100,
                        GB / 100,
                        false,
                        0,
                        16_384,
                        ShardBuffers.of(4096, 1000, 1));
        models.put(
                manifest.id(),
                new ModelRecord(
                        manifest,
                        footprint,
                        List.of(),
                        minStages,
                        models.size(),
                        0,
                        "",
                        CONTEXT,
                        "",
                        true,
                        PublicationPhase.CURRENT,
                        ModelUsage.NONE));
        return manifest.id();
    }

    ModelRecord model(String id) {
        return Objects.requireNonNull(models.get(id));
    }

    /** Restarts the coordinator, which awaits all workers for a moment. */
    void restart() {
        controller = new PlacementController(waitStarts, Assertions::fail);
        Map<Machine, State> states = new LinkedHashMap<>();
        machines.values().forEach(machine -> states.put(machine, machine.state));
        machines.values().forEach(machine -> machine.state = State.AWAITED);
        tick(1);
        states.forEach((machine, state) -> machine.state = state);
    }

    /**
     * Lets the workers follow, and the controller decide. Returns true if the placement changed.
     */
    boolean tick(int seconds) {
        machines.values().stream().filter(Machine::isOnline).forEach(Machine::advance);
        Placement before = placement;
        now += seconds * 1000L;
        decide();
        now += PlacementController.MAX_DEBOUNCE_MILLIS;
        decide();
        return placement.generation() != before.generation();
    }

    private void decide() {
        for (Command command : controller.decide(snapshot())) {
            if (command instanceof Command.AdoptPlacement(Placement next)) {
                trace.add(next.assignments());
                trace.add(controller.moves());
                if (!guests.isEmpty()) {
                    ProposalCheck.violation(snapshot(), next).ifPresent(Assertions::fail);
                }
                placement = next;
            }
        }
    }

    PlacementSnapshot snapshot() {
        SortedMap<String, WorkerRecord> records = new TreeMap<>();
        SortedMap<String, WorkerPresence> presence = new TreeMap<>();
        machines.forEach((id, machine) -> records.put(id, machine.record));
        machines.forEach((id, machine) -> presence.put(id, machine.presence()));
        PoolState state =
                PoolStateFixture.of(
                        Policy.DEFAULT, records, models, placement, new TreeMap<>(), List.of());
        return new PlacementSnapshot(
                guests.isEmpty() ? state : PoolStateFixture.withGuests(state, guests),
                presence,
                withoutSource,
                true,
                now,
                distances,
                now,
                inOutage,
                _ -> 0);
    }

    void run(int ticks, int seconds) {
        IntStream.range(0, ticks).forEach(_ -> tick(seconds));
    }

    /** Ticks until every model is on its target. */
    void settle() {
        for (int ticks = 0; tick(60) || !controller.moves().isEmpty(); ticks++) {
            if (ticks == MAX_SETTLE_TICKS) {
                throw new AssertionError("the pool does not settle: " + controller.moves());
            }
        }
    }

    /** Returns the context that the connected machines serve; 0 for none. */
    int context(String modelId) {
        return context(modelId, machines.values());
    }

    int context(String modelId, Collection<Machine> some) {
        Map<Span, Integer> cells = new TreeMap<>();
        for (Machine machine : some) {
            machine.shards.forEach((shard, phase) -> {
                if (phase == Phase.SERVING && shard.modelId().equals(modelId)) {
                    cells.merge(shard.span(), Math.min(CONTEXT, shard.kvCells()), Math::max);
                }
            });
        }
        return Chains.maxKvCells(model(modelId).manifest().blockCount(), cells);
    }

    Move move(String modelId) {
        return Objects.requireNonNull(controller.moves().get(modelId), "the model has no move");
    }
}
