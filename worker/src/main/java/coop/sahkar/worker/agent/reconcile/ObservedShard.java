package coop.sahkar.worker.agent.reconcile;

import coop.sahkar.model.store.piece.ShardKey;

/**
 * The actual state of a shard on this worker.
 *
 * @param key model and span
 * @param kvCells actual or planned KV cache size, in tokens
 * @param phase lifecycle phase
 * @param memoryBytes memory it uses or will use; 0 while unknown, and once a failed shard has freed
 *     it
 * @param retryAtMillis when a failed shard may be retried
 */
public record ObservedShard(
        ShardKey key, int kvCells, ShardPhase phase, long memoryBytes, long retryAtMillis) {

    boolean inMemory() {
        return switch (phase) {
            case LOADING, LOADED, SERVING, DRAINING, DRAINED -> true;
            case FETCHING, FETCHED -> false;
            case FAILED -> memoryBytes > 0;
        };
    }
}
