package coop.sahkar.worker.store.publish;

import coop.sahkar.worker.gguf.ModelManifest;
import coop.sahkar.worker.gguf.Projector;
import coop.sahkar.worker.store.ShardStore;
import coop.sahkar.worker.store.disk.ShardLayout;
import coop.sahkar.worker.store.disk.StoredFile;
import coop.sahkar.worker.store.disk.StoredKey;
import coop.sahkar.worker.store.disk.TensorStore;
import coop.sahkar.worker.store.fetch.LocalSource;
import coop.sahkar.worker.store.fetch.PieceFetcher;
import coop.sahkar.worker.store.fetch.Sources;
import coop.sahkar.worker.store.piece.Cancellation;
import coop.sahkar.worker.store.piece.FetchPolicy;
import coop.sahkar.worker.store.piece.FetchProgress;
import coop.sahkar.worker.store.piece.Piece;
import coop.sahkar.worker.store.piece.ShardKey;
import coop.sahkar.worker.store.piece.Source;
import coop.sahkar.worker.store.piece.StoreException;
import coop.sahkar.worker.store.piece.TensorCatalog;
import java.io.File;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;

/**
 * A complete, verified copy of a published model, which workers can download until it is closed.
 */
public final class ServedCopy implements AutoCloseable {

    private final PublishedFile file;
    private final PublisherServer server;
    private final String modelId;

    private ServedCopy(PublishedFile file, String modelId, PublishOptions options)
            throws IOException, InterruptedException {
        this.file = file;
        this.modelId = modelId;
        this.server = PublisherServer.start(modelId, file, options);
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
            ModelManifest manifest,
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
                        manifest.fileBytes(),
                        List.of(),
                        pieces.stream()
                                .map(piece -> new ShardLayout.PlacedPiece(piece, piece.offset()))
                                .toList());
        TensorStore store = TensorStore.open(folder, Long.MAX_VALUE, options.time());
        List<Source> opened = new ArrayList<>();
        others.stream()
                .filter(other -> ShardKey.haveSameName(other.modelId, manifest.id()))
                .forEach(other -> opened.add(new LocalSource(other.file)));
        opened.addAll(
                Sources.open(
                        sources,
                        manifest.partBytes(),
                        FetchPolicy.DEFAULT,
                        options.transport(),
                        options.time()));
        long total = manifest.totalBytes();
        List<Path> files = new ArrayList<>();
        try (PieceFetcher fetcher =
                        new PieceFetcher(
                                manifest.id(), opened, FetchPolicy.DEFAULT, options.time());
                StoredFile stored =
                        store.obtain(
                                new StoredKey(manifest.id(), "weights.bin"),
                                layout,
                                fetcher,
                                (done, _) -> progress.onProgress(done, total),
                                cancellation)) {
            files.add(stored.path());
        }
        if (manifest.projector().isPresent()) {
            try (StoredFile stored =
                    new ShardStore(store, FetchPolicy.DEFAULT, options.transport(), options.time())
                            .obtainProjector(
                                    manifest,
                                    sources,
                                    (done, _) ->
                                            progress.onProgress(manifest.fileBytes() + done, total),
                                    cancellation)) {
                files.add(stored.path());
            }
        }
        return serve(
                PublishedFile.open(files, manifest.id(), ShardStore.piecesWithProjector(manifest)),
                manifest,
                options);
    }

    /**
     * Serves a GGUF file, and the projector beside it, in place; empty if they are not exactly this
     * model. Reads all of it.
     */
    public static Optional<ServedCopy> inPlace(
            ModelManifest manifest, Path path, PublishOptions options, Cancellation cancellation)
            throws IOException, InterruptedException {
        if (manifest.partBytes().size() > 1 || path.toFile().length() != manifest.fileBytes()) {
            return Optional.empty();
        }
        List<Path> files = new ArrayList<>(List.of(path));
        Projector projector = manifest.projector().orElse(null);
        if (projector != null) {
            File beside =
                    new File(
                            path.toAbsolutePath().toFile().getParentFile(),
                            URI.create(projector.path()).getPath());
            if (!beside.isFile() || beside.length() != projector.bytes()) {
                return Optional.empty();
            }
            files.add(beside.toPath());
        }
        List<Piece> pieces = ShardStore.piecesWithProjector(manifest);
        try (PublishedFile file = PublishedFile.open(files, manifest.id(), pieces)) {
            for (Piece piece : pieces) {
                try (TensorCatalog.Handle handle =
                        file.find(manifest.id(), piece.name()).orElse(null)) {
                    if (handle == null
                            || !ModelWithProjector.sha256(handle, cancellation::throwIfCancelled)
                                    .equals(piece.sha256())) {
                        return Optional.empty();
                    }
                }
            }
        }
        return Optional.of(
                serve(PublishedFile.open(files, manifest.id(), pieces), manifest, options));
    }

    private static ServedCopy serve(
            PublishedFile file, ModelManifest manifest, PublishOptions options)
            throws IOException, InterruptedException {
        try {
            return new ServedCopy(file, manifest.id(), options);
        } catch (IOException | InterruptedException e) {
            file.close();
            throw e;
        }
    }

    /** False once the file has been changed, moved or deleted. */
    public boolean isIntact() {
        return file.find(modelId, Piece.KEY_VALUES).isPresent();
    }

    @Override
    public void close() {
        Publication.close(server, file);
    }
}
