package coop.sahkar.worker.llama.binding;

/** How a model's weights get into memory. */
public enum WeightLoading {
    READ,
    MAPPED,
    /** The model serves only to measure compute buffers. */
    NONE,
    /** Only the tokenizer is loaded, and the file needs no tensors. */
    VOCABULARY_ONLY
}
