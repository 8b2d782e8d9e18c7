package coop.sahkar.coordinator.control.models;

import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.store.ShardStore;
import coop.sahkar.model.store.fetch.InMemoryTarget;
import coop.sahkar.model.store.fetch.PieceFetcher;
import coop.sahkar.model.store.fetch.Sources;
import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.FetchPolicy;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import io.grpc.Status;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.function.Function;

/**
 * Fetches the key-value sections of published models for workers that have no sources. Any node may
 * ask, so downloads are few at a time, and cached. Calls block; thread-safe.
 */
public final class KeyValueSections {
    private static final int MAX_DOWNLOADS = 2;

    private final PoolView pool;
    private final Function<String, List<String>> nodeSources;
    private final Transport transport;
    private final Time time;
    private final Semaphore downloads = new Semaphore(MAX_DOWNLOADS);

    /** By SHA-256. */
    private final Cache<String, ByteString> cache =
            CacheBuilder.newBuilder()
                    .concurrencyLevel(1)
                    .softValues()
                    .maximumWeight(Limits.MAX_MANIFEST_BYTES)
                    .weigher((String _, ByteString section) -> section.size())
                    .build();

    /**
     * Creates the fetcher.
     *
     * @param nodeSources returns the copies, publishers and workers that have a model, by id
     */
    public KeyValueSections(
            PoolView pool,
            Function<String, List<String>> nodeSources,
            Transport transport,
            Time time) {
        this.pool = pool;
        this.nodeSources = nodeSources;
        this.transport = transport;
        this.time = time;
    }

    /** Returns a model's verified section. */
    ByteString get(GgufManifest manifest) throws StoreException, IOException, InterruptedException {
        String sha256 = manifest.keyValues().sha256();
        ByteString section = cache.getIfPresent(sha256);
        if (section == null) {
            if (!downloads.tryAcquire()) {
                throw Status.RESOURCE_EXHAUSTED
                        .withDescription(
                                "other tokenizers are being fetched; try again in a moment")
                        .asRuntimeException();
            }
            try {
                section = download(manifest);
            } finally {
                downloads.release();
            }
            cache.put(sha256, section);
        }
        return section;
    }

    private ByteString download(GgufManifest manifest)
            throws StoreException, IOException, InterruptedException {
        List<String> sources = new ArrayList<>();
        Optional.ofNullable(pool.state().models().get(manifest.id())).stream()
                .flatMap(model -> model.sources().stream())
                .filter(ModelRecord::isWebSource)
                .forEach(sources::add);
        sources.addAll(nodeSources.apply(manifest.id()));
        InMemoryTarget target = InMemoryTarget.verified(ShardStore.keyValues(manifest));
        FetchPolicy policy = FetchPolicy.DEFAULT;
        try (PieceFetcher fetcher =
                new PieceFetcher(
                        manifest.id(),
                        Sources.open(sources, manifest, policy, transport, time),
                        policy,
                        time)) {
            fetcher.fetch(target, new Cancellation());
        }
        return ByteString.copyFrom(target.bytes());
    }
}
