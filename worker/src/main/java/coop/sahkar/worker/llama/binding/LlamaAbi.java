package coop.sahkar.worker.llama.binding;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SegmentAllocator;
import java.lang.foreign.StructLayout;
import java.lang.invoke.MethodHandle;
import java.util.OptionalInt;
import java.util.function.BooleanSupplier;

/**
 * Abstracts the differences between llama.cpp releases: the layout and defaults of the parameter
 * structs, the calls that edit the KV cache, and one sampler. Everything else that the binding uses
 * is the same in all releases.
 *
 * <p>A struct's layout cannot be queried, so a release is identified in two ways: by its exported
 * functions, and by whether its default parameters read back as the known values.
 */
public abstract sealed class LlamaAbi permits AbiB4916, AbiVersioned {
    /**
     * Larger than any expected struct, so that a mismatch is detected instead of corrupting memory.
     */
    private static final int PROBE_BYTES = 4096;

    private static final byte CANARY = (byte) 0xA5;

    private final Symbols symbols;
    private final StructLayout modelLayout;
    private final StructLayout contextLayout;
    private final MethodHandle modelDefaults;
    private final MethodHandle contextDefaults;
    private final MethodHandle loadModel;
    private final MethodHandle openContext;

    LlamaAbi(Symbols symbols, StructLayout modelLayout, StructLayout contextLayout) {
        this.symbols = symbols;
        this.modelLayout = modelLayout;
        this.contextLayout = contextLayout;
        modelDefaults = symbols.of("llama_model_default_params", modelLayout);
        contextDefaults = symbols.of("llama_context_default_params", contextLayout);
        loadModel = symbols.of("llama_model_load_from_file", ADDRESS, ADDRESS, modelLayout);
        openContext = symbols.of("llama_init_from_model", ADDRESS, ADDRESS, contextLayout);
    }

    Symbols symbols() {
        return symbols;
    }

    /** Selects the ABI that matches a library, or throws if none does. */
    static LlamaAbi of(Symbols symbols, String library) {
        if (symbols.has("llama_version") && symbols.has("llama_memory_seq_rm")) {
            LlamaVersion version = LlamaVersion.of(symbols);
            for (ParameterLayout layout : ParameterLayout.of(version)) {
                LlamaAbi abi = new AbiVersioned(symbols, version, layout);
                if (abi.matchesLibrary()) {
                    return abi;
                }
            }
            throw unsupported(library, "llama.cpp " + version);
        }
        if (symbols.has("llama_kv_self_seq_rm") && !symbols.has("llama_memory_seq_rm")) {
            LlamaAbi abi = new AbiB4916(symbols);
            if (abi.matchesLibrary()) {
                return abi;
            }
        }
        throw unsupported(library, "a release of llama.cpp");
    }

    private static UnsupportedLibraryException unsupported(String library, String release) {
        return new UnsupportedLibraryException(
                "the library "
                        + library
                        + " is "
                        + release
                        + " that Sahkar does not support; it supports b4916 and v0.5 to v1: use the"
                        + " bundled library or one of those");
    }

    private boolean matchesLibrary() {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment probe = arena.allocate(PROBE_BYTES, 16).fill(CANARY);
            Struct model = modelDefaults(probe);
            boolean modelMatches =
                    isUntouchedAfter(probe, modelLayout) && hasExpectedModelDefaults(model);
            probe.fill(CANARY);
            Struct context = contextDefaults(probe);
            return modelMatches
                    && isUntouchedAfter(probe, contextLayout)
                    && hasExpectedContextDefaults(context);
        }
    }

    private static boolean isUntouchedAfter(MemorySegment probe, StructLayout layout) {
        for (long offset = layout.byteSize(); offset < probe.byteSize(); offset++) {
            if (probe.get(JAVA_BYTE, offset) != CANARY) {
                return false;
            }
        }
        return true;
    }

    private Struct modelDefaults(MemorySegment memory) {
        try {
            SegmentAllocator allocator = (size, align) -> memory.asSlice(0, size);
            return new Struct(modelLayout, (MemorySegment) modelDefaults.invokeExact(allocator));
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    private Struct contextDefaults(MemorySegment memory) {
        try {
            SegmentAllocator allocator = (size, align) -> memory.asSlice(0, size);
            return new Struct(
                    contextLayout, (MemorySegment) contextDefaults.invokeExact(allocator));
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /**
     * Loads a GGUF file.
     *
     * @return the model, or NULL on failure; llama.cpp's log then has the reason
     */
    public final MemorySegment loadModel(
            String path,
            WeightPlacement placement,
            boolean mtp,
            WeightLoading weights,
            BooleanSupplier cancelled) {
        try (Arena arena = Arena.ofConfined()) {
            Struct params = modelDefaults(arena.allocate(modelLayout));
            setModelParams(params, placement, arena);
            params.set("progress_callback", LoadProgress.callback(cancelled, arena));
            if (mtp) {
                params.set("load_mtp", true);
            }
            switch (weights) {
                case READ -> {}
                case MAPPED -> mapWeights(params);
                case NONE -> params.set("no_alloc", true);
                case VOCABULARY_ONLY -> params.set("vocab_only", true);
            }
            return (MemorySegment)
                    loadModel.invokeExact(Symbols.path(arena, path), params.memory());
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** Creates a context, or returns NULL on failure; llama.cpp's log then has the reason. */
    public final MemorySegment openContext(
            MemorySegment model, ContextConfig config, OptionalInt pooling) {
        try (Arena arena = Arena.ofConfined()) {
            Struct params = contextDefaults(arena.allocate(contextLayout));
            StageOptions options = config.options();
            params.set("n_ctx", options.kvCells())
                    .set("n_batch", options.maxRows())
                    .set("n_ubatch", options.maxRows())
                    .set("n_seq_max", config.sequences())
                    .set("n_threads", options.threads())
                    .set("n_threads_batch", options.threads())
                    .set("pooling_type", 0)
                    .set("type_k", options.kvType().ggmlType)
                    .set("type_v", options.kvType().ggmlType)
                    .set("cb_eval", config.evalCallback())
                    .set("embeddings", config.hiddenStates())
                    .set("offload_kqv", config.gpu())
                    .set("no_perf", true);
            setContextParams(params, config);
            pooling.ifPresent(type -> params.set("pooling_type", type));
            return (MemorySegment) openContext.invokeExact(model, params.memory());
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** Verifies the layout against the context defaults that all releases share. */
    boolean hasExpectedContextDefaults(Struct params) {
        return params.getInt("n_ctx") == 512
                && params.getInt("n_batch") == 2048
                && params.getInt("n_ubatch") == 512
                && params.getInt("n_seq_max") == 1
                && params.getInt("rope_scaling_type") == -1
                && params.getFloat("yarn_ext_factor") == -1f
                && params.getPointer("cb_eval") == 0
                && params.getPointer("cb_eval_user_data") == 0
                && params.getInt("type_k") == 1
                && params.getInt("type_v") == 1
                && params.getBool("embeddings") == 0
                && params.getBool("offload_kqv") == 1
                && (params.getBool("no_perf") & ~1) == 0
                && params.getPointer("abort_callback") == 0;
    }

    /** Verifies the layout against the model defaults that all releases share. */
    boolean hasExpectedModelDefaults(Struct params) {
        return params.getPointer("devices") == 0
                && params.getInt("split_mode") == 1
                && params.getPointer("tensor_split") == 0
                && params.getPointer("kv_overrides") == 0
                && params.getBool("vocab_only") == 0
                && params.getBool("check_tensors") == 0;
    }

    void setModelParams(Struct params, WeightPlacement placement, Arena arena) {
        params.set("n_gpu_layers", placement.gpuLayers());
    }

    /** Makes a load map the file, and repack no weights if the release can leave that out. */
    abstract void mapWeights(Struct params);

    /** True if a context that outputs hidden states neither computes nor stores logits. */
    boolean omitsOutputHead() {
        return false;
    }

    abstract void setContextParams(Struct params, ContextConfig config);

    /** True if contexts with these options use flash attention. */
    public boolean flashAttention(StageOptions options) {
        return false;
    }

    /** The release name for messages. */
    abstract String release();

    /** The maximum number of sequences in a context. */
    abstract int maxSequences();

    /**
     * Computes a batch.
     *
     * @return 0 on success, otherwise llama.cpp's error code
     */
    public int decode(ContextBindings calls, MemorySegment context, MemorySegment batch) {
        return calls.decode(context, batch);
    }

    /** True if the model has a recurrent state and no KV cache. */
    public abstract boolean isRecurrent(MemorySegment model);

    /** True if the model generates all tokens at once. */
    public boolean isDiffusion(MemorySegment model) {
        return false;
    }

    /** True if the model has both a recurrent state and a KV cache. */
    public boolean isHybrid(MemorySegment model) {
        return false;
    }

    /** The window beyond which llama.cpp may evict some of the model's KV; 0 if it keeps all. */
    public int slidingWindow(MemorySegment model) {
        return 0;
    }

    /** Removes the positions of a sequence from {@code position} on. */
    public abstract void truncate(MemorySegment context, int sequence, int position);

    /** Copies a whole sequence. For some hybrid models, llama.cpp aborts if a copy has an end. */
    public final void copyAll(MemorySegment context, int from, int to) {
        copy(context, from, to, 0, -1);
    }

    /**
     * Makes sequence {@code to} share the positions {@code [first, end)} of sequence {@code from}.
     */
    public abstract void copy(MemorySegment context, int from, int to, int first, int end);

    /**
     * True if this {@code llama_decode} result means that the batch does not fit in the KV cache.
     */
    public abstract boolean isKvCacheFull(int code);

    /** Creates a sampler that penalizes the last {@code window} tokens that it accepted. */
    abstract MemorySegment penalties(
            int vocabulary, int window, float repetition, float frequency, float presence);

    /** True if the rows of a batch need consecutive cells of the KV cache. */
    public abstract boolean needsContiguousCells();

    /** Defragments the KV cache; false if this release does not need contiguous cells. */
    public abstract boolean compact(MemorySegment context);
}
