package coop.sahkar.worker.cpu;

import java.util.concurrent.TimeUnit;
import java.util.function.DoubleSupplier;

/**
 * Lowers the number of compute threads while other programs need the cores. Pure: times are
 * arguments.
 *
 * <p>llama.cpp's threads meet at hundreds of barriers per token, and spin there. If one of them has
 * no core, all wait for the scheduler at every barrier, and a batch takes many times as long as
 * with fewer threads.
 */
public final class ThreadTuner {
    /** Batches are judged together until they fill this, so that a short burst costs no thread. */
    static final long WINDOW_NANOS = TimeUnit.MILLISECONDS.toNanos(750);

    static final long MIN_RETRY_NANOS = TimeUnit.SECONDS.toNanos(1);
    static final long MAX_RETRY_NANOS = TimeUnit.SECONDS.toNanos(32);

    /** The share of a core that threads miss on an idle machine, while they wake up. */
    private static final double USUAL_LOSS = 0.3;

    private final int maxThreads;
    private final DoubleSupplier freeProcessors;
    private int threads;
    private long windowNanos;
    private long windowCpuNanos;
    private long retryNanos = MIN_RETRY_NANOS;
    private long retryAtNanos;

    /**
     * Creates a tuner that starts with all threads.
     *
     * @param freeProcessors the processors that other programs have left since it was last asked
     */
    public ThreadTuner(int maxThreads, DoubleSupplier freeProcessors) {
        this.maxThreads = maxThreads;
        this.freeProcessors = freeProcessors;
        this.threads = maxThreads;
    }

    /** Returns the threads for the next batch; all of them now and then, to notice free cores. */
    public int threads(long nowNanos) {
        if (threads < maxThreads && nowNanos - retryAtNanos >= 0) {
            threads = maxThreads;
            windowNanos = 0;
            windowCpuNanos = 0;
        }
        return threads;
    }

    /**
     * Records a batch.
     *
     * @param cpuNanos the CPU time that the process got meanwhile
     */
    public void onBatch(long nanos, long cpuNanos, long nowNanos) {
        windowNanos += nanos;
        windowCpuNanos += cpuNanos;
        if (windowNanos < WINDOW_NANOS) {
            return;
        }
        double obtained = (double) windowCpuNanos / windowNanos;
        double free = freeProcessors.getAsDouble();
        windowNanos = 0;
        windowCpuNanos = 0;
        // Threads also sleep while a GPU or a disk works, and other workers may take turns with us.
        double available = Math.max(obtained, free);
        if (threads > 1 && !isEnough(available, threads)) {
            if (threads == maxThreads) {
                retryAtNanos = nowNanos + Math.max(retryNanos, 4 * nanos);
                retryNanos = Math.min(2 * retryNanos, MAX_RETRY_NANOS);
            }
            threads = Math.max(1, (int) available);
        } else if (threads == maxThreads) {
            retryNanos = MIN_RETRY_NANOS;
        } else if (isEnough(free, maxThreads)) {
            retryAtNanos = nowNanos;
        }
    }

    /** All threads wait for the one that lacks a core, so each loses what that one misses. */
    private static boolean isEnough(double processors, int threads) {
        return threads - processors <= USUAL_LOSS + (1 - USUAL_LOSS) / threads;
    }
}
