package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BOOLEAN;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.gguf.GgufLayout.TensorSpec;
import coop.sahkar.model.gguf.TensorType;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;

/** Asks llama.cpp's loader which tensors a model with given metadata has. */
final class LoaderTensors {
    /** Larger than {@code llama_model_params}, whose defaults are passed back unchanged. */
    private static final MemoryLayout MODEL_PARAMS =
            MemoryLayout.structLayout(MemoryLayout.sequenceLayout(64, JAVA_LONG));

    private static final MemoryLayout GGUF_PARAMS =
            MemoryLayout.structLayout(JAVA_BOOLEAN, MemoryLayout.paddingLayout(7), ADDRESS);

    /** In {@code ggml_tensor}, the four dimensions follow the type and the buffer. */
    private static final long SHAPE_OFFSET = 16;

    private static final int DIMENSIONS = 4;

    /**
     * The loader also lists optional tensors that few files have, such as scales and classifiers.
     */
    private static final Pattern USUAL =
            Pattern.compile(
                    "blk\\..*(?<!\\.scale|\\.input_scale)|(token_embd|output)\\.weight|output_norm\\..*");

    private final long nameOffset;
    private final Map<String, TensorSpec> tensors = new TreeMap<>();

    private LoaderTensors(long nameOffset) {
        this.nameOffset = nameOffset;
    }

    /** Lists the tensors for a file that has only metadata. */
    static List<TensorSpec> of(LlamaLibrary library, Path header) {
        LoaderTensors listener = new LoaderTensors(library.contexts().tensorNameOffset());
        Symbols symbols = library.symbols();
        try (Arena arena = Arena.ofConfined()) {
            Object metadata =
                    symbols.of("gguf_init_from_file", ADDRESS, ADDRESS, GGUF_PARAMS)
                            .invoke(
                                    Symbols.path(arena, header.toString()),
                                    arena.allocate(GGUF_PARAMS));
            Object params = symbols.of("llama_model_default_params", MODEL_PARAMS).invoke(arena);
            MemorySegment model =
                    (MemorySegment)
                            symbols.of(
                                            "llama_model_init_from_user",
                                            ADDRESS,
                                            ADDRESS,
                                            ADDRESS,
                                            ADDRESS,
                                            MODEL_PARAMS)
                                    .invoke(
                                            metadata,
                                            listener.callback(arena),
                                            MemorySegment.NULL,
                                            params);
            library.models().free(model);
            symbols.ofVoid("gguf_free", ADDRESS).invoke(metadata);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
        assertThat(listener.tensors)
                .withFailMessage(
                        "llama.cpp refuses the generic model; add the key that its log names to GenericModel")
                .isNotEmpty();
        return List.copyOf(listener.tensors.values());
    }

    private MemorySegment callback(Arena arena) throws ReflectiveOperationException {
        MethodType type =
                MethodType.methodType(void.class, MemorySegment.class, MemorySegment.class);
        return Linker.nativeLinker()
                .upcallStub(
                        MethodHandles.lookup().bind(this, "onTensor", type),
                        FunctionDescriptor.ofVoid(ADDRESS, ADDRESS),
                        arena);
    }

    @SuppressWarnings("unused") // llama.cpp calls it
    private void onTensor(MemorySegment pointer, MemorySegment userData) {
        MemorySegment tensor = pointer.reinterpret(Long.MAX_VALUE);
        List<Long> shape = new ArrayList<>();
        for (long i = 0; i < DIMENSIONS; i++) {
            shape.add(tensor.get(JAVA_LONG, SHAPE_OFFSET + i * Long.BYTES));
        }
        while (shape.size() > 1 && shape.getLast() == 1) {
            shape.removeLast();
        }
        String name = tensor.getString(nameOffset);
        if (USUAL.matcher(name).matches()) {
            tensors.put(name, new TensorSpec(name, TensorType.F32, shape));
        }
    }
}
