package coop.sahkar.worker.store.publish;

import coop.sahkar.proto.Sha256;
import coop.sahkar.worker.gguf.ModelManifest;
import coop.sahkar.worker.store.ShardStore;
import coop.sahkar.worker.store.disk.ShardLayout;
import coop.sahkar.worker.store.disk.StoredFile;
import coop.sahkar.worker.store.disk.StoredKey;
import coop.sahkar.worker.store.disk.TensorStore;
import coop.sahkar.worker.store.fetch.PieceFetcher;
import coop.sahkar.worker.store.fetch.Sources;
import coop.sahkar.worker.store.piece.Cancellation;
import coop.sahkar.worker.store.piece.FetchPolicy;
import coop.sahkar.worker.store.piece.FetchProgress;
import coop.sahkar.worker.store.piece.FileRange;
import coop.sahkar.worker.store.piece.Piece;
import coop.sahkar.worker.store.piece.Source;
import coop.sahkar.worker.store.piece.StoreException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.List;
import java.util.Optional;

/**
 * A complete, verified copy of a published model, which workers can download until it is closed.
 */
public final class ServedCopy implements AutoCloseable {
    private static final int BUFFER_BYTES = 1 << 20;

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
     * @throws StoreException if the download fails; a retry resumes it
     */
    public static ServedCopy download(
            ModelManifest manifest,
            Path folder,
            List<String> sources,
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
        List<Source> opened =
                Sources.open(
                        sources,
                        manifest.partBytes(),
                        FetchPolicy.DEFAULT,
                        options.transport(),
                        options.time());
        try (PieceFetcher fetcher =
                        new PieceFetcher(
                                manifest.id(), opened, FetchPolicy.DEFAULT, options.time());
                StoredFile stored =
                        store.obtain(
                                new StoredKey(manifest.id(), "weights.bin"),
                                layout,
                                fetcher,
                                progress,
                                cancellation)) {
            return serve(
                    PublishedFile.open(List.of(stored.path()), manifest.id(), pieces),
                    manifest,
                    options);
        }
    }

    /** Serves a GGUF file in place; empty if it is not exactly this model. Reads all of it. */
    public static Optional<ServedCopy> inPlace(
            ModelManifest manifest, Path path, PublishOptions options, Cancellation cancellation)
            throws IOException, InterruptedException {
        if (manifest.partBytes().size() > 1 || path.toFile().length() != manifest.fileBytes()) {
            return Optional.empty();
        }
        List<Piece> pieces = ShardStore.pieces(manifest);
        ByteBuffer buffer = ByteBuffer.allocate(BUFFER_BYTES);
        try (FileChannel channel = FileChannel.open(path)) {
            for (Piece piece : pieces) {
                cancellation.throwIfCancelled();
                FileRange range = new FileRange(channel, piece.offset(), piece.bytes(), () -> {});
                MessageDigest digest = Sha256.newDigest();
                for (long at = 0; at < piece.bytes(); at += BUFFER_BYTES) {
                    range.read(
                            at,
                            buffer.clear().limit((int) Math.min(BUFFER_BYTES, piece.bytes() - at)));
                    digest.update(buffer.flip());
                }
                if (!Sha256.hex(digest).equals(piece.sha256())) {
                    return Optional.empty();
                }
            }
        }
        return Optional.of(
                serve(PublishedFile.open(List.of(path), manifest.id(), pieces), manifest, options));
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
