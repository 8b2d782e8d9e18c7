package coop.sahkar.worker.agent.host;

import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds a stage's loaded weights from the time the loading thread sets them until the stage is
 * closed.
 */
final class LoadedWeights {
    private static final Logger LOG = LoggerFactory.getLogger(LoadedWeights.class);

    private final CompletableFuture<Void> freed = new CompletableFuture<>();
    private volatile StageLoader.@Nullable Loaded loaded;
    private volatile boolean freeRequested;
    private boolean stageClosed;

    synchronized void set(StageLoader.Loaded weights) {
        loaded = weights;
    }

    /** Returns the weights; null before loading and after {@link #free}. */
    StageLoader.@Nullable Loaded get() {
        return freeRequested ? null : loaded;
    }

    /**
     * Frees the weights, if any. If their stage is still loading or computing, {@link
     * #onStageClosed} frees them later.
     *
     * @param name used in log messages
     */
    synchronized void free(String name) {
        freeRequested = true;
        StageLoader.Loaded weights = loaded;
        if (weights != null) {
            try {
                weights.close();
                loaded = null;
            } catch (IllegalStateException e) {
                LOG.warn("{} is still in use and stays in memory: {}", name, e);
            }
        }
        if (stageClosed && loaded == null) {
            freed.complete(null);
        }
    }

    /**
     * Runs the action once the stage and the weights are both gone, which may be long after {@link
     * #free} has returned. The action must not block.
     */
    void whenFreed(Runnable action) {
        var _ = freed.thenRun(action);
    }

    /**
     * Records that the stage has closed or will never open, and completes a pending {@link #free}.
     */
    synchronized void onStageClosed(String name) {
        stageClosed = true;
        if (freeRequested) {
            free(name);
        }
    }
}
