package coop.sahkar.worker.stage;

/**
 * What a stage reports about itself and its link to the next one, or from the tail to the head.
 *
 * @param linkRowNanos the time to transmit a row
 * @param delayNanos the link's one-way delay
 * @param creditRows the largest chunk that the stage's queues have room for
 * @param hasOtherChats whether sessions of other heads are decoding in the stage
 * @param coresId see {@link Contention#coresId}
 */
public record HopCost(
        StageTimes times,
        double linkRowNanos,
        double delayNanos,
        int creditRows,
        boolean hasOtherChats,
        long coresId) {}
