package coop.sahkar.worker.agent;

import coop.sahkar.proto.Span;
import coop.sahkar.worker.gguf.GgufException;
import coop.sahkar.worker.gguf.GgufFile;
import coop.sahkar.worker.gguf.ModelManifest;
import coop.sahkar.worker.gguf.ModelSizes;
import coop.sahkar.worker.head.ChatTemplate;
import coop.sahkar.worker.relay.TunneledSources;
import coop.sahkar.worker.store.Cancellation;
import coop.sahkar.worker.store.ChatTemplates;
import coop.sahkar.worker.store.FetchProgress;
import coop.sahkar.worker.store.ShardStore;
import coop.sahkar.worker.store.StoreException;
import coop.sahkar.worker.store.StoredFile;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Gets one shard after another onto the disk. Blocks its caller; safe for many threads. */
final class ShardFetcher {
    private static final Logger LOG = LoggerFactory.getLogger(ShardFetcher.class);

    private final HostOptions options;
    private final ManifestSource manifests;
    private final ShardStore store;
    private final Function<List<String>, TunneledSources> ways;

    /** Where manifests come from. */
    @FunctionalInterface
    interface ManifestSource {
        /** The checked manifest of a model. */
        ModelManifest of(String modelId) throws StoreException, InterruptedException;
    }

    /** Hears that a shard is on the disk. */
    @FunctionalInterface
    interface FetchListener {
        void fetched(HostedShard shard, Fetched what);
    }

    /**
     * A shard on the disk.
     *
     * @param manifest of its model
     * @param stored its file, held
     * @param memoryBytes what it will take in memory
     * @param chatTemplate how the model wants conversations written; null unless it is a head
     */
    record Fetched(
            ModelManifest manifest,
            StoredFile stored,
            long memoryBytes,
            @Nullable ChatTemplate chatTemplate) {}

    /**
     * Joins the parts.
     *
     * @param ways opens a way to those of an assignment's sources that can be used
     */
    ShardFetcher(
            HostOptions options,
            ManifestSource manifests,
            ShardStore store,
            Function<List<String>, TunneledSources> ways) {
        this.options = options;
        this.manifests = manifests;
        this.store = store;
        this.ways = ways;
    }

    /** Fetches a shard and says how that went; says nothing when it was cancelled. */
    void fetch(HostedShard shard, FetchListener done, BiConsumer<HostedShard, String> failed) {
        try {
            ModelManifest manifest = manifests.of(shard.key().modelId());
            long need =
                    ModelSizes.of(manifest).memoryBytes(shard.key().span(), shard.wish.kvCells());
            if (need > options.lentBytes()) {
                failed.accept(
                        shard,
                        Reconciler.tooLittle(
                                shard.key(), need, options.lentBytes(), options.lentBytes()));
                return;
            }
            FetchProgress progress =
                    (bytes, total) -> {
                        shard.bytesDone = bytes;
                        shard.bytesTotal = total;
                    };
            StoredFile stored =
                    obtain(
                            manifest,
                            shard.key().span(),
                            shard.wish.sources(),
                            progress,
                            shard.cancellation);
            done.fetched(shard, new Fetched(manifest, stored, need, chatTemplate(shard, stored)));
        } catch (StoreException | GgufException e) {
            failed.accept(shard, String.valueOf(e.getMessage()));
        } catch (CancellationException | InterruptedException e) {
            LOG.debug("fetching {} was given up", shard.key().described());
        } catch (RuntimeException | OutOfMemoryError e) {
            LOG.error("a fault of ours in fetching {}", shard.key().described(), e);
            failed.accept(shard, "fetching met a fault of ours: " + e + "; see the worker's log");
        }
    }

    private static @Nullable ChatTemplate chatTemplate(HostedShard shard, StoredFile stored)
            throws StoreException {
        if (!shard.key().span().isHead()) {
            return null;
        }
        try (GgufFile file = GgufFile.open(stored.path())) {
            return ChatTemplates.of(file.metadata());
        } catch (IOException e) {
            stored.close();
            throw new StoreException("%s cannot be read: %s".formatted(stored.path(), e), e);
        }
    }

    /** A draft model on the disk; its file is held. */
    record FetchedDraft(StoredFile stored, ModelSizes sizes) {
        Span blocks() {
            return new Span(0, sizes.blockBytes().size());
        }
    }

    /** Fetches a draft model, whole. */
    FetchedDraft whole(DesiredDraft wish, Cancellation cancellation)
            throws StoreException, InterruptedException {
        try {
            ModelManifest manifest = manifests.of(wish.modelId());
            Span all = new Span(0, manifest.blockCount());
            ModelSizes sizes = ModelSizes.of(manifest);
            StoredFile stored =
                    obtain(manifest, all, wish.sources(), FetchProgress.SILENT, cancellation);
            return new FetchedDraft(stored, sizes);
        } catch (GgufException e) {
            throw new StoreException(String.valueOf(e.getMessage()), e);
        }
    }

    private StoredFile obtain(
            ModelManifest manifest,
            Span span,
            List<String> from,
            FetchProgress progress,
            Cancellation cancellation)
            throws StoreException, InterruptedException {
        try (TunneledSources sources = ways.apply(from)) {
            return store.obtain(manifest, span, sources.addresses(), progress, cancellation);
        }
    }
}
