package coop.sahkar.worker.store;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;

/** Keeps a run of bytes in memory. Nobody told its digest, so none is checked. */
final class InMemoryTarget implements PieceTarget {
    private static final String UNKNOWN = "0".repeat(64);

    private final Piece piece;
    private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();

    private InMemoryTarget(Piece piece) {
        this.piece = piece;
    }

    /**
     * Takes nothing yet.
     *
     * @param what the bytes are, as error messages should call it
     * @param offset of the first, from the beginning of the published file
     * @param here bytes of it that are known already
     */
    static InMemoryTarget of(String what, long offset, long bytes, byte[] here) {
        InMemoryTarget target = new InMemoryTarget(new Piece(what, offset, bytes, UNKNOWN));
        target.bytes.writeBytes(here);
        return target;
    }

    byte[] bytes() {
        return bytes.toByteArray();
    }

    @Override
    public Piece piece() {
        return piece;
    }

    @Override
    public long have() {
        return bytes.size();
    }

    @Override
    public void append(ByteBuffer more) {
        byte[] part = new byte[more.remaining()];
        more.get(part);
        bytes.writeBytes(part);
    }

    @Override
    public boolean complete() {
        return true;
    }
}
