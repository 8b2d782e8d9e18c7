package coop.sahkar.model.store.piece;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;

/** An in-memory source that counts the bytes it sends and supports fault injection. */
public final class FakeSource implements Source {
    private static final int STEP_BYTES = 1000;

    public final AtomicLong bytesSent = new AtomicLong();
    public final AtomicInteger reads = new AtomicInteger();
    final AtomicInteger concurrentReads = new AtomicInteger();
    public final AtomicInteger maxConcurrentReads = new AtomicInteger();
    public final Set<String> missingPieces = ConcurrentHashMap.newKeySet();
    public volatile boolean corruptsData;
    public volatile boolean down;

    /** Each read fails after this many bytes. */
    public volatile long abortAfterBytes = Long.MAX_VALUE;

    /** {@code onTrigger} runs after each step once the source has sent this many bytes in total. */
    public volatile long triggerAtBytes = Long.MAX_VALUE;

    public volatile Runnable onTrigger = () -> {};
    private final String address;
    private final byte[] file;

    public FakeSource(String address, byte[] file) {
        this.address = address;
        this.file = file;
    }

    @Override
    public String address() {
        return address;
    }

    @Override
    public void read(String modelId, Piece piece, long from, Sink sink, Cancellation cancellation)
            throws SourceException, IOException {
        reads.incrementAndGet();
        maxConcurrentReads.accumulateAndGet(concurrentReads.incrementAndGet(), Math::max);
        try {
            if (down) {
                throw new SourceException(SourceException.Kind.UNAVAILABLE, "it is down");
            }
            if (missingPieces.contains(piece.name())) {
                throw new SourceException(
                        SourceException.Kind.MISSING_PIECE, "the piece is missing");
            }
            send(piece, from, sink, cancellation);
        } finally {
            concurrentReads.decrementAndGet();
        }
    }

    private void send(Piece piece, long from, Sink sink, Cancellation cancellation)
            throws SourceException, IOException {
        for (long at = from; at < piece.bytes(); at += STEP_BYTES) {
            cancellation.throwIfCancelled();
            if (at - from >= abortAfterBytes) {
                throw new SourceException(
                        SourceException.Kind.UNAVAILABLE, "the download was interrupted");
            }
            int count = (int) Math.min(STEP_BYTES, piece.bytes() - at);
            byte[] part = new byte[count];
            System.arraycopy(file, (int) (piece.offset() + at), part, 0, count);
            if (corruptsData) {
                part[0] ^= 1;
            }
            if (bytesSent.addAndGet(count) >= triggerAtBytes) {
                onTrigger.run();
            }
            if (!sink.accept(ByteBuffer.wrap(part))) {
                return;
            }
        }
    }

    @Override
    public void close() {}
}
