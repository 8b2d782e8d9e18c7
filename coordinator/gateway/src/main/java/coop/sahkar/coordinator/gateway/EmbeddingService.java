package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher;
import coop.sahkar.coordinator.gateway.completion.CompletionHeaders;
import coop.sahkar.coordinator.gateway.completion.EmbeddingBatch;
import coop.sahkar.coordinator.gateway.completion.InputLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.core.ModelResolver;
import coop.sahkar.coordinator.gateway.core.RequestBody;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.JsonService;
import coop.sahkar.coordinator.gateway.http.OllamaErrors;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.coordinator.gateway.ollama.KeepAlive;
import coop.sahkar.coordinator.gateway.ollama.OllamaModels;
import coop.sahkar.coordinator.gateway.ollama.OllamaService;
import coop.sahkar.coordinator.gateway.openai.EmbeddingRequest;
import coop.sahkar.coordinator.gateway.request.ContextTruncator;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.GenerateRequest;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Base64;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * {@code POST /v1/embeddings}, llama-server's {@code /embedding}, and Ollama's {@code /api/embed}
 * and {@code /api/embeddings}.
 */
final class EmbeddingService extends JsonService {
    private final CompletionDispatcher inference;
    private final ContextTruncator fitter;
    private final Format format;
    private final boolean ollama;

    /** The request and response format. */
    enum Format {
        /** OpenAI's. */
        OPENAI,
        /** llama-server's: a plain array. */
        LLAMA,
        /** Ollama's. */
        OLLAMA,
        /** Ollama's legacy {@code /api/embeddings}: one text, one vector. */
        OLLAMA_LEGACY
    }

    EmbeddingService(CompletionDispatcher inference, Format format) {
        this.inference = inference;
        this.fitter = new ContextTruncator(inference.runner());
        this.format = format;
        this.ollama = format == Format.OLLAMA || format == Format.OLLAMA_LEGACY;
    }

    /** As in {@link OllamaService}: Ollama clients send JSON with any content type. */
    @Override
    public boolean acceptsContentType(@Nullable MediaType type) {
        return ollama || super.acceptsContentType(type);
    }

    @Override
    public HttpResponse handle(ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        try {
            JsonFields fields =
                    ollama
                            ? RequestBody.parse(httpRequest.content().array())
                            : inference
                                    .runner()
                                    .models()
                                    .parseWithDefaultModel(httpRequest.content().array());
            String name = ollama ? OllamaService.modelName(fields) : fields.text("model", "");
            String legacyField = ollama ? "prompt" : "content";
            boolean llama = format == Format.LLAMA || (!ollama && fields.has(legacyField));
            List<String> adjusted = UnsupportedParameters.check(fields, Endpoint.EMBEDDINGS);
            if (format != Format.OLLAMA && !fields.has("input")) {
                fields.object().set("input", fields.get(legacyField));
            }
            if (ollama && isEmptyInput(fields.get("input"))) {
                return ollamaResponse(new EmbeddingBatch.Result(List.of(), model(fields), 0), name);
            }
            boolean base64 = EmbeddingRequest.base64(fields.text("encoding_format"));
            HttpResponse response =
                    start(
                            fields,
                            RequestIds.of(context),
                            Callers.of(context),
                            ollama
                                    ? result -> ollamaResponse(result, name)
                                    : llama
                                            ? EmbeddingService::llamaResponse
                                            : result -> openAiResponse(result, base64),
                            ollama ? OllamaErrors::response : OpenAiErrors::response);
            return CompletionHeaders.withAdjusted(response, adjusted);
        } catch (InvalidRequestException refused) {
            return ollama
                    ? OllamaErrors.response(refused.problem())
                    : OpenAiErrors.response(refused.problem());
        }
    }

    private EmbeddingRequest withKeepAlive(EmbeddingRequest request, JsonFields fields) {
        OptionalLong millis = ollama ? KeepAlive.millis(fields) : OptionalLong.empty();
        return millis.isEmpty()
                ? request
                : request.withTexts(
                        request.texts().stream()
                                .map(text ->
                                        text.toBuilder()
                                                .setKeepAliveMillis(millis.getAsLong())
                                                .build())
                                .toList());
    }

    /** An empty input only asks Ollama to make sure that the model is loaded. */
    private static boolean isEmptyInput(@Nullable JsonNode input) {
        return (input instanceof ArrayNode array && array.isEmpty())
                || (input != null && input.isString() && input.stringValue().isEmpty());
    }

    /**
     * Embeds the texts of {@code input}.
     *
     * @throws InvalidRequestException for the first error found
     */
    HttpResponse start(
            JsonFields fields,
            String requestId,
            Caller caller,
            Function<EmbeddingBatch.Result, HttpResponse> formatResult,
            Function<Problem, HttpResponse> formatError) {
        String model = model(fields);
        EmbeddingRequest request =
                withKeepAlive(EmbeddingRequest.read(fields, model, requestId), fields);
        InputLimits limits = InputLimits.read(fields, ollama);
        boolean encoder = inference.runner().models().isEncoder(model);
        List<GenerateRequest> texts =
                encoder ? request.forEncoder(limits).texts() : request.texts();
        return inference.startEmbeddings(
                texts,
                () ->
                        limits.truncate() && !encoder
                                ? fitter.truncateInputs(texts, limits.maxTokens(), caller)
                                : CompletableFuture.completedFuture(texts),
                request.extractor(),
                caller,
                formatResult,
                formatError);
    }

    private String model(JsonFields fields) {
        ModelResolver models = inference.runner().models();
        String fixed =
                models.resolveFixed(
                        ollama ? OllamaService.modelName(fields) : fields.text("model", ""),
                        task -> task != ModelTask.RERANKING);
        return ollama ? models.shortId(OllamaModels.find(models, fixed)) : fixed;
    }

    private static HttpResponse openAiResponse(EmbeddingBatch.Result result, boolean base64) {
        ObjectNode json = Json.object();
        json.put("object", "list");
        ArrayNode data = json.putArray("data");
        List<float[]> vectors = result.vectors();
        for (int i = 0; i < vectors.size(); i++) {
            ObjectNode item = data.addObject();
            item.put("object", "embedding");
            item.put("index", i);
            item.set(
                    "embedding",
                    base64
                            ? Json.stringNode(toBase64(vectors.get(i)))
                            : toJsonArray(vectors.get(i)));
        }
        json.put("model", result.model());
        json.putObject("usage")
                .put("prompt_tokens", result.tokens())
                .put("total_tokens", result.tokens());
        return Json.response(200, json);
    }

    /** llama-server's format allows one vector per token; this returns one per text. */
    private static HttpResponse llamaResponse(EmbeddingBatch.Result result) {
        ArrayNode json = Json.array();
        result.vectors()
                .forEach(vector ->
                        json.addObject()
                                .put("index", json.size() - 1)
                                .putArray("embedding")
                                .add(toJsonArray(vector)));
        return Json.response(200, json);
    }

    private HttpResponse ollamaResponse(EmbeddingBatch.Result result, String model) {
        ObjectNode json = Json.object();
        if (format == Format.OLLAMA_LEGACY) {
            json.set(
                    "embedding",
                    result.vectors().isEmpty()
                            ? Json.array()
                            : toJsonArray(result.vectors().getFirst()));
            return Json.response(200, json);
        }
        json.put("model", model);
        ArrayNode embeddings = json.putArray("embeddings");
        result.vectors().forEach(vector -> embeddings.add(toJsonArray(vector)));
        json.put("prompt_eval_count", result.tokens());
        return Json.response(200, json);
    }

    private static JsonNode toJsonArray(float[] vector) {
        ArrayNode array = Json.array();
        for (float value : vector) {
            array.add(value);
        }
        return array;
    }

    private static String toBase64(float[] vector) {
        ByteBuffer buffer =
                ByteBuffer.allocate(vector.length * Float.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        buffer.asFloatBuffer().put(vector);
        return Base64.getEncoder().encodeToString(buffer.array());
    }
}
