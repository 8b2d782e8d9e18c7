package coop.sahkar.coordinator.audit;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.proto.time.Time;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The models for which a request failed on every route. They are reported as not ready, but an
 * entry never blocks requests, and any completed response clears it. The coordinator also probes
 * these models with a prompt of its own, so that an entry caused by one client's input does not
 * stay in an idle pool.
 *
 * <p>Soft state of one coordinator, with at most one entry per published model. Thread-safe.
 */
public final class ModelFaults implements AutoCloseable {
    /** The pause between two probes of a failing model. */
    public static final int PROBE_INTERVAL_SECONDS = 30;

    private static final Logger LOG = LoggerFactory.getLogger(ModelFaults.class);

    private final Map<String, String> causes = new ConcurrentHashMap<>();
    private final Predicate<String> published;
    private final PeriodicTask loop;

    /**
     * @param published whether the model with this id is still published
     */
    public ModelFaults(Predicate<String> published, Time time) {
        this.published = published;
        this.loop = new PeriodicTask("sahkar-model-probe", time);
    }

    /** Starts probing failing models with the given runner. */
    public void start(ProbeRunner probes) {
        loop.start(() -> probe(probes), TimeUnit.SECONDS.toMillis(PROBE_INTERVAL_SECONDS));
    }

    /** Records that a request for the model failed on every route. */
    public void record(String modelId, String cause) {
        if (causes.put(modelId, cause) == null) {
            LOG.warn("{} failed on every route: {}", modelId, cause);
        }
    }

    /** Records that the model completed a response. */
    public void clear(String modelId) {
        if (causes.remove(modelId) != null) {
            LOG.info("{} responds again", modelId);
        }
    }

    /** Why the model fails; empty if it does not. */
    public String cause(String modelId) {
        return causes.getOrDefault(modelId, "");
    }

    private void probe(ProbeRunner probes) {
        try {
            causes.keySet().removeIf(published.negate());
            for (String modelId : causes.keySet()) {
                if (probes.responds(modelId)) {
                    clear(modelId);
                }
            }
        } catch (InterruptedException closing) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
