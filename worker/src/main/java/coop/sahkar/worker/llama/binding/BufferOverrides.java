package coop.sahkar.worker.llama.binding;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Builds llama.cpp's {@code tensor_buft_overrides}, which keep tensors in host memory. */
final class BufferOverrides {
    private static final String EMBEDDING_OR_OUTPUT = "^(token_embd|output)\\.weight$";
    private static final int TENSOR_ALIGNMENT = 64;
    private static final int MAX_OVERRIDES = 3;

    private final Symbols symbols;

    BufferOverrides(Symbols symbols) {
        this.symbols = symbols;
    }

    /** Returns the NULL-terminated array of name patterns and buffer types. */
    MemorySegment of(WeightPlacement placement, Arena arena) {
        MemorySegment overrides = arena.allocate(ADDRESS, 2 * (MAX_OVERRIDES + 1));
        int next = 0;
        try {
            if (!placement.outputOnGpu()) {
                overrides.setAtIndex(ADDRESS, next++, arena.allocateFrom(EMBEDDING_OR_OUTPUT));
                overrides.setAtIndex(ADDRESS, next++, plainHostBufferType(arena));
            }
            if (placement.pageableExpertLayers() > 0) { // the first match counts
                overrides.setAtIndex(
                        ADDRESS,
                        next++,
                        arena.allocateFrom(experts(placement.pageableExpertLayers())));
                overrides.setAtIndex(ADDRESS, next++, plainHostBufferType(arena));
            }
            if (placement.hostExpertLayers() > 0) {
                overrides.setAtIndex(
                        ADDRESS, next++, arena.allocateFrom(experts(placement.hostExpertLayers())));
                overrides.setAtIndex(
                        ADDRESS,
                        next,
                        (MemorySegment)
                                symbols.of("ggml_backend_cpu_buffer_type", ADDRESS).invokeExact());
            }
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
        return overrides;
    }

    /**
     * A buffer type that is never pinned or repacked. Given the CPU's own type, llama.cpp would
     * store a matrix that is both embedding and output twice: once as it is, and once repacked.
     */
    private MemorySegment plainHostBufferType(Arena arena) throws Throwable {
        MemorySegment memory = arena.allocate(TENSOR_ALIGNMENT, TENSOR_ALIGNMENT);
        MemorySegment buffer =
                (MemorySegment)
                        symbols.of("ggml_backend_cpu_buffer_from_ptr", ADDRESS, ADDRESS, JAVA_LONG)
                                .invokeExact(memory, memory.byteSize());
        MemorySegment type =
                (MemorySegment)
                        symbols.of("ggml_backend_buffer_get_type", ADDRESS, ADDRESS)
                                .invokeExact(buffer);
        symbols.ofVoid("ggml_backend_buffer_free", ADDRESS).invokeExact(buffer);
        return type;
    }

    private static String experts(int leadingLayers) {
        return IntStream.range(0, leadingLayers)
                .mapToObj(Integer::toString)
                .collect(
                        Collectors.joining(
                                "|", "^blk\\.(", ")\\." + WeightPlacement.EXPERT_TENSOR));
    }
}
