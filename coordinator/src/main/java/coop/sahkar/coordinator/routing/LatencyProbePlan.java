package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Limits;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Chooses the peers whose latency each worker should measure: those that could be the next stage
 * after one of its own, and for a tail the heads. If there are too many, half are the nearest known
 * peers and half rotate each round, so that the worker eventually finds the nearest ones. A worker
 * that takes part in direct links also gets relayed peers and, in a small pool, all others while it
 * has no shards or the pool has requests, so that the planner can order a new chain. Pure.
 */
public final class LatencyProbePlan {
    /** The interval between a worker's measurement rounds. */
    public static final int INTERVAL_MILLIS = 10_000;

    /** In a larger pool, a worker measures only the peers of its own shards. */
    private static final int MAX_ORDERED_WORKERS = 16;

    private static final int NEAREST_PEERS = Limits.MAX_MEASURED_PEERS / 2;

    private final SortedMap<String, SortedMap<Integer, SortedSet<String>>> workersByFirstBlock =
            new TreeMap<>();
    private final PoolState state;
    private final SortedMap<String, WorkerPresence> presence;
    private final LatencyTable latencies;
    private final long nowMillis;
    private final boolean hasServedTurns;

    public LatencyProbePlan(
            PoolState state,
            SortedMap<String, WorkerPresence> presence,
            LatencyTable latencies,
            long nowMillis) {
        this.state = state;
        this.presence = presence;
        this.latencies = latencies;
        this.nowMillis = nowMillis;
        this.hasServedTurns =
                presence.values().stream()
                        .flatMap(worker -> worker.shards().stream())
                        .anyMatch(shard -> shard.turns().turns() > 0);
        for (WorkerPresence worker : presence.values()) {
            for (ShardStatus shard : worker.shards()) {
                if (shard.serving()) {
                    workersByFirstBlock
                            .computeIfAbsent(shard.modelId(), _ -> new TreeMap<>())
                            .computeIfAbsent(shard.span().first(), _ -> new TreeSet<>())
                            .add(worker.workerId());
                }
            }
        }
    }

    /**
     * True if two workers are assigned layers of one model, or the pool is so small that they may
     * be.
     */
    public static boolean mayBeNeighbours(PoolState state, String one, String other) {
        List<String> models =
                state.placement().of(one).stream().map(AssignedShard::modelId).toList();
        return !one.equals(other)
                && (state.workers().size() <= MAX_ORDERED_WORKERS
                        || state.placement().of(other).stream()
                                .anyMatch(shard -> models.contains(shard.modelId())));
    }

    /**
     * Returns the ids of the peers that a worker should measure, sorted.
     *
     * @param directLinks whether the worker shows its address to peers in order to get direct links
     * @param round selects the rotating subset if there are too many
     */
    public List<String> peers(String workerId, boolean directLinks, long round) {
        SortedSet<String> candidates = candidates(workerId, directLinks);
        candidates.removeIf(id -> {
            WorkerPresence peer = presence.get(id);
            return peer == null
                    || !peer.isReporting()
                    || !(peer.reach() == WorkerPresence.Reach.DIRECT
                            || (directLinks && peer.reach() == WorkerPresence.Reach.RELAYED));
        });
        if (candidates.size() <= Limits.MAX_MEASURED_PEERS) {
            return List.copyOf(candidates);
        }
        SortedMap<String, Integer> known = latencies.of(workerId, nowMillis);
        SortedSet<String> chosen = new TreeSet<>();
        chosen.addAll(
                candidates.stream()
                        .filter(id -> known.getOrDefault(id, LatencyTable.UNREACHABLE) > 0)
                        .sorted(
                                Comparator.<String>comparingInt(id -> known.getOrDefault(id, 0))
                                        .thenComparing(id -> id))
                        .limit(NEAREST_PEERS)
                        .toList());
        List<String> others = new ArrayList<>(candidates);
        others.sort(
                Comparator.<String>comparingLong(id -> StageCost.noise(workerId + id, round))
                        .thenComparing(id -> id));
        for (String other : others) {
            if (chosen.size() < Limits.MAX_MEASURED_PEERS) {
                chosen.add(other);
            }
        }
        return List.copyOf(chosen);
    }

    private SortedSet<String> candidates(String workerId, boolean directLinks) {
        SortedSet<String> candidates = new TreeSet<>();
        WorkerPresence worker = presence.get(workerId);
        if (worker == null) {
            return candidates;
        }
        if (directLinks
                && (worker.shards().isEmpty() || hasServedTurns)
                && presence.size() <= MAX_ORDERED_WORKERS) {
            candidates.addAll(presence.keySet());
        }
        for (ShardStatus shard : worker.shards()) {
            ModelRecord model = state.models().get(shard.modelId());
            if (shard.serving() && model != null) {
                boolean tail = shard.span().end() == model.manifest().blockCount();
                candidates.addAll(
                        workersStartingAt(shard.modelId(), tail ? 0 : shard.span().end()));
            }
        }
        candidates.remove(workerId);
        return candidates;
    }

    private Collection<String> workersStartingAt(String modelId, int block) {
        SortedMap<Integer, SortedSet<String>> spans = workersByFirstBlock.get(modelId);
        SortedSet<String> workers = spans == null ? null : spans.get(block);
        return workers == null ? List.of() : workers;
    }
}
