package coop.sahkar.proto.memory;

/** How a worker computes attention and stores a shard's KV cache. */
public enum KvMode {
    /**
     * F16, with room for all attention scores: llama.cpp b4916 needs it, and older workers demand
     * it.
     */
    LEGACY,
    /** F16, with flash attention. */
    F16,
    /** Q8_0, with flash attention: 34 bytes per 32 values. */
    Q8
}
