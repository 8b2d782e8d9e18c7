package coop.sahkar.worker.llama.binding;

import java.lang.foreign.MemorySegment;

/**
 * The parameters for creating a llama.cpp context.
 *
 * @param sequences the maximum number of sequences
 * @param hiddenStates whether the output is hidden states instead of logits
 * @param evalCallback the {@code cb_eval} function, or NULL
 * @param gpu whether KV and other tensors may live on a GPU
 * @param separateCaches whether each sequence has a KV cache of the full size to itself
 * @param windowsOnly whether sliding-window layers have one window per sequence instead of all
 *     cells
 * @param maxOutputs the most rows of a batch that are outputs
 * @param mtp whether it computes the model's multi-token prediction block instead of its layers
 */
public record ContextConfig(
        StageOptions options,
        int sequences,
        boolean hiddenStates,
        MemorySegment evalCallback,
        boolean gpu,
        boolean separateCaches,
        boolean windowsOnly,
        int maxOutputs,
        boolean mtp) {
    /** The parameters of a context with a unified KV cache. */
    public ContextConfig(
            StageOptions options,
            int sequences,
            boolean hiddenStates,
            MemorySegment evalCallback,
            boolean gpu) {
        this(
                options,
                sequences,
                hiddenStates,
                evalCallback,
                gpu,
                false,
                false,
                options.maxRows(),
                false);
    }

    /** The parameters of the context of a multi-token prediction block. */
    public static ContextConfig ofMtp(
            StageOptions options, MemorySegment evalCallback, boolean gpu) {
        return new ContextConfig(
                options, options.maxSequences(), false, evalCallback, gpu, false, false, 1, true);
    }
}
