package coop.sahkar.model.store.disk;

import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.Digests;
import coop.sahkar.model.store.piece.FetchProgress;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.proto.Sha256;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.security.MessageDigest;
import java.util.SortedMap;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Verifies a file that an earlier run completed. */
final class FileVerifier {
    private static final Logger LOG = LoggerFactory.getLogger(FileVerifier.class);

    private FileVerifier() {}

    /**
     * Verifies every piece. A damaged file becomes a partial download that keeps the valid pieces.
     *
     * @param progress receives the bytes verified so far; this takes minutes on a slow disk
     * @return true if the file is intact
     */
    static boolean verify(
            StoredPaths paths,
            ShardLayout layout,
            FetchProgress progress,
            Cancellation cancellation)
            throws IOException {
        SortedMap<Integer, Long> validPieces = new TreeMap<>();
        long validBytes = 0;
        boolean intact;
        try (FileChannel channel = FileChannel.open(paths.file(), StandardOpenOption.READ)) {
            for (int i = 0; i < layout.pieces().size(); i++) {
                ShardLayout.PlacedPiece placed = layout.pieces().get(i);
                if (isPieceValid(channel, placed, cancellation)) {
                    validPieces.put(i, placed.piece().bytes());
                    validBytes += placed.piece().bytes();
                    progress.onProgress(validBytes, layout.pieceBytes());
                }
            }
            intact =
                    validPieces.size() == layout.pieces().size()
                            && channel.size() == layout.fileBytes()
                            && areLiteralsValid(channel, layout);
        }
        if (intact) {
            return true;
        }
        LOG.warn(
                "{} is damaged; {} of {} tensors are fetched again",
                paths.file(),
                layout.pieces().size() - validPieces.size(),
                layout.pieces().size());
        Files.move(paths.file(), paths.partial(), StandardCopyOption.REPLACE_EXISTING);
        DownloadJournal.create(paths.journal(), validPieces).close();
        return false;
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
