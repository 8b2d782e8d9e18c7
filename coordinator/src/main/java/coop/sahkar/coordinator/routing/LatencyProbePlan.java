package coop.sahkar.coordinator.routing;

import com.google.common.collect.Iterables;
import com.google.common.hash.Hashing;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Limits;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Chooses the peers whose latency each worker should measure: those that could be the next stage
 * after one of its own, and for a tail the heads. If there are too many, half are the nearest known
 * peers and half rotate each round, so that the worker eventually finds the nearest ones. A worker
 * that takes part in direct links also gets relayed peers and, in a small pool, all others while it
 * has no shards or the pool has requests, so that the planner can order a new chain.
 *
 * <p>The search for a direct link to a relayed peer costs the coordinator up to 14 TLS handshakes.
 * In a larger pool, a worker therefore gets only a few, which rotate slowly; it also searches for
 * each link that a session uses. Peers lie on a hash ring, so that an arrival or a departure
 * changes few lists. Pure.
 */
public final class LatencyProbePlan {
    /** The interval between a worker's measurement rounds. */
    public static final int INTERVAL_MILLIS = 10_000;

    /** In a larger pool, a worker measures only the peers of its own shards. */
    private static final int MAX_ORDERED_WORKERS = 16;

    static final int MAX_IDLE_RELAYED_PEERS = 6;

    /** The rounds after which relayed peers rotate: six hours. */
    static final int RELAYED_ROUNDS = 6 * 60 * 60_000 / INTERVAL_MILLIS;

    /** The serving shards that begin at one layer of a model, and whose workers have one reach. */
    private record Stage(String modelId, int firstLayer, Reach reach) {}

    /** The workers of each stage, by their hashes. */
    private final Map<Stage, NavigableMap<Long, String>> rings = new LinkedHashMap<>();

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
                    Stage stage = new Stage(shard.modelId(), shard.span().first(), worker.reach());
                    rings.computeIfAbsent(stage, _ -> new TreeMap<>())
                            .put(hash(worker.workerId()), worker.workerId());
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
        WorkerPresence worker = presence.get(workerId);
        if (worker == null) {
            return List.of();
        }
        boolean small = presence.size() <= MAX_ORDERED_WORKERS;
        if (small && directLinks && (worker.shards().isEmpty() || hasServedTurns)) {
            return presence.values().stream()
                    .filter(peer -> peer.isReporting() && peer.isReachable())
                    .map(WorkerPresence::workerId)
                    .filter(id -> !id.equals(workerId))
                    .toList();
        }
        // The offset keeps the workers from rotating at the same moment.
        long slowRound = Math.floorDiv(round + (int) hash(workerId), RELAYED_ROUNDS);
        int maxRelayed = small ? MAX_ORDERED_WORKERS : MAX_IDLE_RELAYED_PEERS;
        return Stream.concat(
                        neighbours(worker, Reach.RELAYED, directLinks ? maxRelayed : 0, slowRound),
                        neighbours(worker, Reach.DIRECT, Limits.MAX_MEASURED_PEERS, round))
                .limit(Limits.MAX_MEASURED_PEERS)
                .sorted()
                .toList();
    }

    /** Returns possible next stages: the nearest known ones, and then those of this round. */
    private Stream<String> neighbours(WorkerPresence worker, Reach reach, int max, long round) {
        List<NavigableMap<Long, String>> next = nextStages(worker, reach);
        if (next.isEmpty()) {
            return Stream.empty();
        }
        Stream<String> nearest =
                latencies.of(worker.workerId(), nowMillis).entrySet().stream()
                        .filter(known -> known.getValue() != LatencyTable.UNREACHABLE)
                        .sorted(Map.Entry.comparingByValue())
                        .map(Map.Entry::getKey)
                        .filter(id -> next.stream().anyMatch(ring -> ring.containsKey(hash(id))))
                        .limit(max / 2);
        long start = hash(worker.workerId() + "/" + round);
        SortedMap<Long, String> following = new TreeMap<>(Long::compareUnsigned);
        for (NavigableMap<Long, String> ring : next) {
            Iterables.limit(
                            Iterables.concat(ring.tailMap(start).entrySet(), ring.entrySet()),
                            max + 1)
                    .forEach(peer -> following.put(peer.getKey() - start, peer.getValue()));
        }
        return Stream.concat(nearest, following.values().stream())
                .filter(id -> !id.equals(worker.workerId()))
                .distinct()
                .limit(max);
    }

    private List<NavigableMap<Long, String>> nextStages(WorkerPresence worker, Reach reach) {
        List<NavigableMap<Long, String>> next = new ArrayList<>();
        for (ShardStatus shard : worker.shards()) {
            ModelRecord model = state.models().get(shard.modelId());
            if (shard.serving() && model != null) {
                int layer = shard.span().end() % model.manifest().blockCount();
                NavigableMap<Long, String> ring = rings.get(new Stage(model.id(), layer, reach));
                if (ring != null) {
                    next.add(ring);
                }
            }
        }
        return next;
    }

    private static long hash(String text) {
        return Hashing.murmur3_128().hashUnencodedChars(text).asLong();
    }
}
