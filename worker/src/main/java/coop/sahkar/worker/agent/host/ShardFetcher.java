package coop.sahkar.worker.agent.host;

import coop.sahkar.model.gguf.GgufException;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.ModelSizes;
import coop.sahkar.model.store.ShardStore;
import coop.sahkar.model.store.disk.StoredFile;
import coop.sahkar.model.store.disk.StoredKey;
import coop.sahkar.model.store.disk.TensorStore;
import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.FetchProgress;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.v1.LoadTestResult;
import coop.sahkar.worker.agent.reconcile.DesiredDraft;
import coop.sahkar.worker.agent.reconcile.DesiredShard;
import coop.sahkar.worker.agent.reconcile.Reconciler;
import coop.sahkar.worker.llama.LoadTest;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.prompt.ChatTemplates;
import coop.sahkar.worker.relay.TunneledSources;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Downloads shards to disk. Calls block; thread-safe. */
public final class ShardFetcher {
    private static final Logger LOG = LoggerFactory.getLogger(ShardFetcher.class);

    private final HostOptions options;
    private final ManifestSource manifests;
    private final ShardStore store;
    private final LoadTests loadTests;
    private final LoadCrashes crashes;
    private final Function<List<String>, TunneledSources> sourceConnector;

    /** Provides model manifests. */
    @FunctionalInterface
    public interface ManifestSource {
        /** Returns the verified manifest of a model. */
        GgufManifest get(String modelId) throws StoreException, InterruptedException;
    }

    /** Notified when a shard is on disk. */
    @FunctionalInterface
    interface FetchListener {
        void onFetched(HostedShard shard, Fetched result);
    }

    /**
     * A shard on disk.
     *
     * @param manifest the model's manifest
     * @param stored the shard file, pinned until closed
     * @param size its memory once loaded
     * @param chatTemplate the model's chat template; null unless the shard is a head
     * @param projector the projector's file, pinned until closed; null unless the shard encodes
     *     images
     */
    record Fetched(
            GgufManifest manifest,
            StoredFile stored,
            ShardSize size,
            @Nullable ChatTemplate chatTemplate,
            @Nullable StoredFile projector) {
        ModelFootprint footprint() {
            return size.footprint();
        }

        void unpin() {
            stored.close();
            if (projector != null) {
                projector.close();
            }
        }
    }

    /**
     * Creates a fetcher.
     *
     * @param sourceConnector connects to the usable sources of an assignment
     */
    public ShardFetcher(
            HostOptions options,
            ManifestSource manifests,
            ShardStore store,
            LoadTests loadTests,
            LoadCrashes crashes,
            Function<List<String>, TunneledSources> sourceConnector) {
        this.options = options;
        this.manifests = manifests;
        this.store = store;
        this.loadTests = loadTests;
        this.crashes = crashes;
        this.sourceConnector = sourceConnector;
    }

    /**
     * Fetches a shard and reports the outcome; reports nothing if cancelled.
     *
     * @param room returns once a load test may take the shard's memory
     */
    void fetch(
            HostedShard shard,
            LoadTests.Room room,
            FetchListener listener,
            BiConsumer<HostedShard, String> onFailure) {
        try {
            GgufManifest manifest = manifests.get(shard.key().modelId());
            boolean mtp = shard.spec.mtp() && options.mtp();
            ModelFootprint full = ModelSizes.of(manifest).footprint();
            ModelFootprint footprint = mtp ? full : full.withoutMtp();
            KvMode mode = options.kvMode(footprint, shard.key().span(), shard.spec.kvCells());
            ShardSize planned =
                    new ShardSize(footprint, shard.key().span(), shard.spec.kvCells(), mode);
            if (planned.memoryBytes() > options.lentBytes()) {
                onFailure.accept(
                        shard,
                        Reconciler.outOfMemoryMessage(
                                shard.key(),
                                planned.memoryBytes(),
                                options.lentBytes(),
                                options.lentBytes()));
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
                            mtp,
                            shard.spec.sources(),
                            progress,
                            shard.cancellation);
            ShardSize size =
                    avoidCrashes(shard, stored, measure(shard, manifest, stored, planned, room));
            ChatTemplate template = shard.key().span().isHead() ? chatTemplate(stored) : null;
            StoredFile projector = fetchProjector(shard, manifest, stored);
            listener.onFetched(shard, new Fetched(manifest, stored, size, template, projector));
        } catch (StoreException | GgufException e) {
            loadTests
                    .failure(shard.key().modelId())
                    .ifPresent(reason ->
                            shard.loadTest =
                                    LoadTestResult.newBuilder().setFailure(reason).build());
            onFailure.accept(shard, String.valueOf(e.getMessage()));
        } catch (CancellationException | InterruptedException e) {
            LOG.debug("fetching {} was cancelled", shard.key().description());
        } catch (RuntimeException | OutOfMemoryError e) {
            LOG.error("internal error while fetching {}", shard.key().description(), e);
            onFailure.accept(
                    shard, "internal error while fetching: " + e + "; see the worker's log");
        }
    }

    /** Corrects the planned size of a model that needs a load test, and records the result. */
    private ShardSize measure(
            HostedShard shard,
            GgufManifest manifest,
            StoredFile stored,
            ShardSize planned,
            LoadTests.Room room)
            throws StoreException, InterruptedException {
        Optional<LoadTest.Sizes> sizes =
                loadTest(manifest, stored, planned.kvCells(), room, shard.cancellation);
        if (sizes.isEmpty()) {
            return planned;
        }
        ShardSize size = planned.measured(sizes.get().applyTo(planned.footprint()));
        shard.loadTest =
                LoadTestResult.newBuilder()
                        .setMemoryBytes(size.memoryBytes())
                        .setKvCells(size.kvCells())
                        .setWithheldCells(planned.kvCells() - size.kvCells())
                        .build();
        return size;
    }

    /**
     * Returns the first settings that have not crashed the model's load. Unpins the file if all
     * have.
     */
    private ShardSize avoidCrashes(HostedShard shard, StoredFile stored, ShardSize planned)
            throws StoreException {
        String modelId = shard.key().modelId();
        Optional<String> reason = crashes.reason(modelId, planned.settings());
        if (reason.isEmpty()) {
            return planned;
        }
        for (Optional<ShardSize> next = planned.safer();
                next.isPresent();
                next = next.get().safer()) {
            ShardSize size = next.get();
            if (crashes.reason(modelId, size.settings()).isEmpty()) {
                LOG.warn(
                        "{} crashed llama.cpp ({}), and gets safer settings: {}, for {} positions",
                        shard.key().description(),
                        reason.get(),
                        size.settings(),
                        size.kvCells());
                shard.loadTest =
                        LoadTestResult.newBuilder()
                                .setKvCells(size.kvCells())
                                .setWithheldCells(shard.spec.kvCells() - size.kvCells())
                                .build();
                return size;
            }
        }
        stored.close();
        String failure = LoadCrashes.describe(reason.get());
        shard.loadTest = LoadTestResult.newBuilder().setFailure(failure).build();
        throw new StoreException(failure);
    }

    /** Unpins the file unless it passes, or needs no test. */
    private Optional<LoadTest.Sizes> loadTest(
            GgufManifest manifest,
            StoredFile stored,
            int kvCells,
            LoadTests.Room room,
            Cancellation cancellation)
            throws StoreException, InterruptedException {
        try {
            return loadTests.test(manifest, stored.path(), kvCells, room, cancellation);
        } catch (StoreException | InterruptedException | RuntimeException e) {
            stored.close();
            throw e;
        }
    }

    /**
     * Returns null if the shard serves text only, and records the reason if the model reads images.
     */
    private @Nullable StoredFile fetchProjector(
            HostedShard shard, GgufManifest manifest, StoredFile weights)
            throws InterruptedException {
        Span span = shard.key().span();
        if (!span.isHead() || manifest.projector().isEmpty()) {
            return null;
        }
        if (options.imageProblem().isPresent() || !manifest.takesImages(span)) {
            shard.projectorProblem =
                    options.imageProblem()
                            .orElse(
                                    "the head has too few layers for the projector; upgrade the coordinators");
            return null;
        }
        long weightBytes = shard.bytesTotal;
        FetchProgress progress =
                (bytes, total) -> {
                    shard.bytesTotal = weightBytes + total;
                    shard.bytesDone = weightBytes + bytes;
                };
        try (TunneledSources sources = sourceConnector.apply(shard.spec.sources())) {
            return store.obtainProjector(
                    manifest, sources.addresses(), progress, shard.cancellation);
        } catch (StoreException e) {
            shard.onProjectorFailed(
                    "the projector cannot be downloaded (%s); publish the model again, and restart the worker"
                            .formatted(e.getMessage()));
            return null;
        } catch (InterruptedException | RuntimeException e) {
            weights.close();
            throw e;
        }
    }

    private static ChatTemplate chatTemplate(StoredFile stored) throws StoreException {
        try (GgufFile file = GgufFile.open(stored.path())) {
            return ChatTemplates.of(file.metadata());
        } catch (IOException e) {
            stored.close();
            throw new StoreException("%s cannot be read: %s".formatted(stored.path(), e), e);
        }
    }

    /** Downloads a shard, and a head's projector, without keeping them pinned. */
    void prefetch(DesiredShard spec, FetchProgress progress, Cancellation cancellation)
            throws StoreException, InterruptedException {
        GgufManifest manifest = manifests.get(spec.key().modelId());
        Span span = spec.key().span();
        if (span.isHead()
                && manifest.projector().isPresent()
                && options.imageProblem().isEmpty()
                && manifest.takesImages(span)) {
            // First, because the pool takes the shard's completion as the signal to load it.
            try (TunneledSources sources = sourceConnector.apply(spec.sources())) {
                store.obtainProjector(
                                manifest, sources.addresses(), FetchProgress.NONE, cancellation)
                        .close();
            } catch (StoreException e) {
                LOG.debug("the projector is fetched when its head is loaded", e);
            }
        }
        boolean mtp = spec.mtp() && options.mtp();
        if (ShardStore.isProvisional(manifest)) {
            try (TunneledSources sources = sourceConnector.apply(spec.sources())) {
                store.downloadProvisional(
                        manifest, span, mtp, sources.addresses(), progress, cancellation);
            }
        } else {
            obtain(manifest, span, mtp, spec.sources(), progress, cancellation).close();
        }
    }

    /** Verifies a loaded shard's files unless that was done recently; false if one is damaged. */
    boolean scrub(HostedShard shard, Duration maxAge) {
        String modelId = shard.key().modelId();
        return files().scrub(
                                StoredKey.shard(modelId, shard.key().span()),
                                maxAge,
                                shard.cancellation)
                && (shard.imageEncoder().isEmpty()
                        || files().scrub(StoredKey.projector(modelId), maxAge, shard.cancellation));
    }

    LoadCrashes crashes() {
        return crashes;
    }

    TensorStore files() {
        return store.files();
    }

    GgufManifest manifest(String modelId) throws StoreException, InterruptedException {
        return manifests.get(modelId);
    }

    /** Obtains some layers for a check; without sources, from this worker's own shards. */
    StoredFile fetchForCheck(
            GgufManifest manifest,
            Span layers,
            List<String> sourceAddresses,
            Cancellation cancellation)
            throws StoreException, InterruptedException {
        loadTests.checkBeforeDownload(manifest);
        try (TunneledSources sources = sourceConnector.apply(sourceAddresses)) {
            StoredFile stored =
                    store.obtainForCheck(manifest, layers, sources.addresses(), cancellation);
            var _ = loadTest(manifest, stored, ShardSize.MIN_KV_CELLS, _ -> {}, cancellation);
            return stored;
        }
    }

    /** A draft model on disk; its file is pinned until closed. */
    record FetchedDraft(
            StoredFile stored,
            ModelFootprint footprint,
            KvMode kvMode,
            ChatTemplate chatTemplate,
            int contextLength) {
        Span span() {
            return new Span(0, footprint.blockCount());
        }
    }

    /** Fetches all layers of a draft model. */
    FetchedDraft fetchDraft(DesiredDraft spec, Cancellation cancellation)
            throws StoreException, InterruptedException {
        try {
            GgufManifest manifest = manifests.get(spec.modelId());
            Span all = new Span(0, manifest.blockCount());
            ModelFootprint footprint = ModelSizes.of(manifest).footprint().asDraft();
            StoredFile stored =
                    obtain(manifest, all, false, spec.sources(), FetchProgress.NONE, cancellation);
            ModelFootprint measured =
                    loadTest(manifest, stored, ShardSize.MIN_KV_CELLS, _ -> {}, cancellation)
                            .map(sizes -> sizes.applyTo(footprint))
                            .orElse(footprint);
            return new FetchedDraft(
                    stored,
                    measured,
                    options.flashAttention() ? KvMode.F16 : KvMode.LEGACY,
                    chatTemplate(stored),
                    manifest.contextLength());
        } catch (GgufException e) {
            throw new StoreException(String.valueOf(e.getMessage()), e);
        }
    }

    private StoredFile obtain(
            GgufManifest manifest,
            Span span,
            boolean mtp,
            List<String> sourceAddresses,
            FetchProgress progress,
            Cancellation cancellation)
            throws StoreException, InterruptedException {
        loadTests.checkBeforeDownload(manifest);
        try (TunneledSources sources = sourceConnector.apply(sourceAddresses)) {
            return store.obtain(manifest, span, mtp, sources.addresses(), progress, cancellation);
        }
    }
}
