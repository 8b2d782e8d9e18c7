package coop.sahkar.worker.llama.binding;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BOOLEAN;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import org.jspecify.annotations.Nullable;

/** Bindings that run one of ggml's CPU kernels on the calling thread, outside llama.cpp's graph. */
public final class CpuKernels {
    /** {@code GGML_OP_NONE}, which a graph skips. */
    public static final int NO_OPERATION = 0;

    /** {@code struct ggml_init_params}: the size and address of its memory, and no_alloc. */
    private static final MemoryLayout CONTEXT_PARAMETERS =
            MemoryLayout.structLayout(
                    JAVA_LONG, ADDRESS, JAVA_BOOLEAN, MemoryLayout.paddingLayout(7));

    /** Holds a graph of one node. */
    private static final int CONTEXT_BYTES = 4096;

    /** {@code struct ggml_object}, which ggml counts as a part of a tensor's overhead. */
    private static final int OBJECT_BYTES = 32;

    private static final int ALIGNMENT = 16;
    private static final int MAX_NAME_BYTES = 64;

    private final Symbols symbols;
    private final MethodHandle isHost;
    private final MethodHandle compute;
    private final int flashAttention;

    private CpuKernels(Symbols symbols) throws Throwable {
        this.symbols = symbols;
        isHost = symbols.of("ggml_backend_buffer_is_host", JAVA_BOOLEAN, JAVA_LONG);
        compute = symbols.of("ggml_backend_graph_compute", JAVA_INT, ADDRESS, ADDRESS);
        // Every release has this operation, under another number.
        MethodHandle name = symbols.of("ggml_op_name", ADDRESS, JAVA_INT);
        int operation = 0;
        while (!((MemorySegment) name.invokeExact(operation))
                .reinterpret(MAX_NAME_BYTES)
                .getString(0)
                .equals("FLASH_ATTN_EXT")) {
            operation++;
        }
        flashAttention = operation;
    }

    /** Binds them; null if the library's tensors do not have the layout of {@link GgmlTensor}. */
    public static @Nullable CpuKernels of(LlamaLibrary library) {
        try {
            long overhead =
                    (long) library.symbols().of("ggml_tensor_overhead", JAVA_LONG).invokeExact();
            return overhead == GgmlTensor.BYTES + OBJECT_BYTES
                            && library.contexts().tensorNameOffset() == GgmlTensor.NAME
                    ? new CpuKernels(library.symbols())
                    : null;
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** The value of {@code GGML_OP_FLASH_ATTN_EXT}. */
    public int flashAttention() {
        return flashAttention;
    }

    public boolean isInHostMemory(GgmlTensor tensor) {
        try {
            return tensor.buffer() != 0 && (boolean) isHost.invokeExact(tensor.buffer());
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** Creates a runner, which is freed with the arena. */
    public Runner newRunner(Arena arena) {
        try {
            return new Runner(arena);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** A single-threaded CPU backend with a graph of one node. One thread at a time may use it. */
    public final class Runner {
        private final long tensors;
        private final MemorySegment backend;
        private final MemorySegment graph;

        private Runner(Arena arena) throws Throwable {
            long bytes = (1L + GgmlTensor.MAX_SOURCES) * GgmlTensor.BYTES;
            tensors = arena.allocate(bytes, ALIGNMENT).address();
            ThreadPoolBindings cpu = new ThreadPoolBindings(symbols);
            backend =
                    (MemorySegment)
                            symbols.of("ggml_backend_dev_init", ADDRESS, ADDRESS, ADDRESS)
                                    .invokeExact(cpu.cpuDevice(), MemorySegment.NULL);
            freeWith(arena, backend, "ggml_backend_free");
            cpu.cpuFunction(
                            "ggml_backend_set_n_threads",
                            FunctionDescriptor.ofVoid(ADDRESS, JAVA_INT))
                    .invokeExact(backend, 1);
            MemorySegment parameters = arena.allocate(CONTEXT_PARAMETERS);
            parameters.set(JAVA_LONG, 0, CONTEXT_BYTES);
            MemorySegment context =
                    (MemorySegment)
                            symbols.of("ggml_init", ADDRESS, CONTEXT_PARAMETERS)
                                    .invokeExact(parameters);
            freeWith(arena, context, "ggml_free");
            graph =
                    (MemorySegment)
                            symbols.of(
                                            "ggml_new_graph_custom",
                                            ADDRESS,
                                            ADDRESS,
                                            JAVA_LONG,
                                            JAVA_BOOLEAN)
                                    .invokeExact(context, 1L, false);
            symbols.ofVoid("ggml_graph_add_node", ADDRESS, JAVA_LONG).invokeExact(graph, tensors);
        }

        private void freeWith(Arena arena, MemorySegment object, String function) {
            MethodHandle free = symbols.ofVoid(function, ADDRESS);
            var _ =
                    object.reinterpret(
                            arena,
                            freed -> {
                                try {
                                    free.invokeExact(freed);
                                } catch (Throwable t) {
                                    throw Symbols.unchecked(t);
                                }
                            });
        }

        /** The node that {@link #run} computes. */
        public GgmlTensor node() {
            return new GgmlTensor(tensors);
        }

        /** Makes a tensor of this runner a source of the node, and returns it. */
        public GgmlTensor source(int index) {
            GgmlTensor source = new GgmlTensor(tensors + (1L + index) * GgmlTensor.BYTES);
            node().setSource(index, source);
            return source;
        }

        /** Computes the node; false if ggml cannot allocate its work buffer. */
        public boolean run() {
            try {
                return (int) compute.invokeExact(backend, graph) == 0;
            } catch (Throwable t) {
                throw Symbols.unchecked(t);
            }
        }
    }
}
