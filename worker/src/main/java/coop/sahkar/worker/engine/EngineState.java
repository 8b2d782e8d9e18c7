package coop.sahkar.worker.engine;

/** The lifecycle state of a stage engine. */
public enum EngineState {
    /** The shard is being loaded. */
    LOADING,
    /** Accepting sessions. */
    SERVING,
    /** Rejecting new sessions while running ones finish. */
    DRAINING,
    /** Closed; all resources are released. */
    STOPPED,
    /** Loading failed, or the engine hit an internal error. */
    FAILED
}
