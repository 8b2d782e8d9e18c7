package coop.sahkar.coordinator.raft;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes no-op entries for the duration of a membership change. If a new member's first attempt was
 * interrupted, it already has the log, and Ratis waits for it to receive one more entry, which in
 * an idle pool would never come.
 */
final class NoOpWriter implements AutoCloseable {
    private static final int INTERVAL_MILLIS = 500;
    private static final Logger LOG = LoggerFactory.getLogger(NoOpWriter.class);

    private final CountDownLatch closed = new CountDownLatch(1);

    /**
     * Starts writing until closed.
     *
     * @param writeNoOp writes one no-op entry; may block
     */
    NoOpWriter(Runnable writeNoOp) {
        var _ = Thread.ofVirtual().name("raft-nudges").start(() -> run(writeNoOp));
    }

    private void run(Runnable writeNoOp) {
        try {
            while (!closed.await(INTERVAL_MILLIS, TimeUnit.MILLISECONDS)) {
                try {
                    writeNoOp.run();
                } catch (RuntimeException e) {
                    LOG.debug("could not write a no-op entry during the membership change", e);
                }
            }
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() {
        closed.countDown();
    }
}
