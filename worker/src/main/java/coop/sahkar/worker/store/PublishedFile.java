package coop.sahkar.worker.store;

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
 * A published GGUF file, or the several that are one model, from which its pieces are served. If
 * somebody changes one, nothing of it is served any more: it would not be the model that was
 * published.
 */
public final class PublishedFile implements ModelOrigin.ServedCatalog {
    private static final Logger LOG = LoggerFactory.getLogger(PublishedFile.class);

    private final String modelId;
    private final Map<String, Piece> pieces;
    private final List<Part> parts;

    /** One file, open, as it was when the model was published. */
    private record Part(Path path, FileChannel channel, long bytes, FileTime changedAt) {
        static Part open(Path path) throws IOException {
            FileChannel channel = FileChannel.open(path, StandardOpenOption.READ);
            try {
                FileTime changedAt = Files.getLastModifiedTime(path);
                return new Part(path, channel, channel.size(), changedAt);
            } catch (IOException e) {
                channel.close();
                throw e;
            }
        }

        boolean changed() {
            try {
                boolean same =
                        channel.size() == bytes
                                && Files.getLastModifiedTime(path).equals(changedAt);
                if (!same) {
                    LOG.warn("{} was changed after it was published; publish it again", path);
                }
                return !same;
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
     * Opens files to be served.
     *
     * @param paths of the model's files, in their order
     * @param modelId the model they hold
     * @param pieces what it consists of, the key-value section among them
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

    @Override
    public Optional<Handle> find(String wantedModel, String wantedPiece) {
        Piece piece = pieces.get(wantedPiece);
        if (!wantedModel.equals(modelId) || piece == null) {
            return Optional.empty();
        }
        long offset = piece.offset();
        for (Part part : parts) {
            if (offset < part.bytes()) {
                return part.changed()
                        ? Optional.empty()
                        : Optional.of(
                                new FileRange(part.channel(), offset, piece.bytes(), () -> {}));
            }
            offset -= part.bytes();
        }
        return Optional.empty();
    }

    @Override
    public void close() throws IOException {
        for (Part part : parts) {
            part.channel().close();
        }
    }
}
