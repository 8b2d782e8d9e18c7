package coop.sahkar.proto.memory;

import coop.sahkar.proto.Capability;
import java.util.function.Predicate;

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
    Q8,

    /** F16 on an older worker, which keeps sliding windows whole and many recurrent states. */
    FULL_F16,

    /** Q8_0 on such a worker. */
    FULL_Q8;

    /** Returns the mode that a worker uses unless memory is short. */
    public static KvMode usualFor(Predicate<Capability> hasCapability) {
        if (!hasCapability.test(Capability.FLASH_ATTENTION)) {
            return LEGACY;
        }
        return hasCapability.test(Capability.PLANNED_SESSIONS) ? F16 : FULL_F16;
    }

    /**
     * True if the cache is sized for the {@linkplain ModelFootprint#maxSequences planned sessions}.
     */
    boolean plansSessions() {
        return this == F16 || this == Q8;
    }

    boolean isQuantized() {
        return this == Q8 || this == FULL_Q8;
    }

    /** Returns the same mode with an 8-bit cache, if there is one. */
    KvMode quantized() {
        return switch (this) {
            case LEGACY -> LEGACY;
            case F16, Q8 -> Q8;
            case FULL_F16, FULL_Q8 -> FULL_Q8;
        };
    }
}
