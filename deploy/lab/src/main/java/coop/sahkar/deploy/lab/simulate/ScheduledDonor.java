package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.donor.Schedule;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.ToIntFunction;

/** A worker of {@link WeekSimulation}: it follows its hours, and takes time to fetch and load. */
final class ScheduledDonor {
    private static final long DOWNLOAD_BYTES_PER_SECOND = 12_500_000;
    private static final long LOAD_BYTES_PER_SECOND = 500_000_000;

    /** How long a worker lets the sessions of an unassigned shard finish. */
    private static final int DRAIN_SECONDS = 60;

    final String id;
    final long memoryBytes;
    final Schedule hours;

    /** While its lid is closed: the Unix time at which it is opened again. */
    long asleepUntilMillis;

    long downloadedBytes;

    /** Its control stream; 0 while it is offline. */
    long stream;

    private final Map<AssignedShard, Shard> shards = new LinkedHashMap<>();
    private final Set<HeldShard> onDisk = new LinkedHashSet<>();

    /** The layers on its disk, as model id and layer. A shard is assembled from them. */
    private final Set<String> layersOnDisk = new TreeSet<>();

    private static final class Shard {
        Phase phase = Phase.FETCHING;
        long bytesLeft;
        int drainedSeconds;
    }

    ScheduledDonor(String id, long memoryBytes, String hours) {
        this.id = id;
        this.memoryBytes = memoryBytes;
        this.hours = Schedule.parse(hours);
    }

    /** Frees its memory; the disk stays as it is. */
    void stop() {
        stream = 0;
        shards.clear();
    }

    /** True if it has loaded this stage, even if it takes no new sessions there. */
    boolean holds(String modelId, Span span) {
        return shards.entrySet().stream()
                .anyMatch(entry ->
                        entry.getKey().modelId().equals(modelId)
                                && entry.getKey().span().equals(span)
                                && (entry.getValue().phase == Phase.SERVING
                                        || entry.getValue().phase == Phase.DRAINING));
    }

    boolean isWorking() {
        return shards.values().stream().anyMatch(shard -> shard.phase != Phase.SERVING);
    }

    /** Lets one second pass. */
    void advance(PoolState state, ToIntFunction<AssignedShard> sessions) {
        List<AssignedShard> assigned = state.placement().of(id);
        shards.entrySet()
                .removeIf(entry -> {
                    Shard shard = entry.getValue();
                    if (shard.phase == Phase.SERVING && !assigned.contains(entry.getKey())) {
                        shard.phase = Phase.DRAINING;
                    }
                    return shard.phase == Phase.DRAINING
                            ? sessions.applyAsInt(entry.getKey()) == 0
                                    || shard.drainedSeconds++ >= DRAIN_SECONDS
                            : !assigned.contains(entry.getKey());
                });
        boolean memoryIsFree =
                shards.values().stream().noneMatch(shard -> shard.phase == Phase.DRAINING);
        boolean linkIsFree = true;
        for (AssignedShard key : assigned) {
            Shard shard = shards.computeIfAbsent(key, _ -> new Shard());
            ModelFootprint footprint =
                    Objects.requireNonNull(state.models().get(key.modelId())).footprint();
            if (shard.phase == Phase.FETCHING) {
                linkIsFree &= !fetch(key, shard, footprint, linkIsFree);
            } else if (shard.phase == Phase.LOADING && memoryIsFree) {
                shard.bytesLeft -= LOAD_BYTES_PER_SECOND;
                shard.phase = shard.bytesLeft > 0 ? Phase.LOADING : Phase.SERVING;
            }
        }
    }

    /** Downloads layer by layer; returns whether that used the link. */
    private boolean fetch(
            AssignedShard key, Shard shard, ModelFootprint footprint, boolean linkIsFree) {
        for (int layer = key.span().first(); layer < key.span().end(); layer++) {
            if (layersOnDisk.contains(key.modelId() + layer)) {
                continue;
            }
            if (linkIsFree) {
                shard.bytesLeft =
                        shard.bytesLeft > 0
                                ? shard.bytesLeft
                                : footprint.weightBytes(new Span(layer, layer + 1));
                shard.bytesLeft -= DOWNLOAD_BYTES_PER_SECOND;
                downloadedBytes += DOWNLOAD_BYTES_PER_SECOND;
                if (shard.bytesLeft <= 0) {
                    layersOnDisk.add(key.modelId() + layer);
                }
            }
            return true;
        }
        onDisk.add(new HeldShard(key.modelId(), key.span()));
        shard.phase = Phase.LOADING;
        shard.bytesLeft = footprint.weightBytes(key.span());
        return false;
    }

    void report(
            LeaseTable leases,
            long generation,
            ToIntFunction<AssignedShard> sessions,
            long nowMillis) {
        List<ShardStatus> reported =
                shards.entrySet().stream()
                        .map(entry ->
                                new ShardStatus(
                                        entry.getKey().modelId(),
                                        entry.getKey().span(),
                                        entry.getValue().phase,
                                        0,
                                        1,
                                        "",
                                        entry.getKey().kvCells(),
                                        0,
                                        sessions.applyAsInt(entry.getKey()),
                                        0,
                                        0,
                                        0,
                                        ShardStatus.TokenTimings.UNKNOWN,
                                        new ShardStatus.RepairStats(0, 0, 0),
                                        new ShardStatus.PrefixCacheStats(0, 0, 0),
                                        ShardStatus.Draft.NONE,
                                        ShardStatus.Projector.NONE))
                        .toList();
        var _ = leases.onReport(id, stream, generation, reported, List.copyOf(onDisk), nowMillis);
    }
}
