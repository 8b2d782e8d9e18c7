package coop.sahkar.worker.agent.host;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.model.store.disk.TensorStore;
import coop.sahkar.proto.time.Time;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Deletes the files and cached chats of withdrawn models, as soon as their shards have drained, and
 * unused layers whose space the donor needs.
 */
public final class DiskReclaimer implements AutoCloseable {
    private static final long TICK_MILLIS = 1_000;

    /** The pool has this long to assign the layers that a worker brings along. */
    private static final long GRACE_MILLIS = 10_000;

    private final PeriodicTask loop;
    private final Time time;
    private final AtomicLong trimsFromMillis = new AtomicLong(Long.MAX_VALUE);
    private volatile List<String> modelIds = List.of();

    public DiskReclaimer(TensorStore store, WorkerCache cache, Time time) {
        this.time = time;
        loop = new PeriodicTask("disk-reclaimer", time);
        loop.start(
                () -> {
                    for (String id : modelIds) {
                        store.delete(id);
                        cache.discard(id);
                    }
                    if (time.monotonicMillis() >= trimsFromMillis.get()) {
                        store.trim();
                    }
                },
                TICK_MILLIS);
    }

    /** Replaces the ids of the withdrawn models, with each of the leader's assignments. */
    public void setRemoved(List<String> ids) {
        modelIds = ids;
        trimsFromMillis.accumulateAndGet(
                time.monotonicMillis() + time.stretch(GRACE_MILLIS), Math::min);
    }

    @Override
    public void close() {
        loop.close();
    }
}
