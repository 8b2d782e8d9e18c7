package coop.sahkar.worker.engine;

/** Observes an engine's state. Called on the engine's thread and must not block. */
@FunctionalInterface
public interface EngineListener {
    /**
     * Called when the engine enters a state.
     *
     * @param failure the error message for {@link EngineState#FAILED}; otherwise empty
     */
    void onStateChanged(EngineState state, String failure);
}
