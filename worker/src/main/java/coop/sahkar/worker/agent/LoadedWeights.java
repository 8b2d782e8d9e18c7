package coop.sahkar.worker.agent;

import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** What was loaded for a stage; held by the thread that loaded it until the stage is closed. */
final class LoadedWeights {
    private static final Logger LOG = LoggerFactory.getLogger(LoadedWeights.class);

    private final AtomicReference<StageLoader.@Nullable Loaded> loaded = new AtomicReference<>();

    void are(StageLoader.Loaded what) {
        loaded.set(what);
    }

    /** Null as long as nothing is loaded, and when it was freed. */
    StageLoader.@Nullable Loaded get() {
        return loaded.get();
    }

    /**
     * Frees them, if there are any; their stage is closed.
     *
     * @param name for the log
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
