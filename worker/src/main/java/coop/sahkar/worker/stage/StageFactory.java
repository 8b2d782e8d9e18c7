package coop.sahkar.worker.stage;

/** Loads a shard. Called once, on the thread that will own it. */
@FunctionalInterface
public interface StageFactory {
    /**
     * Loads the shard.
     *
     * @throws StageException with a user-facing message, if loading fails
     */
    LoadedStage open() throws StageException;
}
