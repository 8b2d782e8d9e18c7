package coop.sahkar.coordinator.raft;

import coop.sahkar.coordinator.state.command.LogUnavailableException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Implements linearizable reads with no-op log entries: once one is applied locally, so is
 * everything acknowledged before it was sent. Concurrent callers share the next barrier.
 *
 * <p>Ratis' own linearizable reads are not enough: the leader confirms its leadership only for the
 * first read at an index (its ReadIndexHeartbeats caches the highest confirmed index). A leader
 * that was partitioned or paused while another was elected therefore serves stale reads until it
 * notices, about a second later.
 */
final class ReadBarriers {
    private final Runnable writeBarrier;
    private final AtomicLong requested = new AtomicLong();
    private final ReentrantLock lock = new ReentrantLock();
    private long completed; // guarded by lock

    /**
     * Creates an instance.
     *
     * @param writeBarrier writes a no-op entry and returns once it is applied locally
     */
    ReadBarriers(Runnable writeBarrier) {
        this.writeBarrier = writeBarrier;
    }

    /** Returns the number of callers waiting for the lock. */
    int queueLength() {
        return lock.getQueueLength();
    }

    /**
     * Blocks until a barrier sent after this call is applied locally.
     *
     * @throws LogUnavailableException if no barrier could be written in time
     */
    void await(long timeoutMillis) {
        long sequence = requested.incrementAndGet();
        try {
            if (!lock.tryLock(timeoutMillis, TimeUnit.MILLISECONDS)) {
                throw new LogUnavailableException(
                        "no majority of the coordinators could be reached in %d s; %s"
                                .formatted(
                                        timeoutMillis / 1000,
                                        LogUnavailableException.QUORUM_ADVICE));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new LogUnavailableException("interrupted while reading the replicated log", e);
        }
        try {
            if (completed < sequence) {
                long covered = requested.get();
                writeBarrier.run();
                completed = covered;
            }
        } finally {
            lock.unlock();
        }
    }
}
