package coop.sahkar.model.store.fetch;

import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.PieceTarget;
import coop.sahkar.proto.Sha256;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;

/** Collects a byte range in memory. It is not verified, unless {@link #verified} created it. */
public final class InMemoryTarget implements PieceTarget {
    private static final String UNKNOWN_SHA256 = "0".repeat(64);

    private final Piece piece;
    private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();

    private boolean verifies;

    public InMemoryTarget(Piece piece) {
        this.piece = piece;
    }

    /** Creates a target that accepts only bytes with the piece's checksum. */
    public static InMemoryTarget verified(Piece piece) {
        InMemoryTarget target = new InMemoryTarget(piece);
        target.verifies = true;
        return target;
    }

    /**
     * Creates a target for a byte range.
     *
     * @param description the name of the range in error messages
     * @param offset the offset in the published file
     * @param prefix the leading bytes that are already downloaded
     */
    public static InMemoryTarget of(String description, long offset, long bytes, byte[] prefix) {
        InMemoryTarget target =
                new InMemoryTarget(new Piece(description, offset, bytes, UNKNOWN_SHA256));
        target.bytes.writeBytes(prefix);
        return target;
    }

    public byte[] bytes() {
        return bytes.toByteArray();
    }

    @Override
    public Piece piece() {
        return piece;
    }

    @Override
    public long bytesReceived() {
        return bytes.size();
    }

    @Override
    public void append(ByteBuffer data) {
        byte[] chunk = new byte[data.remaining()];
        data.get(chunk);
        bytes.writeBytes(chunk);
    }

    @Override
    public boolean verify() {
        if (verifies && !Sha256.hexOf(bytes()).equals(piece.sha256())) {
            bytes.reset();
            return false;
        }
        return true;
    }
}
