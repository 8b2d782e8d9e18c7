package coop.sahkar.worker.agent.host;

import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds a stage's loaded weights from the time the loading thread sets them until the stage is
 * closed.
 */
final class LoadedWeights {
    private static final Logger LOG = LoggerFactory.getLogger(LoadedWeights.class);

    private volatile StageLoader.@Nullable Loaded loaded;
    private volatile boolean freeRequested;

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
    }

    /** Completes a {@link #free} that was called before the stage had closed. */
    synchronized void onStageClosed(String name) {
        if (freeRequested) {
            free(name);
        }
    }
}
