package coop.sahkar.worker.llama.binding;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BOOLEAN;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;

/**
 * The ABI of versioned llama.cpp releases (v0.5 and later), which differ only in their parameter
 * structs.
 */
final class AbiVersioned extends LlamaAbi {
    // enum llama_load_mode
    private static final int LOAD_MODE_READ = 0;

    private static final int OVERRIDE_TYPE_BOOL = 2;

    /** {@code llama_model_kv_override}. */
    private static final MemoryLayout OVERRIDE =
            MemoryLayout.structLayout(
                    JAVA_INT.withName("tag"),
                    MemoryLayout.sequenceLayout(128, JAVA_BYTE).withName("key"),
                    MemoryLayout.paddingLayout(4),
                    MemoryLayout.sequenceLayout(16, JAVA_LONG).withName("value"));

    private static final int LOAD_MODE_MMAP = 1;

    /** A value of {@code enum llama_lazy_mode}. */
    private static final int LAZY_MODE_ON = 2;

    /** An empty, NULL-terminated device list. */
    private static final MemorySegment NO_DEVICES = Arena.global().allocate(ADDRESS);

    // enum llama_flash_attn_type; with AUTO, it is off on a GPU that lacks the kernel, unless
    // the KV cache has 8 bits, which needs it.
    private static final int FLASH_ATTENTION_AUTO = -1;
    private static final int FLASH_ATTENTION_OFF = 0;
    private static final int FLASH_ATTENTION_ON = 1;

    // enum llama_pooling_type
    private static final int POOLING_NONE = 0;
    private static final int POOLING_LAST = 3;

    // enum llama_context_type
    private static final int CONTEXT_MTP = 1;

    private static final LlamaVersion POOLING_OMITS_OUTPUT_HEAD = new LlamaVersion(0, 9, 0);

    private static final int MAX_SEQUENCES = 256;

    private final MethodHandle isRecurrent;
    private final MethodHandle isHybrid;
    private final MethodHandle isDiffusion;
    private final MethodHandle window;
    private final MethodHandle memory;
    private final MethodHandle remove;
    private final MethodHandle copy;
    private final MethodHandle penalties;
    private final LlamaVersion version;
    private final BufferOverrides overrides;

    AbiVersioned(Symbols symbols, LlamaVersion version, ParameterLayout layout) {
        super(symbols, layout.model(), layout.context());
        this.version = version;
        overrides = new BufferOverrides(symbols);
        isRecurrent = symbols.of("llama_model_is_recurrent", JAVA_BOOLEAN, ADDRESS);
        isHybrid = symbols.of("llama_model_is_hybrid", JAVA_BOOLEAN, ADDRESS);
        isDiffusion = symbols.of("llama_model_is_diffusion", JAVA_BOOLEAN, ADDRESS);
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
    boolean hasExpectedModelDefaults(Struct params) {
        return super.hasExpectedModelDefaults(params)
                && params.getPointer("tensor_buft_overrides") == 0
                && params.getInt("main_gpu") == 0
                && params.getBool("use_extra_bufts") == 1
                && params.getBool("no_alloc") == 0;
    }

    @Override
    boolean hasExpectedContextDefaults(Struct params) {
        return super.hasExpectedContextDefaults(params)
                && params.getInt("flash_attn_type") == -1
                && params.getBool("swa_full") == 1
                && params.getBool("kv_unified") == 0
                && params.getPointer("samplers") == 0;
    }

    /**
     * Reads the file instead of mapping it: most 4-bit types are repacked into a copy for the CPU,
     * so mmap would count the memory twice. Without GPU layers, also keeps contexts from allocating
     * GPU memory.
     */
    @Override
    void setModelParams(Struct params, WeightPlacement placement, Arena arena) {
        super.setModelParams(params, placement, arena);
        params.set("tensor_buft_overrides", overrides.of(placement, arena));
        params.set("kv_overrides", keepAccents(arena));
        params.set("load_mode", LOAD_MODE_READ);
        // With weights that are repacked for AMX, some architectures abort, and others yield NaN.
        params.set("use_extra_bufts", !usesAmx(symbols()));

        if (placement.shares().stream().anyMatch(share -> share.card().shared())) {
            // With an integrated GPU, the default would load the tables that are planned as disk
            // space.
            params.set("lazy_mode", LAZY_MODE_ON);
        }
        if (placement.gpuLayers() == 0) {
            params.set("devices", NO_DEVICES);
        } else if (!placement.shares().isEmpty()) {
            // Left to itself, llama.cpp divides layers by their number, and not by their size.
            MemorySegment devices = arena.allocate(ADDRESS, placement.shares().size() + 1L);
            // llama.cpp reads a share for every device that it could have.
            MemorySegment split =
                    arena.allocate(JAVA_FLOAT, Math.max(maxDevices(), placement.shares().size()));
            for (int i = 0; i < placement.shares().size(); i++) {
                WeightPlacement.Share share = placement.shares().get(i);
                devices.setAtIndex(ADDRESS, i, MemorySegment.ofAddress(share.card().handle()));
                split.setAtIndex(JAVA_FLOAT, i, share.layers());
            }
            params.set("devices", devices).set("tensor_split", split);
        }
    }

    /** Synchronized, because llama.cpp builds that text in a static buffer. */
    private static synchronized boolean usesAmx(Symbols symbols) {
        try {
            MemorySegment features =
                    (MemorySegment) symbols.of("llama_print_system_info", ADDRESS).invokeExact();
            return features.reinterpret(Long.MAX_VALUE).getString(0).contains("AMX_INT8 = 1");
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /**
     * llama.cpp's WordPiece strips more than accents: also the vowels of Korean and of Indic
     * scripts. So this turns that off, and {@code EncoderTokenizer} strips them.
     */
    private static MemorySegment keepAccents(Arena arena) {
        MemorySegment list = arena.allocate(OVERRIDE, 2); // ends with an empty key
        list.set(JAVA_INT, 0, OVERRIDE_TYPE_BOOL); // with the value false
        list.setString(
                OVERRIDE.byteOffset(MemoryLayout.PathElement.groupElement("key")),
                ModelBindings.STRIP_ACCENTS_KEY);
        return list;
    }

    @Override
    void mapWeights(Struct params) {
        params.set("load_mode", LOAD_MODE_MMAP).set("use_extra_bufts", false);
    }

    long maxDevices() {
        try {
            return (long) symbols().of("llama_max_devices", JAVA_LONG).invokeExact();
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /**
     * Uses a unified KV cache, as b4916 does, because only then can sequences share a prefix. A
     * model that needs separate caches is the exception.
     */
    @Override
    void setContextParams(Struct params, ContextConfig config) {
        // llama.cpp reserves one output per sequence and aborts if the limit is lower.
        int outputs = Math.max(config.maxOutputs(), config.sequences());
        int flashAttention = config.gpu() ? FLASH_ATTENTION_AUTO : FLASH_ATTENTION_ON;
        params.set(
                        "flash_attn_type",
                        flashAttention(config.options()) ? flashAttention : FLASH_ATTENTION_OFF)
                .set(
                        "pooling_type",
                        config.hiddenStates() && omitsOutputHead() ? POOLING_LAST : POOLING_NONE)
                .set("n_outputs_max", outputs)
                .set("n_outputs_max_per_seq", outputs)
                .set("op_offload", config.gpu())
                .set("swa_full", !config.separateCaches() && !config.windowsOnly())
                .set("kv_unified", !config.separateCaches());
        ExpertCache cache = config.options().expertCache();
        if (cache.bytes() > 0) {
            params.setLong("moe_cache_size", cache.bytes())
                    .setFloat("moe_cache_cpu_share", cache.cpuShare());
        }
        if (config.mtp()) {
            params.set("ctx_type", CONTEXT_MTP);
        }
        if (config.separateCaches()) {
            params.set("n_ctx", Math.multiplyExact(config.options().kvCells(), config.sequences()));
        }
    }

    /**
     * {@inheritDoc} It reads only a row's own session in the unified cache. It cannot read an F32
     * cache.
     */
    @Override
    public boolean flashAttention(StageOptions options) {
        return options.kvType() == StageOptions.KvType.F16
                || options.kvType() == StageOptions.KvType.Q8_0;
    }

    @Override
    boolean omitsOutputHead() {
        return version.compareTo(POOLING_OMITS_OUTPUT_HEAD) >= 0;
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
    public boolean isRecurrent(MemorySegment model) {
        try {
            return (boolean) isRecurrent.invokeExact(model);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    @Override
    public boolean isHybrid(MemorySegment model) {
        try {
            return (boolean) isHybrid.invokeExact(model);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    @Override
    public boolean isDiffusion(MemorySegment model) {
        try {
            return (boolean) isDiffusion.invokeExact(model);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    @Override
    public int slidingWindow(MemorySegment model) {
        try {
            return (int) window.invokeExact(model);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    @Override
    public void truncate(MemorySegment context, int sequence, int position) {
        try {
            MemorySegment cache = (MemorySegment) memory.invokeExact(context);
            boolean removed = (boolean) remove.invokeExact(cache, sequence, position, -1);
            if (!removed) {
                throw new IllegalStateException("llama.cpp cannot truncate this model's state");
            }
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    @Override
    public void copy(MemorySegment context, int from, int to, int first, int end) {
        try {
            MemorySegment cache = (MemorySegment) memory.invokeExact(context);
            copy.invokeExact(cache, from, to, first, end);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    @Override
    MemorySegment penalties(
            int vocabulary, int window, float repetition, float frequency, float presence) {
        try {
            return (MemorySegment)
                    penalties.invokeExact(vocabulary, window, repetition, frequency, presence);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    @Override
    public boolean isKvCacheFull(int code) {
        return code == 1;
    }

    @Override
    public boolean needsContiguousCells() {
        return false;
    }

    @Override
    public boolean compact(MemorySegment context) {
        return false;
    }
}
