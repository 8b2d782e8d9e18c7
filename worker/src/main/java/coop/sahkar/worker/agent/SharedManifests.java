package coop.sahkar.worker.agent;

import coop.sahkar.worker.gguf.ModelManifest;
import coop.sahkar.worker.store.StoreException;
import java.lang.ref.WeakReference;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;

/**
 * One manifest for all shards of a model, for as long as any holds it. The largest takes 20 MB of
 * the heap, and three times that while it is read; so one is read at a time.
 */
final class SharedManifests implements ShardFetcher.ManifestSource {
    private final ShardFetcher.ManifestSource pool;
    private final Lock reading = new ReentrantLock();
    private final Map<String, WeakReference<ModelManifest>> held = new HashMap<>();

    SharedManifests(ShardFetcher.ManifestSource pool) {
        this.pool = pool;
    }

    @Override
    public ModelManifest of(String modelId) throws StoreException, InterruptedException {
        reading.lockInterruptibly();
        try {
            // Asked for each time: a model that is published anew may be cut otherwise.
            ModelManifest read = pool.of(modelId);
            held.values().removeIf(one -> one.refersTo(null));
            WeakReference<ModelManifest> known = held.get(modelId);
            ModelManifest same = known == null ? null : known.get();
            if (same != null && same.equals(read)) {
                return same;
            }
            held.put(modelId, new WeakReference<>(read));
            return read;
        } finally {
            reading.unlock();
        }
    }
}
