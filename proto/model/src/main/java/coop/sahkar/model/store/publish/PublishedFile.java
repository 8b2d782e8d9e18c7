package coop.sahkar.model.store.publish;

import coop.sahkar.model.store.piece.FileRange;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.ShardKey;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves pieces from a published GGUF file or from the parts of a split model. A file that has been
 * modified is no longer served, because it would not match the published model.
 */
public final class PublishedFile implements ModelOrigin.ServedCatalog {
    private static final Logger LOG = LoggerFactory.getLogger(PublishedFile.class);

    private final String modelId;
    private final Map<String, Piece> pieces;
    private final List<Part> parts;

    /** An open file with its size and modification time at publication. */
    private record Part(Path path, FileChannel channel, long bytes, FileTime modifiedAt) {
        static Part open(Path path) throws IOException {
            FileChannel channel = FileChannel.open(path, StandardOpenOption.READ);
            try {
                FileTime modifiedAt = Files.getLastModifiedTime(path);
                return new Part(path, channel, channel.size(), modifiedAt);
            } catch (IOException e) {
                channel.close();
                throw e;
            }
        }

        boolean isModified() {
            try {
                boolean unchanged =
                        channel.size() == bytes
                                && Files.getLastModifiedTime(path).equals(modifiedAt);
                if (!unchanged) {
                    LOG.warn("{} was changed after it was published; publish it again", path);
                }
                return !unchanged;
            } catch (IOException e) {
                LOG.warn("{} can no longer be read: {}", path, e.toString());
                return true;
            }
        }
    }

    private PublishedFile(String modelId, Map<String, Piece> pieces, List<Part> parts) {
        this.modelId = modelId;
        this.pieces = pieces;
        this.parts = parts;
    }

    /**
     * Opens the files for serving.
     *
     * @param paths the model's files, in order
     * @param modelId the ID of the model
     * @param pieces all pieces of the model, including the key-value section
     */
    public static PublishedFile open(List<Path> paths, String modelId, List<Piece> pieces)
            throws IOException {
        Map<String, Piece> byName = new LinkedHashMap<>();
        pieces.forEach(piece -> byName.put(piece.name(), piece));
        PublishedFile file = new PublishedFile(modelId, byName, new ArrayList<>());
        try {
            for (Path path : paths) {
                file.parts.add(Part.open(path));
            }
            return file;
        } catch (IOException e) {
            file.close();
            throw e;
        }
    }

    Path firstPath() {
        return parts.getFirst().path();
    }

    boolean isIntact() {
        return parts.stream().noneMatch(Part::isModified);
    }

    @Override
    public Optional<Handle> find(String requestedModel, String requestedPiece) {
        Piece piece = pieces.get(requestedPiece);
        if (!requestedModel.equals(modelId) || piece == null) {
            return Optional.empty();
        }
        long offset = piece.offset();
        for (Part part : parts) {
            if (offset < part.bytes()) {
                return part.isModified()
                        ? Optional.empty()
                        : Optional.of(
                                new FileRange(part.channel(), offset, piece.bytes(), () -> {}));
            }
            offset -= part.bytes();
        }
        return Optional.empty();
    }

    @Override
    public Optional<Handle> findInAnyVersion(String requestedModel, Piece piece) {
        Piece held = pieces.get(piece.name());
        return held != null
                        && held.hasSameContent(piece)
                        && ShardKey.haveSameName(modelId, requestedModel)
                ? find(modelId, piece.name())
                : Optional.empty();
    }

    @Override
    public void close() throws IOException {
        for (Part part : parts) {
            part.channel().close();
        }
    }
}
