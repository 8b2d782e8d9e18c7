package coop.sahkar.worker.agent.host;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.model.store.disk.TensorStore;
import coop.sahkar.proto.time.Time;
import java.util.List;

/** Deletes the files and cached chats of withdrawn models, as soon as their shards have drained. */
public final class ModelRemover implements AutoCloseable {
    private static final long TICK_MILLIS = 1_000;

    private final PeriodicTask loop;
    private volatile List<String> modelIds = List.of();

    public ModelRemover(TensorStore store, WorkerCache cache, Time time) {
        loop = new PeriodicTask("model-remover", time);
        loop.start(
                () -> {
                    for (String id : modelIds) {
                        store.delete(id);
                        cache.discard(id);
                    }
                },
                TICK_MILLIS);
    }

    /** Replaces the ids of the withdrawn models. */
    public void setRemoved(List<String> ids) {
        modelIds = ids;
    }

    @Override
    public void close() {
        loop.close();
    }
}
