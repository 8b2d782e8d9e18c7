package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.SamplingMessage;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/**
 * A request for embeddings, read and checked: {@code /v1/embeddings}, or Ollama's {@code
 * /api/embed}. Each text is a prompt of its own, whose first answer token comes with the hidden
 * state it was chosen from: that of the prompt's last token behind the output norm.
 *
 * @param texts what to generate, one token each
 * @param base64 whether numbers are wanted as bytes
 * @param dimensions how many are wanted, the first of all that there are; 0 for all
 */
record EmbeddingRequest(List<GenerateRequest> texts, boolean base64, int dimensions) {
    /** A model whose hidden states are longer would not be published. */
    private static final int MOST_DIMENSIONS = Limits.MAX_WIDTH;

    /** Nothing that is drawn shows. */
    private static final long SEED = 1;

    /**
     * Reads a request.
     *
     * @param model what the workers know the model by
     * @throws InvalidRequestException for the first fault found
     */
    static EmbeddingRequest read(JsonFields fields, String model, String requestId) {
        fields.text("user");
        List<String> inputs = inputs(fields.get("input"));
        List<GenerateRequest> texts = new ArrayList<>();
        for (String input : inputs) {
            GenerateRequest one = request(model, input, requestId);
            Problem wrong = RequestRules.check(one);
            if (wrong != null) {
                throw wrong.field().equals("prompt")
                        ? new InvalidRequestException(
                                "input", wrong.message().replace("prompt", "input"))
                        : new InvalidRequestException(wrong);
            }
            texts.add(one);
        }
        return new EmbeddingRequest(
                texts,
                base64(fields.text("encoding_format")),
                (int) fields.whole("dimensions", 1, MOST_DIMENSIONS).orElse(0));
    }

    /** The same for texts that were made to fit. */
    EmbeddingRequest of(List<GenerateRequest> fitted) {
        return new EmbeddingRequest(fitted, base64, dimensions);
    }

    /** The first numbers of a text's hidden state, in the same direction, of length 1. */
    EmbeddingBatch.Extractor reading() {
        return new EmbeddingBatch.Extractor(
                delta -> unit(delta.getEmbeddingList()),
                dimensions == 0
                        ? "%s gives no embeddings: the worker with its last blocks does not know how."
                        : "%s gives no embeddings of so many dimensions; leave them out for all there are.");
    }

    private float[] unit(List<Float> state) {
        int count = dimensions == 0 ? state.size() : dimensions;
        if (count > state.size()) {
            return new float[0];
        }
        double squares = 0;
        for (float one : state.subList(0, count)) {
            squares += (double) one * one;
        }
        double length = squares > 0 ? Math.sqrt(squares) : 1;
        float[] unit = new float[count];
        for (int i = 0; i < count; i++) {
            unit[i] = (float) (state.get(i) / length);
        }
        return unit;
    }

    /**
     * An empty text, as of a page with nothing on it, counts as a blank, so that its batch lives.
     */
    private static GenerateRequest request(String model, String input, String requestId) {
        GenerateRequest request =
                GenerateRequest.newBuilder()
                        .setModel(model)
                        .setPrompt(input.isEmpty() ? " " : input)
                        .setRequestId(requestId)
                        .setMaxTokens(1)
                        .setSampling(SamplingMessage.newBuilder().setEmbedding(true))
                        .build();
        return RequestRules.completed(request, SEED);
    }

    private static boolean base64(@Nullable String format) {
        if (format == null || format.equals("float")) {
            return false;
        }
        if (format.equals("base64")) {
            return true;
        }
        throw new InvalidRequestException(
                "encoding_format", "encoding_format must be float or base64.");
    }

    private static List<String> inputs(@Nullable JsonNode input) {
        if (input == null) {
            throw new InvalidRequestException(
                    "input", "input is missing; give a text, or several.");
        }
        if (!input.isArray()) {
            return List.of(JsonFields.text(input, "input"));
        }
        if (input.isEmpty() || input.size() > GatewayLimits.MAX_TEXTS) {
            throw new InvalidRequestException(
                    "input", "input must hold 1 to %d texts.".formatted(GatewayLimits.MAX_TEXTS));
        }
        List<String> texts = new ArrayList<>();
        for (int i = 0; i < input.size(); i++) {
            String at = "input[" + i + "]";
            if (!input.get(i).isString()) {
                throw new InvalidRequestException(
                        at,
                        at
                                + " must be a text; token ids of another tokenizer mean other words"
                                + " here. With LangChain set check_embedding_ctx_length=False.");
            }
            texts.add(JsonFields.text(input.get(i), at));
        }
        return texts;
    }
}
