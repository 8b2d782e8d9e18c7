package coop.sahkar.worker.llama;

import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.GgufLayout;
import coop.sahkar.model.gguf.GgufLayout.TensorSpec;
import coop.sahkar.model.gguf.GgufTensor;
import coop.sahkar.model.gguf.GgufWriter;
import coop.sahkar.model.gguf.MetadataBuilder;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * Makes room in llama.cpp's graphs for an 8-bit KV cache.
 *
 * <p>llama.cpp sizes a graph by the model's tensors, usually eight nodes for each, and aborts if
 * that is too few. It rotates the values of a quantized cache with 12 more nodes per layer, which
 * exceeds that for Granite's mixtures of experts and Phi-4. The limit has no parameter, but it
 * grows by six for each tensor of a loaded LoRA adapter. So an adapter of zeros is loaded, and
 * never applied.
 */
final class GraphHeadroom {
    private static final int ROTATION_NODES = 12;
    private static final int NODES_PER_ADAPTED_TENSOR = 6;

    private GraphHeadroom() {}

    /**
     * Call once, before the model's first context with an 8-bit cache. Its adapters are freed with
     * it.
     */
    static void add(LlamaModel model) throws StageException {
        try {
            Path adapter = Files.createTempFile("sahkar-", ".gguf");
            try {
                GgufWriter.write(layout(model), (_, _, _) -> false, adapter, ProgressListener.NONE);
                for (int nodes = 0; nodes < ROTATION_NODES; nodes += NODES_PER_ADAPTED_TENSOR) {
                    if (!model.library().models().loadAdapter(model.handle(), adapter)) {
                        throw new IOException(model.library().log().errors());
                    }
                }
            } finally {
                Files.deleteIfExists(adapter);
            }
        } catch (IOException e) {
            throw new StageException(
                    "the 8-bit KV cache cannot be prepared (%s); lend more memory, or free space in the folder for temporary files"
                            .formatted(e.getMessage()),
                    e);
        }
    }

    /** Describes an adapter of rank one for one tensor of each layer with attention. */
    private static GgufLayout layout(LlamaModel model) throws IOException {
        List<TensorSpec> tensors = new ArrayList<>();
        try (GgufFile file = GgufFile.open(model.file())) {
            for (int block = 0; block < model.blocks(); block++) {
                String name = "blk." + block + ".attn_output.weight";
                file.tensor(name)
                        .map(GgufTensor::shape)
                        .ifPresent(shape -> {
                            tensors.add(
                                    new TensorSpec(
                                            name + ".lora_a",
                                            TensorType.F16,
                                            List.of(shape.get(0), 1L)));
                            tensors.add(
                                    new TensorSpec(
                                            name + ".lora_b",
                                            TensorType.F16,
                                            List.of(1L, shape.get(1))));
                        });
            }
        }
        return GgufLayout.of(
                new MetadataBuilder()
                        .text("general.architecture", model.architecture().id())
                        .text("general.type", "adapter")
                        .text("adapter.type", "lora")
                        .build(),
                tensors);
    }
}
