package coop.sahkar.worker.stage;

/**
 * Divides a worker's heap among everything that holds rows. Each share is for the whole worker, not
 * for one stage or link. The rest of the heap is for the batch in progress, for messages that are
 * being encoded or parsed, and for the worker itself.
 *
 * @param heapBytes the part of the heap that the worker plans with
 */
public record HeapBudget(long heapBytes) {
    /** The budget of a worker that lends little. */
    public static final HeapBudget DEFAULT = new HeapBudget(128L << 20);

    /** A worker that lends more has one part in this many, for the queues of wide batches. */
    private static final int LENT_DIVISOR = 16;

    public HeapBudget {
        if (heapBytes < 1) {
            throw new IllegalArgumentException("the heap size must be positive");
        }
    }

    /** Returns the budget of a worker in this JVM that lends this much host memory. */
    public static HeapBudget of(long lentBytes) {
        return new HeapBudget(
                Math.min(
                        Runtime.getRuntime().maxMemory(),
                        Math.max(DEFAULT.heapBytes, lentBytes / LENT_DIVISOR)));
    }

    /** For received rows, in the mailboxes and frame queues of all stages. */
    public long inboundBytes() {
        return heapBytes / 4;
    }

    /** For the send queues of all links, including the direct buffers of their sockets. */
    public long outboundBytes() {
        return heapBytes / 4;
    }

    /** For the rows that boundary logs keep in memory. */
    public long logBytes() {
        return heapBytes / 64 * 7;
    }
}
