package coop.sahkar.model.store.disk;

import coop.sahkar.proto.ByteSizes;
import java.io.IOException;
import java.util.OptionalLong;

/**
 * Limits what a worker writes in a day, since writes wear an SSD out. Caches get at most half, so
 * that they cannot keep a model's layers from being downloaded. Thread-safe.
 */
public final class WriteBudget {
    /** About a third of what the warranty of a typical SSD of 1 TB allows per day. */
    private static final long MIN_DEFAULT_BYTES = 100L << 30;

    private OptionalLong limit = OptionalLong.empty();
    private long defaultBytes = Long.MAX_VALUE;
    private Written written = Written.NOTHING;

    /**
     * The bytes of one day.
     *
     * @param cacheBytes of cached chats and hidden states
     */
    public record Written(long layerBytes, long cacheBytes) {
        public static final Written NOTHING = new Written(0, 0);

        public long total() {
            return layerBytes + cacheBytes;
        }
    }

    /** Sets the donor's limit; empty for the default. */
    public synchronized void setLimit(OptionalLong bytes) {
        limit = bytes;
    }

    /** Makes the default large enough to fill this space for layers once a day. */
    public synchronized void setLayerSpace(long bytes) {
        defaultBytes = Math.max(MIN_DEFAULT_BYTES, 2 * Math.min(bytes, Long.MAX_VALUE / 2));
    }

    /** Starts a day, or continues the count of an earlier process. */
    public synchronized void reset(Written today) {
        written = today;
    }

    public synchronized Written written() {
        return written;
    }

    public synchronized long limitBytes() {
        return limit.orElse(defaultBytes);
    }

    /** What caches may still write today. */
    public synchronized long cacheBytesLeft() {
        return Math.min(limitBytes() / 2 - written.cacheBytes(), limitBytes() - written.total());
    }

    public synchronized void onCacheWrite(long bytes) {
        written = new Written(written.layerBytes(), written.cacheBytes() + bytes);
    }

    /** Counts a write of layers, or refuses it once the limit is reached. */
    synchronized void beforeLayerWrite(long bytes) throws Exhausted {
        if (written.total() >= limitBytes()) {
            throw new Exhausted(limitBytes());
        }
        written = new Written(written.layerBytes() + bytes, written.cacheBytes());
    }

    /** Its message is for the donor. */
    static final class Exhausted extends IOException {
        private static final long serialVersionUID = 1;

        Exhausted(long limitBytes) {
            super(
                    "today's %s of disk writes are used up, so the download resumes tomorrow. Allow more with 'sahkar limits --daily-writes SIZE'."
                            .formatted(ByteSizes.format(limitBytes)));
        }
    }
}
