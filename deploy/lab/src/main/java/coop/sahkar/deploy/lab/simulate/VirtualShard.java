package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.worker.agent.host.ShardStateMachine.Instance;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.engine.session.StageStats;
import org.jspecify.annotations.Nullable;

/** The simulated resources of a shard. */
final class VirtualShard {
    final Instance instance;
    final ShardKey key;
    final int kvCells;
    final long memoryBytes;
    final long weightBytes;

    /** The time to decode one token in this shard. */
    final int decodeMicros;

    /** The stage that runs the shard while it serves or drains. */
    @Nullable VirtualStage stage;

    // Copied from the worker's state machine after every event.
    ShardPhase phase = ShardPhase.FETCHING;
    String failure = "";

    VirtualShard(Instance instance, long memoryBytes, long weightBytes, int decodeMicros) {
        this.instance = instance;
        this.key = instance.key();
        this.kvCells = instance.spec().kvCells();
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

    ShardStatus status() {
        StageStats stats = stage == null ? null : stage.engine().stats();
        return new ShardStatus(
                key.modelId(),
                key.span(),
                reported(phase),
                isStarting() ? 0 : weightBytes,
                weightBytes,
                failure,
                kvCells,
                stats == null ? 0 : stats.kvReserved(),
                stats == null ? 0 : stats.sessions(),
                stats == null ? 0 : stats.queuedRows(),
                isServing() ? decodeMicros : 0,
                0,
                ShardStatus.TokenTimings.UNKNOWN,
                new ShardStatus.RepairStats(0, 0, 0),
                new ShardStatus.PrefixCacheStats(0, 0, 0),
                ShardStatus.Draft.NONE,
                ShardStatus.Projector.NONE,
                null,
                ShardStatus.TurnCounts.NONE,
                null,
                stats == null
                        ? ShardStatus.Flex.NONE
                        : new ShardStatus.Flex(
                                stats.flex().sessions(),
                                stats.flex().cells(),
                                stats.flex().maxSessions()));
    }

    static ShardStatus.Phase reported(ShardPhase phase) {
        return switch (phase) {
            case FETCHING -> ShardStatus.Phase.FETCHING;
            case FETCHED, LOADING, LOADED -> ShardStatus.Phase.LOADING;
            case SERVING -> ShardStatus.Phase.SERVING;
            case DRAINING, DRAINED -> ShardStatus.Phase.DRAINING;
            case FAILED -> ShardStatus.Phase.FAILED;
        };
    }
}
