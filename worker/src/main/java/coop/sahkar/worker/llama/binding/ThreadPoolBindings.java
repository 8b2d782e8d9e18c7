package coop.sahkar.worker.llama.binding;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;

/** Bindings for ggml's thread pool. */
public final class ThreadPoolBindings {
    /**
     * {@code struct ggml_threadpool_params} starts with a flag for each of this many processors.
     */
    private static final int CPU_MASK_BYTES = 512;

    /** More than the rest of that struct. */
    private static final int OTHER_PARAMETER_BYTES = 64;

    /** A value of {@code enum ggml_backend_dev_type}. */
    private static final int DEVICE_CPU = 0;

    private final Symbols symbols;
    private final MethodHandle attach;
    private final MethodHandle setThreads;

    public ThreadPoolBindings(Symbols symbols) {
        this.symbols = symbols;
        attach = symbols.ofVoid("llama_attach_threadpool", ADDRESS, ADDRESS, ADDRESS);
        setThreads = symbols.ofVoid("llama_set_n_threads", ADDRESS, JAVA_INT, JAVA_INT);
    }

    /**
     * Starts a pool. Its other parameters are zero: normal priority, no affinity, and no polling,
     * so that its threads sleep between batches.
     */
    public MemorySegment create(int threads) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment parameters =
                    arena.allocate(CPU_MASK_BYTES + OTHER_PARAMETER_BYTES, Long.BYTES);
            parameters.set(JAVA_INT, CPU_MASK_BYTES, threads);
            return (MemorySegment)
                    cpuFunction("ggml_threadpool_new", FunctionDescriptor.of(ADDRESS, ADDRESS))
                            .invokeExact(parameters);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    public void free(MemorySegment pool) {
        try {
            cpuFunction("ggml_threadpool_free", FunctionDescriptor.ofVoid(ADDRESS))
                    .invokeExact(pool);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** Makes a context's next batches run on this many threads of the pool. */
    public void use(MemorySegment context, MemorySegment pool, int threads) {
        try {
            attach.invokeExact(context, pool, pool);
            setThreads.invokeExact(context, threads, threads);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    MemorySegment cpuDevice() throws Throwable {
        return (MemorySegment)
                symbols.of("ggml_backend_dev_by_type", ADDRESS, JAVA_INT).invokeExact(DEVICE_CPU);
    }

    /** The CPU backend is usually a plug-in, whose functions only its registry knows. */
    MethodHandle cpuFunction(String name, FunctionDescriptor type) throws Throwable {
        MemorySegment registry =
                (MemorySegment)
                        symbols.of("ggml_backend_dev_backend_reg", ADDRESS, ADDRESS)
                                .invokeExact(cpuDevice());
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment function =
                    (MemorySegment)
                            symbols.of(
                                            "ggml_backend_reg_get_proc_address",
                                            ADDRESS,
                                            ADDRESS,
                                            ADDRESS)
                                    .invokeExact(registry, arena.allocateFrom(name));
            return Linker.nativeLinker().downcallHandle(function, type);
        }
    }
}
