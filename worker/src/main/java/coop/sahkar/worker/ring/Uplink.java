package coop.sahkar.worker.ring;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/** What the outbound links of one worker share: its uplink and its heap. Thread-safe. */
public final class Uplink {
    /** Where tokens are further apart than this, a short queue does not speed them up. */
    private static final long DECODING_NANOS = TimeUnit.SECONDS.toNanos(2);

    private final AtomicLong heldBytes = new AtomicLong();
    private volatile long lastDecodeNanos;
    private volatile boolean decoded;

    /** Records that a link has sent decode rows, drafts or tokens. */
    void onDecode(long nowNanos) {
        lastDecodeNanos = nowNanos;
        decoded = true;
    }

    /** True if prefill on any link would delay a response. */
    boolean isDecoding(long nowNanos) {
        return decoded && nowNanos - lastDecodeNanos < DECODING_NANOS;
    }

    void addHeldBytes(long change) {
        heldBytes.addAndGet(change);
    }

    /** The memory that all links hold for messages that have not reached the kernel yet. */
    long heldBytes() {
        return heldBytes.get();
    }
}
