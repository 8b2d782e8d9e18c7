package coop.sahkar.model.store.publish;

import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.store.ShardStore;
import coop.sahkar.model.store.disk.ShardLayout;
import coop.sahkar.model.store.disk.StoredKey;
import coop.sahkar.model.store.disk.TensorStore;
import coop.sahkar.model.store.fetch.LocalSource;
import coop.sahkar.model.store.fetch.PieceFetcher;
import coop.sahkar.model.store.fetch.Sources;
import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.FetchPolicy;
import coop.sahkar.model.store.piece.FetchProgress;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.model.store.piece.Source;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.piece.TensorCatalog;
import java.io.File;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * A complete, verified copy of a published model, which workers can download until it is closed.
 */
public final class ServedCopy implements AutoCloseable {

    private final PublishedFile file;
    private final PublisherServer server;
    private final GgufManifest manifest;

    private ServedCopy(PublishedFile file, GgufManifest manifest, PublishOptions options)
            throws IOException, InterruptedException {
        this.file = file;
        this.manifest = manifest;
        this.server = PublisherServer.start(manifest.id(), file, options);
        try {
            server.offer(options);
        } catch (InterruptedException e) {
            server.close();
            throw e;
        }
    }

    /**
     * Downloads what a folder lacks of a model, and serves it.
     *
     * @param others copies that supply the tensors which this model shares with its other versions
     * @throws StoreException if the download fails; a retry resumes it
     */
    public static ServedCopy download(
            GgufManifest manifest,
            Path folder,
            List<String> sources,
            Collection<ServedCopy> others,
            PublishOptions options,
            FetchProgress progress,
            Cancellation cancellation)
            throws StoreException, IOException, InterruptedException {
        List<Piece> pieces = ShardStore.pieces(manifest);
        ShardLayout layout =
                new ShardLayout(
                        manifest.tensorFileBytes(),
                        List.of(),
                        pieces.stream()
                                .map(piece -> new ShardLayout.PlacedPiece(piece, piece.offset()))
                                .toList());
        TensorStore store = TensorStore.open(folder, Long.MAX_VALUE, options.time());
        // Nothing verifies a copy in the background.
        store.distrust(weights(manifest));
        store.distrust(StoredKey.projector(manifest.id()));
        List<Source> opened = new ArrayList<>();
        others.stream()
                .filter(other -> ShardKey.haveSameName(other.manifest.id(), manifest.id()))
                .forEach(other -> opened.add(new LocalSource(other.file)));
        opened.addAll(
                Sources.open(
                        sources,
                        manifest,
                        FetchPolicy.DEFAULT,
                        options.transport(),
                        options.time()));
        long total = manifest.totalBytes();
        try (PieceFetcher fetcher =
                new PieceFetcher(manifest.id(), opened, FetchPolicy.DEFAULT, options.time())) {
            store.obtain(
                            weights(manifest),
                            layout,
                            fetcher,
                            (done, _) -> progress.onProgress(done, total),
                            cancellation)
                    .close();
        }
        if (manifest.projector().isPresent()) {
            new ShardStore(store, FetchPolicy.DEFAULT, options.transport(), options.time())
                    .obtainProjector(
                            manifest,
                            sources,
                            (done, _) ->
                                    progress.onProgress(manifest.tensorFileBytes() + done, total),
                            cancellation)
                    .close();
        }
        return open(manifest, folder, options);
    }

    /** Serves a folder that {@link #download} has completed, and leaves verifying to receivers. */
    public static ServedCopy open(GgufManifest manifest, Path folder, PublishOptions options)
            throws IOException, InterruptedException {
        return open(manifest, files(manifest, folder), options);
    }

    /** Like the other {@code open}, for a model's parts, its MTP file and its projector. */
    public static ServedCopy open(GgufManifest manifest, List<Path> files, PublishOptions options)
            throws IOException, InterruptedException {
        return new ServedCopy(
                PublishedFile.open(files, manifest.id(), ShardStore.piecesWithProjector(manifest)),
                manifest,
                options);
    }

    /** Returns the files that a folder has once {@link #download} has completed it. */
    public static List<Path> files(GgufManifest manifest, Path folder) {
        return Stream.concat(
                        Stream.of(weights(manifest)),
                        manifest.projector().map(_ -> StoredKey.projector(manifest.id())).stream())
                .map(key -> folder.resolve(key.modelId()).resolve(key.fileName()))
                .toList();
    }

    private static StoredKey weights(GgufManifest manifest) {
        return new StoredKey(manifest.id(), "weights.bin");
    }

    /** Publishes the model with this copy as its source. */
    public void publish(PublishOptions options)
            throws IOException, StoreException, InterruptedException {
        Publisher.register(manifest, List.of(server.source()), options);
    }

    /**
     * Serves a GGUF file, and the MTP file and projector beside it, in place; empty if they are not
     * exactly this model. Reads all of it.
     */
    public static Optional<ServedCopy> inPlace(
            GgufManifest manifest, Path path, PublishOptions options, Cancellation cancellation)
            throws IOException, InterruptedException {
        if (manifest.partBytes().size() > 1 || path.toFile().length() != manifest.fileBytes()) {
            return Optional.empty();
        }
        List<Path> files = new ArrayList<>(List.of(path));
        List<String> sidecars = new ArrayList<>();
        manifest.mtpFile().ifPresent(mtp -> sidecars.add(mtp.path()));
        manifest.projector().ifPresent(projector -> sidecars.add(projector.path()));
        for (String sidecar : sidecars) {
            File beside =
                    new File(
                            path.toAbsolutePath().toFile().getParentFile(),
                            URI.create(sidecar).getPath());
            if (!beside.isFile()) {
                return Optional.empty();
            }
            files.add(beside.toPath());
        }
        return matches(manifest, files, cancellation)
                ? Optional.of(open(manifest, files, options))
                : Optional.empty();
    }

    /** True if these files are exactly this model. Reads all of them. */
    public static boolean matches(
            GgufManifest manifest, List<Path> files, Cancellation cancellation) throws IOException {
        if (files.stream().mapToLong(path -> path.toFile().length()).sum()
                != manifest.totalBytes()) {
            return false;
        }
        List<Piece> pieces = ShardStore.piecesWithProjector(manifest);
        try (PublishedFile file = PublishedFile.open(files, manifest.id(), pieces)) {
            for (Piece piece : pieces) {
                try (TensorCatalog.Handle handle =
                        file.find(manifest.id(), piece.name()).orElse(null)) {
                    if (handle == null
                            || !ModelWithProjector.sha256(handle, cancellation::throwIfCancelled)
                                    .equals(piece.sha256())) {
                        return false;
                    }
                }
            }
        }
        return true;
    }

    /** False once the file has been changed, moved or deleted. */
    public boolean isIntact() {
        return file.isIntact();
    }

    /** True once a download has found a file changed or gone. Does not access the disk. */
    public boolean hasFailed() {
        return file.hasFailed();
    }

    /** Returns the model's parts, its MTP file and its projector. */
    public List<Path> paths() {
        return file.paths();
    }

    @Override
    public void close() {
        Publication.close(server, file);
    }
}
