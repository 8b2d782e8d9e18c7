package coop.sahkar.worker.llama.binding;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;

/** Bindings for llama.cpp's sampler functions. A sampler is confined to one thread. */
public final class SamplerBindings {
    private final LlamaAbi abi;
    private final MethodHandle free;
    private final MethodHandle apply;
    private final MethodHandle accept;
    private final MethodHandle reset;
    private final MethodHandle topK;
    private final MethodHandle topP;
    private final MethodHandle minP;
    private final MethodHandle typical;
    private final MethodHandle temperature;
    private final MethodHandle dynamicTemperature;
    private final MethodHandle topNSigma;
    private final MethodHandle xtc;

    SamplerBindings(Symbols symbols, LlamaAbi abi) {
        this.abi = abi;
        free = symbols.ofVoid("llama_sampler_free", ADDRESS);
        apply = symbols.ofVoid("llama_sampler_apply", ADDRESS, ADDRESS);
        accept = symbols.ofVoid("llama_sampler_accept", ADDRESS, JAVA_INT);
        reset = symbols.ofVoid("llama_sampler_reset", ADDRESS);
        topK = symbols.of("llama_sampler_init_top_k", ADDRESS, JAVA_INT);
        topP = symbols.of("llama_sampler_init_top_p", ADDRESS, JAVA_FLOAT, JAVA_LONG);
        minP = symbols.of("llama_sampler_init_min_p", ADDRESS, JAVA_FLOAT, JAVA_LONG);
        typical = symbols.of("llama_sampler_init_typical", ADDRESS, JAVA_FLOAT, JAVA_LONG);
        temperature = symbols.of("llama_sampler_init_temp", ADDRESS, JAVA_FLOAT);
        dynamicTemperature =
                symbols.of(
                        "llama_sampler_init_temp_ext", ADDRESS, JAVA_FLOAT, JAVA_FLOAT, JAVA_FLOAT);
        topNSigma = symbols.of("llama_sampler_init_top_n_sigma", ADDRESS, JAVA_FLOAT);
        xtc =
                symbols.of(
                        "llama_sampler_init_xtc",
                        ADDRESS,
                        JAVA_FLOAT,
                        JAVA_FLOAT,
                        JAVA_LONG,
                        JAVA_INT);
    }

    public void free(MemorySegment sampler) {
        try {
            free.invokeExact(sampler);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    public void apply(MemorySegment sampler, MemorySegment candidates) {
        try {
            apply.invokeExact(sampler, candidates);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    public void accept(MemorySegment sampler, int token) {
        try {
            accept.invokeExact(sampler, token);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    public void reset(MemorySegment sampler) {
        try {
            reset.invokeExact(sampler);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    public MemorySegment penalties(
            int vocabulary, int window, float repetition, float frequency, float presence) {
        return abi.penalties(vocabulary, window, repetition, frequency, presence);
    }

    public MemorySegment topK(int k) {
        try {
            return (MemorySegment) topK.invokeExact(k);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    public MemorySegment topP(float p, long minKeep) {
        return truncating(topP, p, minKeep);
    }

    public MemorySegment minP(float p, long minKeep) {
        return truncating(minP, p, minKeep);
    }

    public MemorySegment typical(float p, long minKeep) {
        return truncating(typical, p, minKeep);
    }

    private static MemorySegment truncating(MethodHandle init, float p, long minKeep) {
        try {
            return (MemorySegment) init.invokeExact(p, minKeep);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    public MemorySegment topNSigma(float n) {
        try {
            return (MemorySegment) topNSigma.invokeExact(n);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** XTC with a probability of 1, so that its own random generator has no effect. */
    public MemorySegment xtc(float threshold, long minKeep) {
        try {
            return (MemorySegment) xtc.invokeExact(1f, threshold, minKeep, 0);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    public MemorySegment dynamicTemperature(float temperature, float range, float exponent) {
        try {
            return (MemorySegment) dynamicTemperature.invokeExact(temperature, range, exponent);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    public MemorySegment temperature(float temperature) {
        try {
            return (MemorySegment) this.temperature.invokeExact(temperature);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }
}
