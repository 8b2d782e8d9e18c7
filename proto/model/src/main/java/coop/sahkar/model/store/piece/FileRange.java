package coop.sahkar.model.store.piece;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;

/** A byte range of an open file, with a callback that runs when the range is closed. */
public record FileRange(FileChannel channel, long position, long bytes, Runnable onClose)
        implements TensorCatalog.Handle {
    @Override
    public void read(long offset, ByteBuffer destination) throws IOException {
        if (offset < 0 || offset > bytes - destination.remaining()) {
            throw new IllegalArgumentException("outside the piece");
        }
        long filePosition = position + offset;
        while (destination.hasRemaining()) {
            int count = channel.read(destination, filePosition);
            if (count < 0) {
                throw new EOFException("the file became shorter while it was read");
            }
            filePosition += count;
        }
    }

    @Override
    public void close() {
        onClose.run();
    }
}
