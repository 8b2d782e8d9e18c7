package coop.sahkar.worker.stage;

/**
 * How a batch competed for the compute threads.
 *
 * @param waitedNanos its wait for other shards, probes, images and workers
 * @param sharesCores whether the stage takes turns with other workers of its machine
 */
public record Contention(long waitedNanos, boolean sharesCores) {
    public static final Contention NONE = new Contention(0, false);
}
