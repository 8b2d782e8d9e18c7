package coop.sahkar.worker.agent.reconcile;

/** The lifecycle phase of a shard on this worker. */
public enum ShardPhase {
    /** Tensors are being downloaded and verified. */
    FETCHING,
    /** The file is complete; waiting for memory or to be loaded. */
    FETCHED,
    /** Being loaded by llama.cpp. */
    LOADING,
    /** In memory, but not yet registered for sessions. */
    LOADED,
    /** Accepting sessions. */
    SERVING,
    /** Rejecting new sessions while running ones finish. */
    DRAINING,
    /** The last session has ended, or the drain timeout has expired. */
    DRAINED,
    /** Fetching or loading failed, or the stage crashed; may still be freeing its memory. */
    FAILED
}
