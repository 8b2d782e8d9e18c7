package coop.sahkar.coordinator.liveness;

/**
 * What placement must know about a worker besides its memory and shards.
 *
 * @param flashAttention whether it budgets memory for flash attention, and can use an 8-bit KV
 *     cache
 * @param stopsSoon whether the hours that its donor has set end within {@link #NOTICE_SECONDS}
 */
public record WorkerTraits(boolean flashAttention, boolean stopsSoon) {
    /** A worker of an older release. */
    public static final WorkerTraits NONE = new WorkerTraits(false, false);

    /** Long enough for another worker to download 4 GB at 20 Mbit/s. */
    public static final int NOTICE_SECONDS = 30 * 60;
}
