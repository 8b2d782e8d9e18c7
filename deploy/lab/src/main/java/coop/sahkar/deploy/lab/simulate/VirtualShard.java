package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.worker.agent.reconcile.ObservedShard;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.engine.session.StageStats;
import coop.sahkar.worker.store.piece.ShardKey;
import org.jspecify.annotations.Nullable;

/** A shard on a virtual worker. */
final class VirtualShard {
    final ShardKey key;
    final int kvCells;
    final long memoryBytes;
    final long weightBytes;

    /** The time to decode one token in this shard. */
    final int decodeMicros;

    /** The stage that runs the shard while it serves or drains. */
    @Nullable VirtualStage stage;

    ShardPhase phase = ShardPhase.FETCHING;
    long retryAtMillis;

    VirtualShard(ShardKey key, int kvCells, long memoryBytes, long weightBytes, int decodeMicros) {
        this.key = key;
        this.kvCells = kvCells;
        this.memoryBytes = memoryBytes;
        this.weightBytes = weightBytes;
        this.decodeMicros = decodeMicros;
    }

    String displayName() {
        return key.modelId().substring(0, key.modelId().indexOf('@')) + " " + key.span();
    }

    boolean isServing() {
        return phase == ShardPhase.SERVING;
    }

    boolean isStarting() {
        return switch (phase) {
            case FETCHING, FETCHED, LOADING, LOADED -> true;
            case SERVING, DRAINING, DRAINED, FAILED -> false;
        };
    }

    ObservedShard observed() {
        return new ObservedShard(key, kvCells, phase, memoryBytes, retryAtMillis);
    }

    ShardStatus status() {
        StageStats stats = stage == null ? null : stage.engine().stats();
        return new ShardStatus(
                key.modelId(),
                key.span(),
                reportedPhase(),
                isStarting() ? 0 : weightBytes,
                weightBytes,
                phase == ShardPhase.FAILED ? "the fetch was interrupted" : "",
                kvCells,
                stats == null ? 0 : stats.kvReserved(),
                stats == null ? 0 : stats.sessions(),
                stats == null ? 0 : stats.queuedRows(),
                isServing() ? decodeMicros : 0,
                0,
                ShardStatus.TokenTimings.UNKNOWN);
    }

    private ShardStatus.Phase reportedPhase() {
        return switch (phase) {
            case FETCHING -> ShardStatus.Phase.FETCHING;
            case FETCHED, LOADING, LOADED -> ShardStatus.Phase.LOADING;
            case SERVING -> ShardStatus.Phase.SERVING;
            case DRAINING, DRAINED -> ShardStatus.Phase.DRAINING;
            case FAILED -> ShardStatus.Phase.FAILED;
        };
    }
}
