package coop.sahkar.worker.stage;

/**
 * Divides a worker's heap among everything that holds rows. Each share is for the whole worker, not
 * for one stage or link. The rest of the heap is for the batch in progress, for messages that are
 * being encoded or parsed, and for the worker itself.
 *
 * @param heapBytes the maximum heap size
 */
public record HeapBudget(long heapBytes) {
    /** The budget with the heap that the launcher gives a worker. */
    public static final HeapBudget DEFAULT = new HeapBudget(128L << 20);

    public HeapBudget {
        if (heapBytes < 1) {
            throw new IllegalArgumentException("the heap size must be positive");
        }
    }

    public static HeapBudget ofThisJvm() {
        return new HeapBudget(Runtime.getRuntime().maxMemory());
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
