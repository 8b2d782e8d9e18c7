package coop.sahkar.model.store.publish;

import coop.sahkar.model.gguf.GgufModel;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.Projector;
import coop.sahkar.model.gguf.TensorSummary;
import coop.sahkar.model.store.fetch.DigestTarget;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.piece.TensorCatalog;
import coop.sahkar.proto.Sha256;
import java.io.IOException;
import java.net.URI;
import java.net.URLEncoder;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** A model and its multimodal projector, each of which is a local file or on a hub. */
public final class ModelWithProjector implements ModelOrigin {
    private static final int BUFFER_BYTES = 1 << 20;

    private final ModelOrigin model;
    private final ModelOrigin file;
    private final Projector projector;

    private ModelWithProjector(ModelOrigin model, ModelOrigin file, Projector projector) {
        this.model = model;
        this.file = file;
        this.projector = projector;
    }

    /**
     * Pairs a model with a projector, which is read once unless a hub states its checksum. Closing
     * the result closes both.
     *
     * @throws StoreException if the projector does not match the model
     */
    public static ModelWithProjector of(ModelOrigin model, ModelOrigin file)
            throws StoreException, IOException {
        Optional<String> mismatch = Projector.mismatch(model.model(), file.model());
        if (mismatch.isPresent()) {
            throw new StoreException(
                    "%s cannot be the projector of %s: %s; use the mmproj file from the model's own repository"
                            .formatted(file.fileName(), model.fileName(), mismatch.get()));
        }
        return new ModelWithProjector(
                model, file, Projector.of(file.model(), sha256(file), relativeUrl(model, file)));
    }

    private static String sha256(ModelOrigin file) throws IOException {
        if (file.knownSha256().isPresent()) {
            return file.knownSha256().get();
        }
        try (ServedCatalog catalog = serveWhole(file, "", DigestTarget.UNKNOWN_SHA256);
                TensorCatalog.Handle handle =
                        catalog.find("", Piece.PROJECTOR)
                                .orElseThrow(() ->
                                        new IOException(
                                                file.fileName()
                                                        + " is being written; try again when it is complete"))) {
            return sha256(handle, () -> {});
        }
    }

    /** Hashes a piece, and runs {@code beforeRead} before each chunk. */
    static String sha256(TensorCatalog.Handle piece, Runnable beforeRead) throws IOException {
        MessageDigest digest = Sha256.newDigest();
        ByteBuffer buffer = ByteBuffer.allocate((int) Math.min(BUFFER_BYTES, piece.bytes()));
        for (long at = 0; at < piece.bytes(); at += BUFFER_BYTES) {
            beforeRead.run();
            piece.read(at, buffer.clear().limit((int) Math.min(BUFFER_BYTES, piece.bytes() - at)));
            digest.update(buffer.flip());
        }
        return Sha256.hex(digest);
    }

    private static ServedCatalog serveWhole(ModelOrigin file, String modelId, String sha256)
            throws IOException {
        return file.serve(
                modelId, List.of(new Piece(Piece.PROJECTOR, 0, file.model().fileBytes(), sha256)));
    }

    /** A local projector is expected where it is now: beside the model, or one folder up. */
    private static String relativeUrl(ModelOrigin model, ModelOrigin file) {
        if (model instanceof LocalModel weights && file instanceof LocalModel local) {
            Path folder = weights.path().resolveSibling("");
            String name =
                    URLEncoder.encode(
                            String.valueOf(local.path().getFileName()), StandardCharsets.UTF_8);
            return (local.path().resolveSibling("").equals(folder.getParent()) ? "../" : "")
                    + name.replace("+", "%20");
        }
        if (model.addresses().isEmpty() || file.addresses().isEmpty()) {
            return "";
        }
        String folder = URI.create(model.addresses().getFirst()).resolve(".").getRawPath();
        String target = URI.create(file.addresses().getFirst()).getRawPath();
        StringBuilder up = new StringBuilder();
        while (!target.startsWith(folder)) {
            folder = folder.substring(0, folder.lastIndexOf('/', folder.length() - 2) + 1);
            up.append("../");
        }
        return up + target.substring(folder.length());
    }

    @Override
    public Optional<Projector> projector() {
        return Optional.of(projector);
    }

    @Override
    public GgufModel model() {
        return model.model();
    }

    @Override
    public String fileName() {
        return model.fileName();
    }

    @Override
    public String defaultName() {
        return model.defaultName();
    }

    @Override
    public List<TensorSummary> scan(int threads, ProgressListener progress)
            throws IOException, StoreException, InterruptedException {
        return model.scan(threads, progress);
    }

    @Override
    public void keepScanIn(Path folder) {
        model.keepScanIn(folder);
    }

    @Override
    public List<String> addresses() {
        return model.addresses();
    }

    @Override
    public List<Path> localFiles() {
        return model.localFiles().isEmpty() || file.localFiles().isEmpty()
                ? List.of()
                : Stream.concat(model.localFiles().stream(), file.localFiles().stream()).toList();
    }

    @Override
    public boolean requiresServing() {
        return model.requiresServing() || file.requiresServing();
    }

    @Override
    public ServedCatalog serve(String modelId, List<Piece> pieces) throws IOException {
        ServedCatalog projectorFile = serveWhole(file, modelId, projector.sha256());
        try {
            return new Catalog(model.serve(modelId, pieces), projectorFile);
        } catch (IOException e) {
            projectorFile.close();
            throw e;
        }
    }

    private record Catalog(ServedCatalog weights, ServedCatalog projector)
            implements ServedCatalog {
        @Override
        public Optional<Handle> find(String modelId, String piece) {
            return (piece.equals(Piece.PROJECTOR) ? projector : weights).find(modelId, piece);
        }

        @Override
        public void close() throws IOException {
            try (projector) {
                weights.close();
            }
        }
    }

    @Override
    public void close() {
        try (file) {
            model.close();
        }
    }
}
