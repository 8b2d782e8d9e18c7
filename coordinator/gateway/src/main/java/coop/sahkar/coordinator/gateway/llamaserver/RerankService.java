package coop.sahkar.coordinator.gateway.llamaserver;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher;
import coop.sahkar.coordinator.gateway.completion.CompletionHeaders;
import coop.sahkar.coordinator.gateway.completion.EmbeddingBatch;
import coop.sahkar.coordinator.gateway.completion.InputLimits;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.core.ModelResolver;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.gateway.http.ApiPaths;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.JsonService;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.coordinator.gateway.request.ContextTruncator;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.TokenChance;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Reranks documents by relevance to a query, in the formats of llama-server, Jina and Cohere. A
 * cross-encoder's score is the sigmoid of its logit. A decoder is asked whether each document is
 * relevant, as Qwen3-Reranker was trained to be, and the score is the probability of <i>yes</i>
 * relative to <i>no</i>. Any chat model works, and a trained reranker works well.
 */
public final class RerankService extends JsonService {

    private static final String SYSTEM_PROMPT =
            "Judge whether the Document meets the requirements based on the Query and the Instruct"
                    + " provided. Note that the answer can only be \"yes\" or \"no\".";
    private static final String DEFAULT_INSTRUCTION =
            "Given a web search query, retrieve relevant passages that answer the query";

    /** Forces an immediate yes or no, even from reasoning models. */
    private static final String YES_NO_GRAMMAR = "root ::= \"yes\" | \"no\" | \"Yes\" | \"No\"\n";

    private static final String NO_SCORE =
            "%s answers neither yes nor no when asked about a document's relevance; use another model.";

    /** Fixed, because the sampled token does not affect the score. */
    private static final long SEED = 1;

    /** The sampled token plus the top tokens. */
    private static final int LOGPROB_COUNT = 1 + Limits.MAX_TOP_CHANCES;

    private final CompletionDispatcher dispatcher;

    public RerankService(CompletionDispatcher dispatcher) {
        this.dispatcher = dispatcher;
    }

    @Override
    public HttpResponse handle(ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        try {
            JsonFields fields =
                    dispatcher
                            .runner()
                            .models()
                            .parseWithDefaultModel(httpRequest.content().array());
            boolean teiFormat = fields.has("texts");
            long requested = fields.integer("top_n", 0, Integer.MAX_VALUE).orElse(0);
            int topN = requested == 0 ? Integer.MAX_VALUE : (int) requested;
            List<String> echoed =
                    fields.flag(teiFormat ? "return_text" : "return_documents")
                            ? readDocuments(fields.get(teiFormat ? "texts" : "documents"))
                            : List.of();
            if (ApiPaths.canonical(context.path()).equals(ApiPaths.COHERE_RERANK)
                    && !fields.has("truncate")) {
                fields.object().put("truncate", true);
            }
            String requestId = RequestIds.of(context);
            return start(
                    fields,
                    requestId,
                    Callers.of(context),
                    result -> toResponse(result, requestId, teiFormat, topN, echoed),
                    OpenAiErrors::response);
        } catch (InvalidRequestException invalid) {
            return OpenAiErrors.response(invalid.problem());
        }
    }

    /**
     * Scores the documents; the result has them in their order.
     *
     * @throws InvalidRequestException for the first error found
     */
    public HttpResponse start(
            JsonFields fields,
            String requestId,
            Caller caller,
            Function<EmbeddingBatch.Result, HttpResponse> formatResult,
            Function<Problem, HttpResponse> formatError) {
        List<String> adjusted = UnsupportedParameters.check(fields, Endpoint.RERANK);
        ModelResolver models = dispatcher.runner().models();
        String model =
                models.resolveFixed(fields.text("model", ""), task -> task != ModelTask.EMBEDDING);
        String query = fields.text("query", "");
        if (query.isEmpty()) {
            throw new InvalidRequestException(
                    "query", "query is missing; give the text to search for.");
        }
        String field = fields.has("texts") ? "texts" : "documents";
        List<String> documents = readDocuments(fields.get(field));
        String instruction = fields.text("instruction", DEFAULT_INSTRUCTION);
        InputLimits limits = InputLimits.read(fields, false);
        boolean encoder = models.isEncoder(model);
        if (encoder && !instruction.isBlank() && !instruction.equals(DEFAULT_INSTRUCTION)) {
            throw new InvalidRequestException(
                    "instruction",
                    "instruction is not supported by this model, whose prompt is fixed; leave it out.");
        }
        if ((long) documents.size() * (query.length() + instruction.length())
                > GatewayLimits.MAX_REQUEST_BYTES) {
            throw new InvalidRequestException(
                    "query",
                    "query is too long to be compared with so many documents; shorten it, or send fewer.");
        }
        Function<List<String>, List<GenerateRequest>> toRequests =
                texts ->
                        encoder
                                ? EmbeddingBatch.encoderRuns(
                                        batchTemplate(model, query, limits, requestId), texts)
                                : texts.stream()
                                        .map(text ->
                                                scoringRequest(
                                                        model, instruction, query, text, requestId))
                                        .toList();
        int maxTokens =
                encoder ? Integer.MAX_VALUE : limits.maxTokens(); // an encoder truncates itself
        return CompletionHeaders.withAdjusted(
                dispatcher.startEmbeddings(
                        toRequests.apply(documents),
                        () ->
                                new ContextTruncator(dispatcher.runner())
                                        .truncateTexts(model, documents, maxTokens, caller)
                                        .thenApply(
                                                texts -> validated(toRequests.apply(texts), field)),
                        extractor(field, encoder),
                        caller,
                        formatResult,
                        formatError),
                adjusted);
    }

    private static List<GenerateRequest> validated(List<GenerateRequest> requests, String field) {
        int index = 0;
        for (GenerateRequest request : requests) {
            Problem problem = RequestRules.check(request);
            if (problem != null) {
                String name = "%s[%d]".formatted(field, index);
                throw problem.field().equals("model")
                        ? new InvalidRequestException(problem)
                        : new InvalidRequestException(
                                name, problem.message().replace(problem.field(), name));
            }
            index += Math.max(1, request.getBatch().getTextsCount());
        }
        return requests;
    }

    private static EmbeddingBatch.Extractor extractor(String field, boolean encoder) {
        return encoder
                ? new EmbeddingBatch.Extractor(
                        field,
                        EmbeddingBatch.Extractor::embedding,
                        logit -> new float[] {(float) (1 / (1 + Math.exp(-logit[0])))},
                        "%s returned no scores; use another model.")
                : new EmbeddingBatch.Extractor(
                        field, RerankService::score, score -> score, NO_SCORE);
    }

    private static GenerateRequest batchTemplate(
            String model, String query, InputLimits limits, String requestId) {
        GenerateRequest request =
                GenerateRequest.newBuilder()
                        .setModel(model)
                        .setRequestId(requestId)
                        .setBatch(limits.newBatch().setQuery(query))
                        .setMaxTokens(1)
                        .build();
        return RequestRules.withSamplingDefaults(request, SEED);
    }

    private static List<String> readDocuments(@Nullable JsonNode given) {
        if (given == null
                || !given.isArray()
                || given.isEmpty()
                || given.size() > GatewayLimits.MAX_INPUTS) {
            throw new InvalidRequestException(
                    "documents",
                    "documents must hold 1 to %d texts.".formatted(GatewayLimits.MAX_INPUTS));
        }
        List<String> documents = new ArrayList<>();
        for (int i = 0; i < given.size(); i++) {
            String path = "documents[" + i + "]";
            JsonNode item = given.get(i);
            JsonNode text = item.isObject() ? item.get("text") : item;
            if (text == null) {
                throw new InvalidRequestException(
                        path, path + " must be a string, or an object with a text field.");
            }
            documents.add(JsonFields.text(text, path));
        }
        return documents;
    }

    private static GenerateRequest scoringRequest(
            String model, String instruction, String query, String document, String requestId) {
        String prompt =
                "<Instruct>: %s\n<Query>: %s\n<Document>: %s"
                        .formatted(instruction, query, document);
        GenerateRequest request =
                GenerateRequest.newBuilder()
                        .setModel(model)
                        .setRequestId(requestId)
                        .setChat(
                                Chat.newBuilder()
                                        .addMessages(message("system", SYSTEM_PROMPT))
                                        .addMessages(message("user", prompt))
                                        .putTemplateValues("enable_thinking", "false"))
                        .setMaxTokens(1)
                        .setSampling(
                                SamplingMessage.newBuilder()
                                        .setChances(LOGPROB_COUNT)
                                        .setGrammar(YES_NO_GRAMMAR))
                        .build();
        return RequestRules.withSamplingDefaults(request, SEED);
    }

    private static ChatMessage message(String role, String text) {
        return ChatMessage.newBuilder().setRole(role).setContent(text).build();
    }

    /** Returns P(yes) / (P(yes) + P(no)); empty if neither is among the top tokens. */
    private static float[] score(Delta delta) {
        double yes = 0;
        double no = 0;
        if (delta.getChancesCount() > 0) {
            // Skip the sampled token, which is repeated among the top tokens.
            for (TokenChance candidate :
                    delta.getChances(0).getChancesList().stream().skip(1).toList()) {
                String word = candidate.getPiece().toStringUtf8().strip().toLowerCase(Locale.ROOT);
                yes += word.equals("yes") ? Math.exp(candidate.getLogProbability()) : 0;
                no += word.equals("no") ? Math.exp(candidate.getLogProbability()) : 0;
            }
        }
        return yes + no == 0 ? new float[0] : new float[] {(float) (yes / (yes + no))};
    }

    /**
     * Returns the results, best first.
     *
     * @param teiFormat whether to return a bare array, like Hugging Face's
     *     text-embeddings-inference (TEI)
     */
    private static HttpResponse toResponse(
            EmbeddingBatch.Result result,
            String requestId,
            boolean teiFormat,
            int topN,
            List<String> documents) {
        ObjectNode json =
                Json.object()
                        .put("id", requestId)
                        .put("object", "list")
                        .put("model", result.model());
        ArrayNode results = json.putArray("results");
        List<float[]> scores = result.vectors();
        IntStream.range(0, scores.size())
                .boxed()
                .sorted(Comparator.comparingDouble(i -> -scores.get(i)[0]))
                .limit(topN)
                .forEach(i -> {
                    ObjectNode item = results.addObject().put("index", i);
                    item.put(teiFormat ? "score" : "relevance_score", scores.get(i)[0]);
                    if (!documents.isEmpty()) {
                        (teiFormat ? item : item.putObject("document"))
                                .put("text", documents.get(i));
                    }
                });
        if (teiFormat) {
            return Json.response(200, results);
        }
        json.putObject("usage")
                .put("prompt_tokens", result.tokens())
                .put("total_tokens", result.tokens());
        return Json.response(200, json);
    }
}
