package coop.sahkar.model.store.disk;

import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.Digests;
import coop.sahkar.model.store.piece.FetchProgress;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.proto.Sha256;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.StandardOpenOption;
import java.security.MessageDigest;
import java.time.Instant;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Verifies a file that an earlier run completed. */
final class FileVerifier {
    private static final Logger LOG = LoggerFactory.getLogger(FileVerifier.class);

    private FileVerifier() {}

    /**
     * Verifies the header, and every piece unless the file's {@link FileStamp} is unchanged. A
     * damaged file becomes a partial download that keeps the valid pieces.
     *
     * @param progress receives the bytes verified so far; this takes minutes on a slow disk
     * @return true if the file is intact
     */
    static boolean verify(
            StoredPaths paths,
            ShardLayout layout,
            FetchProgress progress,
            Cancellation cancellation,
            Instant now)
            throws IOException {
        FileStamp stamp = FileStamp.of(paths.file());
        boolean headerValid;
        try (FileChannel channel = FileChannel.open(paths.file(), StandardOpenOption.READ)) {
            headerValid = channel.size() == layout.fileBytes() && areLiteralsValid(channel, layout);
        }
        if (headerValid && FileStamp.verifiedAt(paths).isPresent()) {
            return true;
        }
        SortedMap<Integer, Long> valid =
                validPieces(paths, layout.pieces(), progress, cancellation);
        if (headerValid && valid.size() == layout.pieces().size()) {
            stamp.save(paths, now);
            return true;
        }
        LOG.warn(
                "{} is damaged; {} of {} tensors are fetched again",
                paths.file(),
                layout.pieces().size() - valid.size(),
                layout.pieces().size());
        paths.reopen(valid);
        return false;
    }

    /** Returns the lengths of the pieces that match their checksums, by piece index. */
    static SortedMap<Integer, Long> validPieces(
            StoredPaths paths,
            List<ShardLayout.PlacedPiece> pieces,
            FetchProgress progress,
            Cancellation cancellation)
            throws IOException {
        SortedMap<Integer, Long> valid = new TreeMap<>();
        long totalBytes = pieces.stream().mapToLong(placed -> placed.piece().bytes()).sum();
        long validBytes = 0;
        try (FileChannel channel = FileChannel.open(paths.file(), StandardOpenOption.READ)) {
            for (int i = 0; i < pieces.size(); i++) {
                ShardLayout.PlacedPiece placed = pieces.get(i);
                if (isPieceValid(channel, placed, cancellation)) {
                    valid.put(i, placed.piece().bytes());
                    validBytes += placed.piece().bytes();
                    progress.onProgress(validBytes, totalBytes);
                }
            }
        }
        return valid;
    }

    private static boolean isPieceValid(
            FileChannel channel, ShardLayout.PlacedPiece placed, Cancellation cancellation)
            throws IOException {
        MessageDigest digest = Sha256.newDigest();
        Piece piece = placed.piece();
        long read = Digests.update(digest, channel, placed.position(), piece.bytes(), cancellation);
        return read == piece.bytes() && Sha256.hex(digest).equals(piece.sha256());
    }

    private static boolean areLiteralsValid(FileChannel channel, ShardLayout layout)
            throws IOException {
        for (ShardLayout.Literal literal : layout.literals()) {
            ByteBuffer actual = ByteBuffer.allocate(literal.bytes().remaining());
            long position = literal.position();
            while (actual.hasRemaining()) {
                int count = channel.read(actual, position);
                if (count < 0) {
                    return false;
                }
                position += count;
            }
            if (!actual.flip().equals(literal.bytes())) {
                return false;
            }
        }
        return true;
    }
}
