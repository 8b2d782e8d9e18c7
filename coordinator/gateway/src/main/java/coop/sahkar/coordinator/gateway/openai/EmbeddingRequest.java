package coop.sahkar.coordinator.gateway.openai;

import coop.sahkar.coordinator.gateway.completion.EmbeddingBatch;
import coop.sahkar.coordinator.gateway.completion.InputLimits;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.SamplingMessage;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/**
 * A validated request to {@code /v1/embeddings} or Ollama's {@code /api/embed}. For a decoder, each
 * input is a separate prompt. Its first generated token carries the hidden state that it was
 * sampled from: that of the prompt's last token, after the output norm.
 *
 * @param texts one single-token generation per input, or the runs of {@link #forEncoder}
 * @param dimensions how many leading dimensions to return; 0 for all
 */
public record EmbeddingRequest(List<GenerateRequest> texts, int dimensions) {
    /** A model with a wider hidden state cannot be published. */
    private static final int MAX_DIMENSIONS = Limits.MAX_WIDTH;

    /** Fixed, because the sampled token is discarded. */
    private static final long SEED = 1;

    /**
     * Parses a request.
     *
     * @param model the model's name as the workers know it
     * @throws InvalidRequestException for the first error found
     */
    public static EmbeddingRequest read(JsonFields fields, String model, String requestId) {
        fields.text("user");
        List<String> inputs = readInputs(fields.get("input"));
        List<GenerateRequest> texts = new ArrayList<>();
        for (String input : inputs) {
            GenerateRequest request = request(model, input, requestId);
            Problem problem = RequestRules.check(request);
            if (problem != null) {
                String field = inputs.size() == 1 ? "input" : "input[" + texts.size() + "]";
                throw problem.field().equals("prompt")
                        ? new InvalidRequestException(
                                field, problem.message().replace("prompt", field))
                        : new InvalidRequestException(problem);
            }
            texts.add(request);
        }
        return new EmbeddingRequest(
                texts, (int) fields.integer("dimensions", 1, MAX_DIMENSIONS).orElse(0));
    }

    /** Returns a copy with truncated inputs. */
    public EmbeddingRequest withTexts(List<GenerateRequest> truncated) {
        return new EmbeddingRequest(truncated, dimensions);
    }

    /** Returns a copy whose inputs are batched for an encoder, which truncates them itself. */
    public EmbeddingRequest forEncoder(InputLimits limits) {
        GenerateRequest template = texts.getFirst().toBuilder().setBatch(limits.newBatch()).build();
        return withTexts(
                EmbeddingBatch.encoderRuns(
                        template, texts.stream().map(GenerateRequest::getPrompt).toList()));
    }

    /** Extracts the leading dimensions of the hidden state, normalized to unit length. */
    public EmbeddingBatch.Extractor extractor() {
        return new EmbeddingBatch.Extractor(
                "input",
                EmbeddingBatch.Extractor::embedding,
                this::normalize,
                dimensions == 0
                        ? "%s returned no embeddings: the worker with its last layers does not support them."
                        : "%s has no embeddings with that many dimensions; omit dimensions to get all of them.");
    }

    private float[] normalize(float[] hiddenState) {
        int count = dimensions == 0 ? hiddenState.length : dimensions;
        if (count > hiddenState.length) {
            return new float[0];
        }
        double sumOfSquares = 0;
        for (int i = 0; i < count; i++) {
            sumOfSquares += (double) hiddenState[i] * hiddenState[i];
        }
        double norm = sumOfSquares > 0 ? Math.sqrt(sumOfSquares) : 1;
        float[] vector = new float[count];
        for (int i = 0; i < count; i++) {
            vector[i] = (float) (hiddenState[i] / norm);
        }
        return vector;
    }

    /** An empty input, such as a blank page, becomes a space so that it does not fail its batch. */
    private static GenerateRequest request(String model, String input, String requestId) {
        GenerateRequest request =
                GenerateRequest.newBuilder()
                        .setModel(model)
                        .setPrompt(input.isEmpty() ? " " : input)
                        .setRequestId(requestId)
                        .setMaxTokens(1)
                        .setSampling(SamplingMessage.newBuilder().setEmbedding(true))
                        .build();
        return RequestRules.withSamplingDefaults(request, SEED);
    }

    /** Parses {@code encoding_format}. */
    public static boolean base64(@Nullable String format) {
        if (format == null || format.equals("float")) {
            return false;
        }
        if (format.equals("base64")) {
            return true;
        }
        throw new InvalidRequestException(
                "encoding_format", "encoding_format must be float or base64.");
    }

    private static List<String> readInputs(@Nullable JsonNode input) {
        if (input == null) {
            throw new InvalidRequestException(
                    "input", "input is missing; give a text, or several.");
        }
        if (!input.isArray()) {
            return List.of(JsonFields.text(input, "input"));
        }
        if (input.isEmpty() || input.size() > GatewayLimits.MAX_INPUTS) {
            throw new InvalidRequestException(
                    "input", "input must hold 1 to %d texts.".formatted(GatewayLimits.MAX_INPUTS));
        }
        List<String> texts = new ArrayList<>();
        for (int i = 0; i < input.size(); i++) {
            String path = "input[" + i + "]";
            if (!input.get(i).isString()) {
                throw new InvalidRequestException(
                        path,
                        path
                                + " must be a string; token ids from another tokenizer mean different text"
                                + " here. With LangChain set check_embedding_ctx_length=False.");
            }
            texts.add(JsonFields.text(input.get(i), path));
        }
        return texts;
    }
}
