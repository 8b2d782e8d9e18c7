package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BOOLEAN;
import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;

/**
 * The releases of llama.cpp that bear a version: from v0.5 on. They differ in their parameters
 * only.
 */
final class AbiVersioned extends LlamaAbi {
    /** In {@code enum llama_load_mode}. */
    private static final int READ = 0;

    /** A list of devices that ends at once. */
    private static final MemorySegment NO_CARD = Arena.global().allocate(ADDRESS);

    private static final int STATE_MARK = 0xaf143cd8;

    private static final int MAX_SEQUENCES = 256;

    private final MethodHandle isRecurrent;
    private final MethodHandle isHybrid;
    private final MethodHandle window;
    private final MethodHandle memory;
    private final MethodHandle remove;
    private final MethodHandle copy;
    private final MethodHandle penalties;
    private final LlamaVersion version;

    AbiVersioned(Symbols symbols, LlamaVersion version, ParameterLayout layout) {
        super(symbols, layout.model(), layout.context());
        this.version = version;
        isRecurrent = symbols.of("llama_model_is_recurrent", JAVA_BOOLEAN, ADDRESS);
        isHybrid = symbols.of("llama_model_is_hybrid", JAVA_BOOLEAN, ADDRESS);
        window = symbols.of("llama_model_n_swa", JAVA_INT, ADDRESS);
        memory = symbols.of("llama_get_memory", ADDRESS, ADDRESS);
        remove =
                symbols.of(
                        "llama_memory_seq_rm", JAVA_BOOLEAN, ADDRESS, JAVA_INT, JAVA_INT, JAVA_INT);
        penalties =
                symbols.of(
                        "llama_sampler_init_penalties",
                        ADDRESS,
                        JAVA_INT,
                        JAVA_INT,
                        JAVA_FLOAT,
                        JAVA_FLOAT,
                        JAVA_FLOAT);
        copy =
                symbols.ofVoid(
                        "llama_memory_seq_cp", ADDRESS, JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT);
    }

    @Override
    boolean knowsModel(Struct params) {
        return super.knowsModel(params)
                && params.getPointer("tensor_buft_overrides") == 0
                && params.getInt("main_gpu") == 0
                && params.getBool("use_extra_bufts") == 1
                && params.getBool("no_alloc") == 0;
    }

    @Override
    boolean knowsContext(Struct params) {
        return super.knowsContext(params)
                && params.getInt("flash_attn_type") == -1
                && params.getBool("swa_full") == 1
                && params.getBool("kv_unified") == 0
                && params.getPointer("samplers") == 0;
    }

    /**
     * The file is read, not mapped: most 4-bit types are rearranged for the processor in a copy,
     * and the mapped file would count once more. With no layer on a card no context is to take
     * memory there either.
     */
    @Override
    void fillModel(Struct params, int gpuLayers) {
        super.fillModel(params, gpuLayers);
        params.set("load_mode", READ);
        if (gpuLayers == 0) {
            params.set("devices", NO_CARD);
        }
    }

    /**
     * One cache for all sequences, as in b4916: only so may a sequence share a part of another's
     * positions. Room for all positions in blocks with a {@link SlidingWindow}, too.
     */
    @Override
    void fillContext(Struct params, ContextConfig wish) {
        // It plans for one output of every sequence, and ends the process if that is not allowed.
        int outputs = Math.max(wish.options().maxRows(), wish.sequences());
        params.set("flash_attn_type", flashAttention(wish.options()) ? 1 : 0)
                .set("n_outputs_max", outputs)
                .set("n_outputs_max_per_seq", outputs)
                .set("op_offload", wish.gpu())
                .set("swa_full", true)
                .set("kv_unified", true);
    }

    /**
     * {@inheritDoc} It looks at a row's own session only, where all others lie in the cache too. It
     * needs F16.
     */
    @Override
    boolean flashAttention(StageOptions options) {
        return options.kvType() == StageOptions.KvType.F16;
    }

    @Override
    String release() {
        return version.toString();
    }

    @Override
    int maxSequences() {
        return MAX_SEQUENCES;
    }

    @Override
    boolean isRecurrent(MemorySegment model) {
        try {
            return (boolean) isRecurrent.invokeExact(model);
        } catch (Throwable t) {
            throw Symbols.broken(t);
        }
    }

    @Override
    boolean isHybrid(MemorySegment model) {
        try {
            return (boolean) isHybrid.invokeExact(model);
        } catch (Throwable t) {
            throw Symbols.broken(t);
        }
    }

    @Override
    int window(MemorySegment model) {
        try {
            return (int) window.invokeExact(model);
        } catch (Throwable t) {
            throw Symbols.broken(t);
        }
    }

    @Override
    void truncate(MemorySegment context, int sequence, int position) {
        try {
            MemorySegment cache = (MemorySegment) memory.invokeExact(context);
            boolean removed = (boolean) remove.invokeExact(cache, sequence, position, -1);
            if (!removed) {
                throw new IllegalStateException("llama.cpp cannot truncate this model's state");
            }
        } catch (Throwable t) {
            throw Symbols.broken(t);
        }
    }

    /** A mark of what it is, the sequence, which is forgotten, one stream. */
    @Override
    int[] stateHead() {
        return new int[] {STATE_MARK, 0, 1};
    }

    /** Whoever reads the state says himself which sequence it is for. */
    @Override
    void forgetSequence(MemorySegment state) {
        state.set(COUNT, Integer.BYTES, 0);
    }

    /** The position, the number of sequences, which is 1, and which. */
    @Override
    long cellBytes() {
        return 3L * Integer.BYTES;
    }

    @Override
    void copy(MemorySegment context, int from, int to, int first, int end) {
        try {
            MemorySegment cache = (MemorySegment) memory.invokeExact(context);
            copy.invokeExact(cache, from, to, first, end);
        } catch (Throwable t) {
            throw Symbols.broken(t);
        }
    }

    @Override
    MemorySegment penalties(
            int vocabulary, int window, float repetition, float frequency, float presence) {
        try {
            return (MemorySegment)
                    penalties.invokeExact(vocabulary, window, repetition, frequency, presence);
        } catch (Throwable t) {
            throw Symbols.broken(t);
        }
    }

    @Override
    boolean meansNoRoom(int code) {
        return code == 1;
    }

    @Override
    boolean compact(MemorySegment context) {
        return false;
    }
}
