package coop.sahkar.coordinator.gateway.generation;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;

/**
 * Limits the bytes of images on their way to one head, whose heap is small. Uploads start in order
 * of arrival. At most one waits for each admitted generation. Thread-safe.
 */
final class UploadLimiter {
    /** A larger upload runs alone. */
    static final long MAX_BYTES = 32L << 20;

    private final Deque<Upload> waiting = new ArrayDeque<>();
    private long runningBytes;

    /** One request with images. */
    final class Upload {
        private final long bytes;
        private final Runnable start;
        private boolean running;

        /**
         * Creates an upload that is not submitted yet.
         *
         * @param start sends the request; runs on the thread that makes room for it
         */
        Upload(long bytes, Runnable start) {
            this.bytes = bytes;
            this.start = start;
        }

        void submit() {
            update(() -> waiting.add(this));
        }

        /** Frees the upload's share, or takes it out of the queue. Idempotent. */
        void finish() {
            update(() -> {
                waiting.remove(this);
                runningBytes -= running ? bytes : 0;
                running = false;
            });
        }
    }

    synchronized boolean isBusy() {
        return runningBytes > 0;
    }

    private void update(Runnable change) {
        List<Upload> started = new ArrayList<>();
        synchronized (this) {
            change.run();
            while (!waiting.isEmpty()
                    && (runningBytes == 0
                            || runningBytes + waiting.getFirst().bytes <= MAX_BYTES)) {
                Upload next = waiting.removeFirst();
                next.running = true;
                runningBytes += next.bytes;
                started.add(next);
            }
        }
        started.forEach(upload -> upload.start.run());
    }
}
