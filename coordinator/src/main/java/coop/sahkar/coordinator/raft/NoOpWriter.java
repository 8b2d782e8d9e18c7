package coop.sahkar.coordinator.raft;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Has entries written that change nothing, for as long as the members change. Where a newcomer's
 * first try was cut short it has the log already, and Ratis waits for it to take one more entry: in
 * a quiet pool none would come.
 */
final class NoOpWriter implements AutoCloseable {
    private static final int EVERY_MILLIS = 500;
    private static final Logger LOG = LoggerFactory.getLogger(NoOpWriter.class);

    private final CountDownLatch over = new CountDownLatch(1);

    /**
     * @param nudge has an entry written, and may wait for it
     */
    NoOpWriter(Runnable nudge) {
        var _ = Thread.ofVirtual().name("raft-nudges").start(() -> run(nudge));
    }

    private void run(Runnable nudge) {
        try {
            while (!over.await(EVERY_MILLIS, TimeUnit.MILLISECONDS)) {
                try {
                    nudge.run();
                } catch (RuntimeException e) {
                    LOG.debug("no entry could be written while the members change", e);
                }
            }
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() {
        over.countDown();
    }
}
