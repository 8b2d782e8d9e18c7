package coop.sahkar.model.store;

import coop.sahkar.model.gguf.GgufException;
import coop.sahkar.model.gguf.GgufTensor;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.KeyValueSection;
import coop.sahkar.model.manifest.Projector;
import coop.sahkar.model.manifest.TensorEntry;
import coop.sahkar.model.shard.ShardPlan;
import coop.sahkar.model.shard.ShardTensor;
import coop.sahkar.model.store.disk.ShardLayout;
import coop.sahkar.model.store.disk.StoredFile;
import coop.sahkar.model.store.disk.StoredKey;
import coop.sahkar.model.store.disk.TensorStore;
import coop.sahkar.model.store.fetch.InMemoryTarget;
import coop.sahkar.model.store.fetch.LocalSource;
import coop.sahkar.model.store.fetch.PieceFetcher;
import coop.sahkar.model.store.fetch.Sources;
import coop.sahkar.model.store.fetch.WorkerSource;
import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.FetchPolicy;
import coop.sahkar.model.store.piece.FetchProgress;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.Source;
import coop.sahkar.model.store.piece.SourceException;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.piece.TensorCatalog;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.LongConsumer;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Downloads shards of published models to local disk. Thread-safe. */
public final class ShardStore {
    private static final Logger LOG = LoggerFactory.getLogger(ShardStore.class);

    /** Enough for the weights of a norm. */
    private static final int MAX_PROBE_BYTES = 256 << 10;

    private final Time time;
    private final TensorStore store;
    private final FetchPolicy policy;
    private final Transport transport;
    private final LongConsumer onWebBytes;

    public ShardStore(TensorStore store, FetchPolicy policy, Transport transport, Time time) {
        this(store, policy, transport, _ -> {}, time);
    }

    /**
     * Creates a store that reports its downloads from web servers.
     *
     * @param onWebBytes receives the size of each chunk from a web server
     */
    public ShardStore(
            TensorStore store,
            FetchPolicy policy,
            Transport transport,
            LongConsumer onWebBytes,
            Time time) {
        this.onWebBytes = onWebBytes;
        this.time = time;
        this.store = store;
        this.policy = policy;
        this.transport = transport;
    }

    /** The files on disk. */
    public TensorStore files() {
        return store;
    }

    /** Obtains a shard that needs no multi-token prediction block. */
    public StoredFile obtain(
            GgufManifest manifest,
            Span span,
            List<String> sources,
            FetchProgress progress,
            Cancellation cancellation)
            throws StoreException, InterruptedException {
        return obtain(manifest, span, false, sources, progress, cancellation);
    }

    /**
     * Downloads whatever is missing of a shard and pins it on disk. Blocks until it is complete.
     *
     * @param manifest a validated manifest
     * @param mtp whether a tail gets the model's multi-token prediction block. A shard on disk
     *     stays as it is, with or without: it may be in use, or the only copy.
     * @param sources the addresses to download from
     * @throws StoreException if the download fails; a retry resumes it
     * @throws java.util.concurrent.CancellationException if cancelled
     */
    public StoredFile obtain(
            GgufManifest manifest,
            Span span,
            boolean mtp,
            List<String> sources,
            FetchProgress progress,
            Cancellation cancellation)
            throws StoreException, InterruptedException {
        try (PieceFetcher fetcher = fetcher(manifest, sources)) {
            Metadata keyValues = keyValuesFor(manifest, span, fetcher, cancellation);
            boolean canHaveMtp = ShardPlan.canHaveMtp(manifest, span);
            boolean withMtp = mtp && canHaveMtp && isMtpAvailable(manifest, sources, cancellation);
            List<ShardLayout> layouts = new ArrayList<>();
            layouts.add(layout(ShardPlan.of(manifest, span, keyValues, withMtp)));
            if (canHaveMtp) {
                layouts.add(layout(ShardPlan.of(manifest, span, keyValues, !withMtp)));
            }
            if (span.length() == manifest.granularity() && span.length() == manifest.blockCount()) {
                // It may have been stored before its architecture had a row.
                layouts.add(layout(ShardPlan.unchanged(manifest, keyValues)));
            }
            StoredKey key = StoredKey.shard(manifest.id(), span);
            return store.obtainAny(key, layouts, fetcher, progress, cancellation);
        } catch (GgufException e) {
            throw new StoreException(String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * False if the sources have the model but not its MTP file, as a web server or the copy of an
     * older coordinator may.
     *
     * @throws StoreException if they have neither, so that an outage costs no tail its block
     */
    private boolean isMtpAvailable(
            GgufManifest manifest, List<String> sources, Cancellation cancellation)
            throws StoreException, InterruptedException {
        if (manifest.mtpFile().isEmpty()) {
            return true;
        }
        try {
            probe(manifest, manifest.blockCount(), sources, cancellation);
            return true;
        } catch (StoreException e) {
            probe(manifest, manifest.blockCount() - 1, sources, cancellation);
            LOG.warn("Multi-token prediction is off: {}", e.getMessage());
            return false;
        }
    }

    /** Fetches one small tensor of a layer. */
    private void probe(
            GgufManifest manifest, int layer, List<String> sources, Cancellation cancellation)
            throws StoreException, InterruptedException {
        Optional<TensorEntry> small =
                manifest.allTensors().stream()
                        .filter(tensor -> tensor.name().startsWith("blk." + layer + "."))
                        .filter(tensor -> tensor.bytes() <= MAX_PROBE_BYTES)
                        .findFirst();
        try (PieceFetcher fetcher = fetcher(manifest, sources)) {
            if (small.isPresent()) {
                fetcher.fetch(new InMemoryTarget(piece(small.get())), cancellation);
            }
        } catch (IOException e) {
            throw new StoreException(String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Obtains a shard {@linkplain StoredKey#forCheck for a check}, in the disk space that is spare.
     */
    public StoredFile obtainForCheck(
            GgufManifest manifest, Span span, List<String> sources, Cancellation cancellation)
            throws StoreException, InterruptedException {
        try (PieceFetcher fetcher = fetcher(manifest, sources)) {
            Metadata keyValues = keyValuesFor(manifest, span, fetcher, cancellation);
            return store.obtain(
                    StoredKey.forCheck(manifest.id(), span),
                    layout(ShardPlan.of(manifest, span, keyValues)),
                    fetcher,
                    FetchProgress.NONE,
                    cancellation);
        } catch (GgufException e) {
            throw new StoreException(String.valueOf(e.getMessage()), e);
        }
    }

    /** True for the manifest of a model that its publisher is still reading. */
    public static boolean isProvisional(GgufManifest manifest) {
        return manifest.tensors().stream().map(ShardStore::piece).allMatch(Piece::isProvisional);
    }

    /** Downloads a shard of a provisional manifest; see {@link TensorStore#downloadProvisional}. */
    public void downloadProvisional(
            GgufManifest manifest,
            Span span,
            boolean mtp,
            List<String> sources,
            FetchProgress progress,
            Cancellation cancellation)
            throws StoreException, InterruptedException {
        try (PieceFetcher fetcher = fetcher(manifest, sources)) {
            Metadata keyValues = keyValuesFor(manifest, span, fetcher, cancellation);
            ShardLayout layout = layout(ShardPlan.of(manifest, span, keyValues, mtp));
            store.downloadProvisional(
                    StoredKey.shard(manifest.id(), span), layout, fetcher, progress, cancellation);
        } catch (GgufException e) {
            throw new StoreException(String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Downloads a model's projector unless it is on disk, and pins it. Blocks until it is complete.
     *
     * @param manifest a validated manifest that has a projector
     * @param sources the addresses of the model
     * @throws StoreException if the download fails; a retry resumes it
     */
    public StoredFile obtainProjector(
            GgufManifest manifest,
            List<String> sources,
            FetchProgress progress,
            Cancellation cancellation)
            throws StoreException, InterruptedException {
        Projector projector = manifest.projector().orElseThrow();
        Piece piece = new Piece(Piece.PROJECTOR, 0, projector.bytes(), projector.sha256());
        List<String> addresses =
                sources.stream()
                        .flatMap(source -> Sources.sibling(source, projector.path()).stream())
                        .toList();
        try (PieceFetcher fetcher =
                fetcherOf(
                        manifest,
                        Sources.open(addresses, List.of(piece.bytes()), policy, transport, time))) {
            return store.obtain(
                    StoredKey.projector(manifest.id()),
                    layout(piece),
                    fetcher,
                    progress,
                    cancellation);
        }
    }

    /** Gets a model's key-value section from a coordinator unless it is on disk, and pins it. */
    public StoredFile obtainKeyValues(GgufManifest manifest, ModelsClient coordinators)
            throws StoreException, InterruptedException {
        List<Source> sources = List.of(new LocalSource(store), new CoordinatorSource(coordinators));
        try (PieceFetcher fetcher = new PieceFetcher(manifest.id(), sources, policy, time)) {
            return obtainKeyValues(manifest, fetcher, new Cancellation());
        }
    }

    /** Copies a model's key-value section from a catalog on this machine, and pins it. */
    public StoredFile copyKeyValues(GgufManifest manifest, TensorCatalog from)
            throws StoreException, InterruptedException {
        try (PieceFetcher fetcher =
                new PieceFetcher(manifest.id(), List.of(new LocalSource(from)), policy, time)) {
            return obtainKeyValues(manifest, fetcher, new Cancellation());
        }
    }

    private StoredFile obtainKeyValues(
            GgufManifest manifest, PieceFetcher fetcher, Cancellation cancellation)
            throws StoreException, InterruptedException {
        return store.obtain(
                StoredKey.keyValues(manifest.id()),
                layout(keyValues(manifest)),
                fetcher,
                FetchProgress.NONE,
                cancellation);
    }

    private PieceFetcher fetcher(GgufManifest manifest, List<String> sources) {
        return fetcherOf(manifest, Sources.open(sources, manifest, policy, transport, time));
    }

    private PieceFetcher fetcherOf(GgufManifest manifest, List<Source> sources) {
        List<Source> all = new ArrayList<>();
        all.add(new LocalSource(store));
        for (Source source : sources) {
            all.add(
                    source instanceof WorkerSource
                            ? source
                            : new CountedSource(source, onWebBytes));
        }
        return new PieceFetcher(manifest.id(), all, policy, time);
    }

    private static ShardLayout layout(Piece piece) {
        return new ShardLayout(
                piece.bytes(), List.of(), List.of(new ShardLayout.PlacedPiece(piece, 0)));
    }

    /** Returns a shard's key-value pairs. Those of the tokenizer are not in the manifest. */
    private Metadata keyValuesFor(
            GgufManifest manifest, Span span, PieceFetcher fetcher, Cancellation cancellation)
            throws StoreException, GgufException, InterruptedException {
        if (!manifest.needsTokenizer(span)) {
            return manifest.metadata();
        }
        try (StoredFile stored = obtainKeyValues(manifest, fetcher, cancellation)) {
            String description = "the key-value section of " + manifest.shortId();
            return Metadata.map(stored.path(), description);
        } catch (GgufException e) {
            throw e;
        } catch (IOException e) {
            throw new StoreException("the key-value section cannot be read: " + e, e);
        }
    }

    public static Piece keyValues(GgufManifest manifest) {
        KeyValueSection section = manifest.keyValues();
        return new Piece(Piece.KEY_VALUES, section.offset(), section.bytes(), section.sha256());
    }

    /**
     * Returns every piece of a model; the projector follows the model's files like a further part.
     */
    public static List<Piece> piecesWithProjector(GgufManifest manifest) {
        Stream<Piece> projector =
                manifest.projector().stream()
                        .map(found ->
                                new Piece(
                                        Piece.PROJECTOR,
                                        manifest.tensorFileBytes(),
                                        found.bytes(),
                                        found.sha256()));
        return Stream.concat(pieces(manifest).stream(), projector).toList();
    }

    /** Returns the pieces of a model's own files and of its MTP file. */
    public static List<Piece> pieces(GgufManifest manifest) {
        if (!manifest.hasWeights()) {
            return List.of(keyValues(manifest));
        }
        return Stream.concat(
                        Stream.of(keyValues(manifest)),
                        manifest.allTensors().stream().map(ShardStore::piece))
                .toList();
    }

    public static Piece piece(TensorEntry tensor) {
        return new Piece(tensor.name(), tensor.offset(), tensor.bytes(), tensor.sha256());
    }

    static ShardLayout layout(ShardPlan plan) {
        List<ShardLayout.PlacedPiece> placed = new ArrayList<>();
        List<GgufTensor> tensors = plan.layout().tensors();
        for (int i = 0; i < tensors.size(); i++) {
            if (plan.tensors().get(i) instanceof ShardTensor.Copy(TensorEntry source, _)) {
                placed.add(new ShardLayout.PlacedPiece(piece(source), tensors.get(i).offset()));
            }
        }
        List<ShardLayout.Literal> header = new ArrayList<>();
        long position = 0;
        for (ByteBuffer part : plan.layout().header()) {
            header.add(new ShardLayout.Literal(position, part));
            position += part.remaining();
        }
        return new ShardLayout(plan.fileBytes(), header, placed);
    }

    /** Has only the key-value section. */
    private record CoordinatorSource(ModelsClient client) implements Source {
        @Override
        public String address() {
            return "the coordinators";
        }

        @Override
        public void read(
                String modelId, Piece piece, long from, Sink sink, Cancellation cancellation)
                throws SourceException, IOException, InterruptedException {
            ByteBuffer section;
            try {
                section = client.keyValues(modelId);
            } catch (StoreException e) {
                throw new SourceException(
                        SourceException.Kind.UNUSABLE, String.valueOf(e.getMessage()), e);
            }
            if (section.remaining() != piece.bytes()) {
                throw new SourceException(
                        SourceException.Kind.UNUSABLE, "the section has a different length");
            }
            sink.accept(section.slice().position((int) from));
        }

        @Override
        public void close() {}
    }

    private record CountedSource(Source source, LongConsumer onBytes) implements Source {
        @Override
        public String address() {
            return source.address();
        }

        @Override
        public void read(
                String modelId, Piece piece, long from, Sink sink, Cancellation cancellation)
                throws SourceException, IOException, InterruptedException {
            source.read(
                    modelId,
                    piece,
                    from,
                    bytes -> {
                        onBytes.accept(bytes.remaining());
                        return sink.accept(bytes);
                    },
                    cancellation);
        }

        @Override
        public void close() {
            source.close();
        }
    }
}
