package coop.sahkar.coordinator.liveness;

/**
 * What placement and routing must know about a worker besides its memory and shards.
 *
 * @param flashAttention whether it budgets memory for flash attention, and can use an 8-bit KV
 *     cache
 * @param stopsSoon whether the hours that its donor has set end soon enough to prepare for it
 * @param growingReservations whether it reserves KV cells by a session's current length
 * @param encoders whether it can serve encoder models
 * @param imageRows whether its stages compute the rows of images
 * @param imageEncoder whether its heads can load a projector
 * @param v09Models whether it can serve the architectures that need llama.cpp v0.9
 * @param unloadIdleSeconds how long its donor lets an idle model hold memory; 0 for no limit
 */
public record WorkerTraits(
        boolean flashAttention,
        boolean stopsSoon,
        boolean growingReservations,
        boolean encoders,
        boolean imageRows,
        boolean imageEncoder,
        boolean v09Models,
        int unloadIdleSeconds) {

    /** A worker of an older release. */
    public static final WorkerTraits NONE = new WorkerTraits(false, false, false, false);

    /** The shortest time before the end of a donor's hours at which the pool prepares for it. */
    public static final int NOTICE_SECONDS = 30 * 60;

    /** Creates the traits of a worker that keeps idle models and serves text only. */
    public WorkerTraits(
            boolean flashAttention,
            boolean stopsSoon,
            boolean growingReservations,
            boolean encoders) {
        this(flashAttention, stopsSoon, growingReservations, encoders, false, false, false, 0);
    }
}
