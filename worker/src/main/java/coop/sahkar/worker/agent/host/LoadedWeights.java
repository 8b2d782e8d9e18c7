package coop.sahkar.worker.agent.host;

import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds a stage's loaded weights from the time the loading thread sets them until the stage is
 * closed.
 */
final class LoadedWeights {
    private static final Logger LOG = LoggerFactory.getLogger(LoadedWeights.class);

    private final AtomicReference<StageLoader.@Nullable Loaded> loaded = new AtomicReference<>();

    void set(StageLoader.Loaded weights) {
        loaded.set(weights);
    }

    /** Returns the weights; null before loading and after {@link #free}. */
    StageLoader.@Nullable Loaded get() {
        return loaded.get();
    }

    /**
     * Frees the weights, if any. Their stage must already be closed.
     *
     * @param name used in log messages
     */
    void free(String name) {
        StageLoader.Loaded weights = loaded.getAndSet(null);
        if (weights != null) {
            try {
                weights.close();
            } catch (IllegalStateException e) {
                LOG.warn("{} is still in use and stays in memory: {}", name, e);
            }
        }
    }
}
