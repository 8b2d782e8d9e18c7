package coop.sahkar.worker.agent;

import java.lang.management.GarbageCollectorMXBean;
import java.lang.management.ManagementFactory;
import javax.management.NotificationEmitter;

/**
 * Keeps the heap near the size of what is live. Its maximum has room for the queues of the widest
 * batches, and the serial collector would fill all of that with garbage before a full collection.
 */
final class SoftHeapLimit {
    /** The launcher sets this for a worker's process, in MiB. */
    static final String PROPERTY = "sahkar.heap.soft";

    /** Beyond the limit, the heap may hold this many times what is live. */
    private static final int LIVE_FACTOR = 2;

    private final long minBytes;
    private long liveBytes;

    private SoftHeapLimit(long minBytes) {
        this.minBytes = minBytes;
    }

    /** Applies the limit to this JVM once, if it has one. */
    static void install() {
        Long mebibytes = Long.getLong(PROPERTY);
        if (mebibytes == null || System.clearProperty(PROPERTY) == null) {
            return;
        }
        SoftHeapLimit limit = new SoftHeapLimit(mebibytes << 20);
        for (GarbageCollectorMXBean collector : ManagementFactory.getGarbageCollectorMXBeans()) {
            if (collector instanceof NotificationEmitter emitter) {
                emitter.addNotificationListener((_, _) -> limit.onCollection(), null, null);
            }
        }
    }

    private synchronized void onCollection() {
        if (usedBytes() > Math.max(minBytes, LIVE_FACTOR * liveBytes)) {
            System.gc();
            liveBytes = usedBytes();
        }
    }

    private static long usedBytes() {
        return Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory();
    }
}
