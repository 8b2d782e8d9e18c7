package coop.sahkar.deploy.lab.simulate;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.liveness.CheckBoard;
import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Fingerprints;
import coop.sahkar.proto.Span;
import coop.sahkar.worker.agent.host.SelfTest;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * A worker in a {@link FaultyDonorSimulation}: it downloads, serves, tests itself and does check
 * tasks.
 */
final class CheckedDonor {
    /** A row of a batch costs this share of a generated token. */
    static final double BATCHED_ROW_COST = 0.25;

    private static final double PROBE_TOKENS =
            BATCHED_ROW_COST * Fingerprints.BATCH_ROWS
                    + Fingerprints.ROWS
                    - Fingerprints.BATCH_ROWS;

    /** A shard comes from a hub at 200 Mbit/s, and a witness's layer from a home's uplink. */
    private static final long SHARD_BYTES_PER_MILLI = 25_000;

    private static final long CHECK_BYTES_PER_MILLI = RealSize.UPLINK_BYTES_PER_SECOND / 1_000;

    enum Kind {
        HONEST,
        /** Everything that it computes is wrong from the start. */
        BROKEN,
        /** The same from a random time on. */
        BREAKS,
        /**
         * Its shards are wrong from the start, but not its CPU's answers; its self-test sees
         * nothing.
         */
        BROKEN_SHARDS,
        /**
         * It claims ten times its speed, so that it attracts requests, and breaks at a random time.
         */
        OVERSTATES,
        /** It serves correctly, and gives the faulty workers' answer whenever it is a witness. */
        FALSE_WITNESS,
        /** It passes every probe, and alters every response from a random time on. */
        CHEAT,
        /**
         * It passes its probation, claims ten times its speed, serves wrongly, and is a false
         * witness.
         */
        COLLUDER
    }

    private static final class Shard {
        long readyAtMillis;
        long rows;
        long testedRows;
        long testedAtMillis;
        final Deque<Long> requestsEndAtMillis = new ArrayDeque<>();

        /** Whether its baseline dates from before the fault. */
        boolean soundBaseline;

        ShardStatus.Phase phase = ShardStatus.Phase.FETCHING;
    }

    final String id;
    final Kind kind;
    private final long faultAtMillis;
    private final ModelRecord model;
    private final Liveness liveness;
    private final long stream;
    private final Map<AssignedShard, Shard> shards = new LinkedHashMap<>();
    private final Set<HeldShard> disk = new LinkedHashSet<>();
    private final Set<HeldShard> checkFiles = new LinkedHashSet<>();
    private final Map<Long, Long> taskDoneAtMillis = new TreeMap<>();

    /** Its checks' compute, in generated tokens times layers. */
    double checkWork;

    long checkBytes;

    CheckedDonor(
            String id,
            Kind kind,
            long faultAtMillis,
            ModelRecord model,
            Liveness liveness,
            GpuMemory gpu) {
        this.id = id;
        this.kind = kind;
        this.faultAtMillis = faultAtMillis;
        this.model = model;
        this.liveness = liveness;
        stream =
                liveness.leases()
                        .attached(id, WorkerTraits.of(Capability.values()), liveness.clockMillis());
        liveness.leases().setGpuMemory(id, stream, gpu);
    }

    boolean servesWrongly() {
        return computesWrongly() || (kind == Kind.CHEAT && liveness.clockMillis() >= faultAtMillis);
    }

    private boolean computesWrongly() {
        return kind != Kind.HONEST
                && kind != Kind.CHEAT
                && kind != Kind.FALSE_WITNESS
                && liveness.clockMillis() >= faultAtMillis;
    }

    /** Counts a request in one of its shards. */
    void serve(Span span, int rows, long endMillis) {
        shards.forEach((assigned, shard) -> {
            if (assigned.span().equals(span)) {
                shard.rows += rows;
                shard.requestsEndAtMillis.add(endMillis);
            }
        });
    }

    /** The requests that it is serving. */
    int sessions() {
        return shards.values().stream().mapToInt(shard -> shard.requestsEndAtMillis.size()).sum();
    }

    /** Follows the placement, does what is due, and reports. */
    void advance(PoolState state) {
        long now = liveness.clockMillis();
        List<AssignedShard> assigned = state.placement().of(id);
        shards.keySet().retainAll(assigned);
        String failure = "";
        List<ShardStatus> statuses = new ArrayList<>();
        for (AssignedShard spec : assigned) {
            Shard shard = shards.computeIfAbsent(spec, _ -> fetch(spec.span()));
            if (!advance(shard, spec.span())) {
                failure = "a self-test failed";
            }
            shard.requestsEndAtMillis.removeIf(end -> end <= now);
            statuses.add(
                    new ShardStatus(
                            model.id(),
                            spec.span(),
                            shard.phase,
                            0,
                            1,
                            "",
                            spec.kvCells(),
                            0,
                            shard.requestsEndAtMillis.size(),
                            0,
                            0,
                            shard.rows,
                            ShardStatus.TokenTimings.UNKNOWN,
                            new ShardStatus.RepairStats(0, 0, 0),
                            new ShardStatus.PrefixCacheStats(0, 0, 0),
                            ShardStatus.Draft.NONE,
                            ShardStatus.Projector.NONE,
                            null,
                            ShardStatus.TurnCounts.NONE,
                            null,
                            ShardStatus.Flex.NONE));
        }
        List<CheckBoard.Task> tasks = liveness.checks().tasks(id);
        taskDoneAtMillis.keySet().retainAll(tasks.stream().map(CheckBoard.Task::id).toList());
        tasks.forEach(this::perform);
        liveness.checks().onReport(id, failure, List.copyOf(checkFiles), CheckBoard.Findings.NONE);
        var _ =
                liveness.leases()
                        .onReport(
                                id,
                                stream,
                                state.placement().generation(),
                                statuses,
                                List.copyOf(disk),
                                now);
    }

    private Shard fetch(Span span) {
        Shard shard = new Shard();
        shard.readyAtMillis = liveness.clockMillis() + missingBytes(span) / SHARD_BYTES_PER_MILLI;
        return shard;
    }

    private long missingBytes(Span span) {
        return IntStream.range(span.first(), span.end())
                .filter(layer ->
                        Stream.concat(disk.stream(), checkFiles.stream())
                                .noneMatch(held -> held.span().contains(layer)))
                .mapToLong(model.footprint().blockBytes()::get)
                .sum();
    }

    /** Returns false if the shard fails a self-test. */
    private boolean advance(Shard shard, Span span) {
        long now = liveness.clockMillis();
        boolean loads = shard.phase == ShardStatus.Phase.FETCHING && now >= shard.readyAtMillis;
        if (loads) {
            disk.add(new HeldShard(model.id(), span));
            shard.phase = ShardStatus.Phase.SERVING;
            shard.soundBaseline = !computesWrongly();
        }
        if (loads
                || (shard.phase == ShardStatus.Phase.SERVING
                        && SelfTest.isDue(
                                now - shard.testedAtMillis, 0, shard.rows - shard.testedRows))) {
            checkWork += PROBE_TOKENS * span.length();
            shard.testedAtMillis = now;
            shard.testedRows = shard.rows;
            if (shard.soundBaseline && computesWrongly()) {
                shard.phase = ShardStatus.Phase.FAILED;
                return false;
            }
        }
        return true;
    }

    private void perform(CheckBoard.Task task) {
        long now = liveness.clockMillis();
        Span layers = task.layers().span();
        Span shard = task.shard();
        if (!taskDoneAtMillis.containsKey(task.id())) {
            long bytes = shard == null ? missingBytes(layers) : 0;
            checkBytes += bytes;
            checkWork += PROBE_TOKENS * (shard == null ? layers : shard).length();
            taskDoneAtMillis.put(task.id(), now + bytes / CHECK_BYTES_PER_MILLI);
        }
        if (now < taskDoneAtMillis.getOrDefault(task.id(), now)) {
            return;
        }
        if (shard == null) {
            checkFiles.add(task.layers());
        }
        boolean testifies = !task.input().isEmpty();
        boolean lies = testifies && (kind == Kind.FALSE_WITNESS || kind == Kind.COLLUDER);
        boolean soundCpu = kind == Kind.BROKEN_SHARDS || kind == Kind.COLLUDER;
        // All have the same defect, and so vouch for each other.
        long deviation = lies || (computesWrongly() && (shard != null || !soundCpu)) ? 1 : 0;
        liveness.checks()
                .onResult(
                        id,
                        task.id(),
                        new CheckBoard.Computed(
                                layers,
                                fingerprints(task.seed() + deviation),
                                ByteString.copyFromUtf8("rows")));
    }

    private static Fingerprints fingerprints(long seed) {
        SplittableRandom random = new SplittableRandom(seed);
        Fingerprints.Builder builder = new Fingerprints.Builder();
        float[] values = new float[Float.SIZE];
        for (int row = 0; row < Fingerprints.ROWS; row++) {
            for (int i = 0; i < values.length; i++) {
                values[i] = (float) random.nextGaussian();
            }
            builder.set(0, row, values);
        }
        return builder.build();
    }
}
