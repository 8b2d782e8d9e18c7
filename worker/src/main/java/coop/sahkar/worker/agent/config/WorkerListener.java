package coop.sahkar.worker.agent.config;

import coop.sahkar.worker.agent.reconcile.ShardStatus;
import coop.sahkar.worker.external.EngineStatus;
import java.util.List;

/**
 * Receives a worker's events for display to its donor. Called from several threads; must not block.
 */
public interface WorkerListener {
    /** Ignores all events. */
    WorkerListener NONE = new WorkerListener() {};

    /** The worker is listening and starts connecting to its coordinators. */
    default void onReady(WorkerDescriptor self) {}

    /**
     * Reports how the worker uses GPUs.
     *
     * @param message a message for the donor
     */
    default void onGpuStatus(String message) {}

    /**
     * A GPU cannot be used.
     *
     * @param message the reason and the remedy, for the donor
     */
    default void onGpuProblem(String message) {}

    /** A coordinator admitted the worker. */
    default void onAttached(String coordinator, String coordinatorId) {}

    /**
     * The worker's certificate proves that it belongs to an account.
     *
     * @param claimed the owner in the worker's options, which the pool ignores; may be empty
     */
    default void onOwnerVerified(String account, String claimed) {}

    /**
     * A coordinator could not reach the worker's endpoint, so it relays the connections from peers.
     *
     * @param reason a message for the donor
     */
    default void onRelayed(String coordinator, String reason) {}

    /**
     * A coordinator is unreachable or rejected the worker, which keeps retrying.
     *
     * @param reason a message for the donor
     */
    default void onDetached(String coordinator, String reason, DetachCause cause) {}

    /** The hosted shards have changed. Poll {@code WorkerNode.shards} for fetch progress. */
    default void onShardsChanged(List<ShardStatus> shards) {}

    /**
     * The external engine's state has changed. Poll {@code WorkerNode.engineStatus} for counters.
     */
    default void onEngineChanged(EngineStatus status) {}

    /**
     * The pool has quarantined the worker, or has ended that.
     *
     * @param reason empty once the quarantine has ended
     */
    default void onQuarantine(String reason) {}

    /** The line to the coordinator has begun or stopped to drop large packets. */
    default void onLineChanged(boolean dropsLargePackets) {}
}
