package coop.sahkar.model.store.piece;

import java.io.IOException;
import java.nio.ByteBuffer;

/** Receives the bytes of one piece in order. Confined to one thread. */
public interface PieceTarget {
    Piece piece();

    long bytesReceived();

    void append(ByteBuffer bytes) throws IOException;

    /**
     * Checks the received bytes against the piece's SHA-256. Call after the last byte.
     *
     * @return false on a mismatch; {@link #bytesReceived} is then reset to 0
     */
    boolean verify() throws IOException;
}
