package coop.sahkar.worker.stage;

/**
 * How a batch competed for the compute threads.
 *
 * @param waitedNanos its wait for other shards, probes, images and workers
 * @param sharesCores whether the stage takes turns with other workers of its machine
 * @param coresId the same for all stages that take turns, in one worker or several; 0 if unknown
 */
public record Contention(long waitedNanos, boolean sharesCores, long coresId) {
    public static final Contention NONE = new Contention(0, false, 0);
}
