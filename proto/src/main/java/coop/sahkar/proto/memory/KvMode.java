package coop.sahkar.proto.memory;

import coop.sahkar.proto.Capability;
import java.util.function.Predicate;

/** How a worker computes attention and stores a shard's KV cache. */
public enum KvMode {
    /**
     * F16, with room for all attention scores and whole sliding windows, as llama.cpp b4916 needs.
     */
    LEGACY,
    /** F16, with flash attention. */
    F16,
    /** Q8_0, with flash attention: 34 bytes per 32 values. */
    Q8;

    /** Returns the mode that a worker uses unless memory is short. */
    public static KvMode usualFor(Predicate<Capability> hasCapability) {
        return hasCapability.test(Capability.FLASH_ATTENTION) ? F16 : LEGACY;
    }

    /**
     * True if the cache is sized for the {@linkplain ModelFootprint#maxSequences planned sessions}.
     */
    boolean plansSessions() {
        return this != LEGACY;
    }

    boolean isQuantized() {
        return this == Q8;
    }

    /** Returns the same mode with an 8-bit cache, if there is one. */
    KvMode quantized() {
        return this == LEGACY ? LEGACY : Q8;
    }
}
