package coop.sahkar.worker.llama;

import java.lang.foreign.MemorySegment;

/**
 * The parameters for creating a llama.cpp context.
 *
 * @param sequences the maximum number of sequences
 * @param hiddenStates whether the output is hidden states instead of logits
 * @param evalCallback the {@code cb_eval} function, or NULL
 * @param gpu whether KV and other tensors may live on a GPU
 */
record ContextConfig(
        StageOptions options,
        int sequences,
        boolean hiddenStates,
        MemorySegment evalCallback,
        boolean gpu) {}
