package coop.sahkar.model.store.publish;

import coop.sahkar.model.store.piece.FileRange;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.ShardKey;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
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
 *
 * <p>A file is open only while a piece is read, so that deleting it frees its space, and its drive
 * can be unmounted.
 */
public final class PublishedFile implements ModelOrigin.ServedCatalog {
    private static final Logger LOG = LoggerFactory.getLogger(PublishedFile.class);

    private final String modelId;
    private final Map<String, Piece> pieces;
    private final List<Part> parts;

    private volatile boolean failed;

    /** A file with its size and modification time at publication. */
    private record Part(Path path, long bytes, FileTime modifiedAt) {
        static Part of(Path path) throws IOException {
            try (FileChannel channel = FileChannel.open(path, StandardOpenOption.READ)) {
                return new Part(path, channel.size(), Files.getLastModifiedTime(path));
            }
        }

        boolean isModified() {
            try {
                BasicFileAttributes now = Files.readAttributes(path, BasicFileAttributes.class);
                boolean unchanged =
                        now.size() == bytes && now.lastModifiedTime().equals(modifiedAt);
                if (!unchanged) {
                    LOG.warn("{} was changed after it was published; publish it again", path);
                }
                return !unchanged;
            } catch (IOException e) {
                LOG.warn("{} can no longer be read: {}", path, e.toString());
                return true;
            }
        }

        Optional<Handle> open(long offset, long length) {
            if (isModified()) {
                return Optional.empty();
            }
            try {
                FileChannel channel = FileChannel.open(path, StandardOpenOption.READ);
                return Optional.of(new FileRange(channel, offset, length, () -> close(channel)));
            } catch (IOException e) {
                LOG.warn("{} cannot be opened: {}", path, e.toString());
                return Optional.empty();
            }
        }

        private void close(FileChannel channel) {
            try {
                channel.close();
            } catch (IOException e) {
                LOG.debug("{} was not closed cleanly", path, e);
            }
        }
    }

    private PublishedFile(String modelId, Map<String, Piece> pieces, List<Part> parts) {
        this.modelId = modelId;
        this.pieces = pieces;
        this.parts = parts;
    }

    /**
     * Checks that the files can be read, and serves them.
     *
     * @param paths the model's files, in order
     * @param modelId the ID of the model
     * @param pieces all pieces of the model, including the key-value section
     */
    public static PublishedFile open(List<Path> paths, String modelId, List<Piece> pieces)
            throws IOException {
        Map<String, Piece> byName = new LinkedHashMap<>();
        pieces.forEach(piece -> byName.put(piece.name(), piece));
        List<Part> parts = new ArrayList<>();
        for (Path path : paths) {
            parts.add(Part.of(path));
        }
        return new PublishedFile(modelId, byName, parts);
    }

    List<Path> paths() {
        return parts.stream().map(Part::path).toList();
    }

    boolean hasFailed() {
        return failed;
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
                Optional<Handle> handle = part.open(offset, piece.bytes());
                if (handle.isEmpty()) {
                    failed = true;
                }
                return handle;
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
    public void close() {}
}
