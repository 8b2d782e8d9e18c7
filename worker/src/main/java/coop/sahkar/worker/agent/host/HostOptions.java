package coop.sahkar.worker.agent.host;

import coop.sahkar.base.Backoff;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.draft.DraftModel;
import coop.sahkar.worker.llama.binding.StageOptions;
import java.util.Optional;
import java.util.function.LongSupplier;

/**
 * Settings for hosting shards.
 *
 * @param hostBytes host memory that the donor lends
 * @param gpuBytes supplies the GPU memory currently lent in addition
 * @param threads compute threads per stage
 * @param maxSequences maximum number of sessions per stage
 * @param flashAttention whether llama.cpp has flash attention and an 8-bit KV cache
 * @param mtp whether llama.cpp can compute a multi-token prediction block
 * @param imageProblem why llama.cpp cannot encode images, with the remedy; empty if it can
 * @param drainMillis how long sessions may keep running on an unassigned shard
 * @param retry backoff before a failed shard is retried
 */
public record HostOptions(
        long hostBytes,
        LongSupplier gpuBytes,
        int threads,
        int maxSequences,
        boolean flashAttention,
        boolean mtp,
        Optional<String> imageProblem,
        long drainMillis,
        Backoff retry) {

    /** Returns the total lent memory, host and GPU. */
    long lentBytes() {
        return hostBytes + gpuBytes.getAsLong();
    }

    /** Returns how a shard's KV cache is stored. */
    KvMode kvMode(ModelFootprint model, Span span, int kvCells) {
        return flashAttention ? model.modeFor(span, kvCells, lentBytes()) : KvMode.LEGACY;
    }

    /** Returns the options for a shard's stage. */
    StageOptions stageOptions(ModelFootprint model, int kvCells, KvMode mode) {
        return new StageOptions(
                threads,
                kvCells,
                Math.min(maxSequences, model.maxSequences(kvCells)),
                Math.min(model.batchRows(), kvCells),
                kvType(mode));
    }

    private StageOptions.KvType kvType(KvMode mode) {
        if (mode == KvMode.LEGACY && flashAttention) {
            return StageOptions.KvType.F16_NO_FLASH;
        }
        return mode == KvMode.Q8 ? StageOptions.KvType.Q8_0 : StageOptions.KvType.F16;
    }

    /** Returns the options for a draft model with the given KV cache size. */
    StageOptions draftOptions(ModelFootprint model, int kvCells) {
        return new StageOptions(
                threads,
                kvCells,
                Math.min(maxSequences, model.maxSequences(kvCells)),
                Math.min(DraftModel.MAX_ROWS, kvCells),
                StageOptions.KvType.F16);
    }
}
