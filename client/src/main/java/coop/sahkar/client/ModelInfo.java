package coop.sahkar.client;

import coop.sahkar.proto.Span;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * A model published to the pool. {@link InferenceClient#reasoningSupport} says whether it reasons.
 *
 * @param id {@code name@digest}
 * @param name the part of the id before the {@code @}
 * @param architecture the GGUF architecture, for example {@code llama}
 * @param quantization the quantization type, for example {@code Q4_K_M}
 * @param fileBytes the size of the published file
 * @param blockCount the number of transformer layers
 * @param contextLength the maximum context length, in tokens
 * @param ready whether workers currently serve all of its layers, and it is not failing
 * @param missing the layer ranges that no worker currently serves
 * @param explanation why the model is not ready and what would help; empty if it is ready
 * @param publishedAt when it was published
 * @param withdrawnAt when it stops accepting requests; empty if no withdrawal is scheduled
 * @param draftModel the id of its draft model for speculative decoding; empty if there is none
 * @param vision whether it reads images
 */
public record ModelInfo(
        String id,
        String name,
        String architecture,
        String quantization,
        long fileBytes,
        int blockCount,
        int contextLength,
        boolean ready,
        List<Span> missing,
        String explanation,
        Instant publishedAt,
        Optional<Instant> withdrawnAt,
        Optional<String> draftModel,
        boolean vision) {
    public ModelInfo {
        missing = List.copyOf(missing);
    }
}
