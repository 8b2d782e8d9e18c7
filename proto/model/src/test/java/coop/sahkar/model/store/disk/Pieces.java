package coop.sahkar.model.store.disk;

import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.proto.Sha256;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;

/** A synthetic published file: a few pieces of random bytes with gaps between them. */
public final class Pieces {
    public static final String MODEL = "made-up@" + "ab".repeat(32);
    static final int GAP_BYTES = 17;

    private Pieces() {}

    @SuppressWarnings("ArrayRecordComponent")
    public record File(byte[] bytes, List<Piece> pieces) {
        /**
         * Returns the layout of a shard that has a header, followed by all pieces in reverse order.
         */
        public ShardLayout layout() {
            byte[] header = "a header of our own".getBytes(StandardCharsets.UTF_8);
            List<ShardLayout.PlacedPiece> placed = new ArrayList<>();
            long position = 64;
            for (Piece piece : pieces.reversed()) {
                placed.add(new ShardLayout.PlacedPiece(piece, position));
                position += piece.bytes() + 5;
            }
            return new ShardLayout(
                    position + 100,
                    List.of(new ShardLayout.Literal(3, ByteBuffer.wrap(header))),
                    placed);
        }

        /** Returns the expected contents of the shard's file. */
        public byte[] assembled(ShardLayout layout) {
            ByteBuffer file = ByteBuffer.allocate((int) layout.fileBytes());
            for (ShardLayout.Literal literal : layout.literals()) {
                file.put((int) literal.position(), literal.bytes(), 0, literal.bytes().limit());
            }
            for (ShardLayout.PlacedPiece placed : layout.pieces()) {
                Piece piece = placed.piece();
                file.put((int) placed.position(), bytes, (int) piece.offset(), (int) piece.bytes());
            }
            return file.array();
        }
    }

    public static File file(long seed, int... sizes) {
        int total = GAP_BYTES;
        for (int size : sizes) {
            total += size + GAP_BYTES;
        }
        byte[] bytes = new byte[total];
        new Random(seed).nextBytes(bytes);
        List<Piece> pieces = new ArrayList<>();
        int offset = GAP_BYTES;
        for (int i = 0; i < sizes.length; i++) {
            pieces.add(new Piece("t" + i, offset, sizes[i], sha256(bytes, offset, sizes[i])));
            offset += sizes[i] + GAP_BYTES;
        }
        return new File(bytes, pieces);
    }

    static String sha256(byte[] bytes, int offset, int length) {
        var digest = Sha256.newDigest();
        digest.update(bytes, offset, length);
        return HexFormat.of().formatHex(digest.digest());
    }
}
