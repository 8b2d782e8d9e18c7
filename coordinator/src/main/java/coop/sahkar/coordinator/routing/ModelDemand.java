package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.ModelUsage;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PublicationPhase;
import coop.sahkar.coordinator.state.command.Command.UseModel;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.LongSupplier;
import java.util.function.Predicate;

/**
 * Collects the requests that one coordinator gets for each model, and turns them into the few log
 * entries that placement needs. Soft state. Thread-safe.
 */
public final class ModelDemand {
    /** A model in steady use is recorded this often. */
    static final long RECORD_INTERVAL_MILLIS = 30_000;

    /** No model is recorded more often. */
    public static final long MIN_INTERVAL_MILLIS = 1_000;

    private final LongSupplier unixMillis;
    private final Map<String, Requests> byModel = new TreeMap<>();
    private volatile Runnable onFirstWait = () -> {};

    /** What is not recorded yet. */
    private static final class Requests {
        int running;
        long lastMillis;
        long keepAliveMillis = ModelUsage.NO_KEEP_ALIVE;
        boolean waiting;
    }

    public ModelDemand(LongSupplier unixMillis) {
        this.unixMillis = unixMillis;
    }

    /** Sets the listener that runs when an entry should be written at once. It must not block. */
    public void onFirstWait(Runnable listener) {
        onFirstWait = listener;
    }

    /**
     * Records the start of a request; {@link #onEnd} must follow.
     *
     * @param keepAliveMillis see {@link ModelUsage#keepAliveMillis}
     */
    public synchronized void onStart(String modelId, long keepAliveMillis) {
        Requests requests = touch(modelId);
        requests.running++;
        requests.keepAliveMillis =
                keepAliveMillis < 0 || keepAliveMillis > ModelUsage.MAX_KEEP_ALIVE_MILLIS
                        ? ModelUsage.NO_KEEP_ALIVE
                        : keepAliveMillis;
    }

    public synchronized void onEnd(String modelId) {
        Requests requests = touch(modelId);
        requests.running = Math.max(0, requests.running - 1);
    }

    /** Records that a request is waiting for the model to load. Call repeatedly while it does. */
    public synchronized void onWaiting(String modelId) {
        Requests requests = touch(modelId);
        if (!requests.waiting) {
            requests.waiting = true;
            onFirstWait.run();
        }
    }

    private Requests touch(String modelId) {
        Requests requests = byModel.computeIfAbsent(modelId, _ -> new Requests());
        requests.lastMillis = unixMillis.getAsLong();
        return requests;
    }

    /** Returns the commands to propose now. One that is lost is repeated if requests go on. */
    public List<UseModel> due(PoolState state) {
        return due(state, _ -> false);
    }

    /**
     * Like {@link #due(PoolState)}; a model that {@code needsNoLoad} is loaded only once a request
     * waits.
     */
    public synchronized List<UseModel> due(PoolState state, Predicate<ModelRecord> needsNoLoad) {
        long now = unixMillis.getAsLong();
        List<UseModel> commands = new ArrayList<>();
        byModel.entrySet()
                .removeIf(entry -> {
                    ModelRecord model = state.models().get(entry.getKey());
                    Requests requests = entry.getValue();
                    boolean replaced = model != null && model.phase() == PublicationPhase.REPLACED;
                    // The usage of a replacement holds the time of its publication.
                    if (model == null
                            || model.phase() == PublicationPhase.REPLACING
                            || state.staysLoaded(model, now)
                            || (!requests.waiting && (replaced || needsNoLoad.test(model)))) {
                        requests.waiting = false;
                        return requests.running == 0;
                    }
                    if (!isDue(state, model, requests, now)) {
                        return false;
                    }
                    commands.add(
                            new UseModel(
                                    model.id(),
                                    requests.running > 0 ? now : requests.lastMillis,
                                    replaced ? 0 : requests.keepAliveMillis,
                                    requests.waiting));
                    requests.waiting = false;
                    return requests.running == 0;
                });
        return commands;
    }

    private static boolean isDue(PoolState state, ModelRecord model, Requests requests, long now) {
        ModelUsage usage = model.usage();
        if (requests.waiting) {
            return Math.abs(now - usage.waitedAtMillis()) >= MIN_INTERVAL_MILLIS;
        }
        boolean changesOrder =
                state.models().values().stream()
                        .anyMatch(other -> other.usage().usedAtMillis() > usage.usedAtMillis());
        boolean expires =
                requests.keepAliveMillis != usage.keepAliveMillis()
                        || (usage.keepAliveMillis() != ModelUsage.NO_KEEP_ALIVE
                                && requests.running == 0);
        long interval = changesOrder || expires ? MIN_INTERVAL_MILLIS : RECORD_INTERVAL_MILLIS;
        return Math.abs(now - usage.usedAtMillis()) >= interval;
    }
}
