package coop.sahkar.worker.agent.host;

import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.worker.agent.config.Backoff;
import coop.sahkar.worker.draft.DraftModel;
import coop.sahkar.worker.llama.StageOptions;
import java.util.function.LongSupplier;

/**
 * Settings for hosting shards.
 *
 * @param hostBytes host memory that the donor lends
 * @param gpuBytes supplies the GPU memory currently lent in addition
 * @param threads compute threads per stage
 * @param maxSequences maximum number of sessions per stage
 * @param drainMillis how long sessions may keep running on an unassigned shard
 * @param retry backoff before a failed shard is retried
 */
public record HostOptions(
        long hostBytes,
        LongSupplier gpuBytes,
        int threads,
        int maxSequences,
        long drainMillis,
        Backoff retry) {
    /** Creates options for a machine without GPUs. */
    public HostOptions(
            long lentBytes, int threads, int maxSequences, long drainMillis, Backoff retry) {
        this(lentBytes, () -> 0, threads, maxSequences, drainMillis, retry);
    }

    /** Returns the total lent memory, host and GPU. */
    long lentBytes() {
        return hostBytes + gpuBytes.getAsLong();
    }

    /**
     * Returns the options for a shard's stage.
     *
     * @param sequenceCapacity number of sequences that fit in memory
     */
    StageOptions stageOptions(int kvCells, int sequenceCapacity) {
        return new StageOptions(
                threads,
                kvCells,
                Math.min(maxSequences, sequenceCapacity),
                Math.min(ShardBuffers.MAX_ROWS, kvCells),
                StageOptions.KvType.F16);
    }

    /** Returns the options for a draft model with the given KV cache size. */
    StageOptions draftOptions(int kvCells) {
        return new StageOptions(
                threads,
                kvCells,
                DraftModel.SEQUENCES,
                Math.min(DraftModel.MAX_ROWS, kvCells),
                StageOptions.KvType.F16);
    }
}
