package coop.sahkar.deploy.cli.batch;

/**
 * Finds how many requests fill a pool, as TCP finds its window. The pool runs what fits and queues
 * the rest. So the window doubles per round until requests wait in that queue, and shrinks if the
 * pool refuses some. Thread-safe.
 */
final class ConcurrencyWindow {
    static final int MAX_SIZE = 1024;

    /** What one coordinator runs by default. A smaller pool queues the excess. */
    private static final int INITIAL_SIZE = 64;

    /** A short queue gives each free place its next request at once. */
    private static final double QUEUED_SHARE = 0.25;

    /** What a request may spend between the client, a coordinator and a head. */
    private static final long NETWORK_MILLIS = 300;

    private final int maxSize;
    private int size;
    private long fastestMillis = Long.MAX_VALUE;

    ConcurrencyWindow(int maxSize) {
        this.maxSize = maxSize;
        this.size = Math.min(INITIAL_SIZE, maxSize);
    }

    synchronized int size() {
        return size;
    }

    /**
     * Records a result.
     *
     * @param computeMillis the part of its time that the workers had it; 0 if the pool does not
     *     say, as for embeddings
     */
    synchronized void onSuccess(long totalMillis, double computeMillis) {
        fastestMillis = Math.min(fastestMillis, totalMillis);
        double unqueuedMillis = computeMillis > 0 ? computeMillis : fastestMillis;
        if (totalMillis < (1 + QUEUED_SHARE) * unqueuedMillis + NETWORK_MILLIS) {
            size = Math.min(maxSize, size + 1);
        }
    }

    /**
     * Records that the pool had no place for a request.
     *
     * @param accepted the requests that it has now
     */
    synchronized void onRefused(int accepted) {
        size = Math.clamp(accepted, Math.min(size, INITIAL_SIZE), size);
    }
}
