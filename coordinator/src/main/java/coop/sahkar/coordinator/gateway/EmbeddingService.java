package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Base64;
import java.util.List;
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
    private final CompletionDispatcher answering;
    private final ContextTruncator fitting;
    private final Format shape;
    private final boolean ollama;

    /** Whose requests and answers these are. */
    enum Format {
        /** OpenAI's. */
        OPENAI,
        /** llama-server's: a plain array. */
        LLAMA,
        /** Ollama's. */
        OLLAMA,
        /** Ollama's as they were at first: one text, one vector. */
        OLLAMA_ONE
    }

    EmbeddingService(CompletionDispatcher answering, Format shape) {
        this.answering = answering;
        this.fitting = new ContextTruncator(answering.runner());
        this.shape = shape;
        this.ollama = shape == Format.OLLAMA || shape == Format.OLLAMA_ONE;
    }

    /** As {@link OllamaService}: its users send JSON under any name. */
    @Override
    boolean isJson(@Nullable MediaType type) {
        return ollama || super.isJson(type);
    }

    @Override
    HttpResponse answer(ServiceRequestContext context, AggregatedHttpRequest whole) {
        try {
            JsonFields fields =
                    ollama
                            ? RequestBody.parse(whole.content().array())
                            : answering.runner().models().asked(whole.content().array());
            String name = ollama ? OllamaService.name(fields) : fields.text("model", "");
            String model =
                    ollama
                            ? OllamaModels.find(answering.runner().models(), name).getModelId()
                            : name;
            String older = ollama ? "prompt" : "content";
            boolean llama = shape == Format.LLAMA || (!ollama && fields.has(older));
            if (shape != Format.OLLAMA && !fields.has("input")) {
                fields.object().set("input", fields.get(older));
            }
            if (ollama && isNothing(fields.get("input"))) {
                return ollama(new EmbeddingBatch.Result(List.of(), model, 0), name);
            }
            EmbeddingRequest request = EmbeddingRequest.read(fields, model, RequestIds.of(context));
            Function<EmbeddingBatch.Result, HttpResponse> written =
                    ollama
                            ? all -> ollama(all, name)
                            : llama
                                    ? EmbeddingService::llama
                                    : all -> openAi(all, request.base64());
            Caller caller = Callers.of(context);
            if (!fields.flag("truncate", ollama)) {
                return embed(request, caller, written);
            }
            return HttpResponse.of(
                    fitting.texts(request.texts(), caller)
                            .thenApply(texts -> embed(request.of(texts), caller, written)));
        } catch (InvalidRequestException refused) {
            return ollama
                    ? OllamaFormat.error(refused.problem())
                    : OpenAiErrors.response(refused.problem());
        }
    }

    /** Asks for nothing but that the model be there. */
    private static boolean isNothing(@Nullable JsonNode input) {
        return (input instanceof ArrayNode none && none.isEmpty())
                || (input != null && input.isString() && input.stringValue().isEmpty());
    }

    private HttpResponse embed(
            EmbeddingRequest request,
            Caller caller,
            Function<EmbeddingBatch.Result, HttpResponse> written) {
        return answering.numbers(
                request.texts(),
                request.reading(),
                caller,
                written,
                ollama ? OllamaFormat::error : OpenAiErrors::response);
    }

    private static HttpResponse openAi(EmbeddingBatch.Result all, boolean base64) {
        ObjectNode json = Json.object();
        json.put("object", "list");
        ArrayNode data = json.putArray("data");
        List<float[]> vectors = all.numbers();
        for (int i = 0; i < vectors.size(); i++) {
            ObjectNode one = data.addObject();
            one.put("object", "embedding");
            one.put("index", i);
            one.set(
                    "embedding",
                    base64 ? Json.text(bytes(vectors.get(i))) : numbers(vectors.get(i)));
        }
        json.put("model", all.model());
        json.putObject("usage")
                .put("prompt_tokens", all.tokens())
                .put("total_tokens", all.tokens());
        return Json.response(200, json);
    }

    /** There a text may have a vector for each of its tokens; here it has one. */
    private static HttpResponse llama(EmbeddingBatch.Result all) {
        ArrayNode json = Json.array();
        all.numbers()
                .forEach(vector ->
                        json.addObject()
                                .put("index", json.size() - 1)
                                .putArray("embedding")
                                .add(numbers(vector)));
        return Json.response(200, json);
    }

    private HttpResponse ollama(EmbeddingBatch.Result all, String model) {
        ObjectNode json = Json.object();
        if (shape == Format.OLLAMA_ONE) {
            json.set(
                    "embedding",
                    all.numbers().isEmpty() ? Json.array() : numbers(all.numbers().getFirst()));
            return Json.response(200, json);
        }
        json.put("model", model);
        ArrayNode embeddings = json.putArray("embeddings");
        all.numbers().forEach(vector -> embeddings.add(numbers(vector)));
        json.put("prompt_eval_count", all.tokens());
        return Json.response(200, json);
    }

    private static JsonNode numbers(float[] vector) {
        ArrayNode numbers = Json.array();
        for (float one : vector) {
            numbers.add(one);
        }
        return numbers;
    }

    private static String bytes(float[] vector) {
        ByteBuffer buffer =
                ByteBuffer.allocate(vector.length * Float.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        buffer.asFloatBuffer().put(vector);
        return Base64.getEncoder().encodeToString(buffer.array());
    }
}
