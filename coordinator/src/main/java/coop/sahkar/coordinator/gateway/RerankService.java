package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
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
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Says how well documents answer a query, in the shape of llama-server, Jina and Cohere. The model
 * is asked of each whether it does, as Qwen3-Reranker was trained to be; how much likelier
 * <i>yes</i> is than <i>no</i> is the document's score. So any model that can chat does it, and one
 * that was trained for it does it well.
 */
final class RerankService extends JsonService {
    /** All the names that it has with others. */
    static final List<String> PATHS =
            List.of("/rerank", "/reranking", "/v1/rerank", "/v1/reranking");

    private static final String TASK =
            "Judge whether the Document meets the requirements based on the Query and the Instruct"
                    + " provided. Note that the answer can only be \"yes\" or \"no\".";
    private static final String USUAL_INSTRUCTION =
            "Given a web search query, retrieve relevant passages that answer the query";

    /** Also for models that would think first. */
    private static final String FORM = "root ::= \"yes\" | \"no\" | \"Yes\" | \"No\"\n";

    private static final EmbeddingBatch.Extractor SCORE =
            new EmbeddingBatch.Extractor(
                    RerankService::score,
                    "%s answers neither yes nor no to whether a document fits; take another model.");

    /** Nothing that is drawn shows. */
    private static final long SEED = 1;

    /** The chosen token and the likeliest. */
    private static final int CHANCES = 1 + Limits.MAX_TOP_CHANCES;

    private final CompletionDispatcher answering;

    RerankService(CompletionDispatcher answering) {
        this.answering = answering;
    }

    @Override
    HttpResponse answer(ServiceRequestContext context, AggregatedHttpRequest whole) {
        try {
            JsonFields fields = answering.runner().models().asked(whole.content().array());
            String model = fields.text("model", "");
            String query = fields.text("query");
            if (query == null || query.isEmpty()) {
                throw new InvalidRequestException(
                        "query", "query is missing; say what is looked for.");
            }
            boolean plain = fields.has("texts");
            List<String> documents = documents(fields.get(plain ? "texts" : "documents"));
            int most = (int) fields.whole("top_n", 1, Integer.MAX_VALUE).orElse(documents.size());
            boolean told = fields.flag(plain ? "return_text" : "return_documents");
            String instruction = fields.text("instruction", USUAL_INSTRUCTION);
            List<GenerateRequest> questions = new ArrayList<>();
            for (String document : documents) {
                GenerateRequest asked =
                        question(model, instruction, query, document, RequestIds.of(context));
                Problem wrong = RequestRules.check(asked);
                if (wrong != null) {
                    throw new InvalidRequestException(wrong);
                }
                questions.add(asked);
            }
            return answering.numbers(
                    questions,
                    SCORE,
                    Callers.of(context),
                    found -> written(found, plain, most, told ? documents : List.of()),
                    OpenAiErrors::response);
        } catch (InvalidRequestException refused) {
            return OpenAiErrors.response(refused.problem());
        }
    }

    private static List<String> documents(@Nullable JsonNode given) {
        if (given == null
                || !given.isArray()
                || given.isEmpty()
                || given.size() > GatewayLimits.MAX_TEXTS) {
            throw new InvalidRequestException(
                    "documents",
                    "documents must hold 1 to %d texts.".formatted(GatewayLimits.MAX_TEXTS));
        }
        List<String> documents = new ArrayList<>();
        for (int i = 0; i < given.size(); i++) {
            String at = "documents[" + i + "]";
            JsonNode one = given.get(i);
            JsonNode text = one.isObject() ? one.get("text") : one;
            if (text == null) {
                throw new InvalidRequestException(
                        at, at + " must be a text, or an object with one.");
            }
            documents.add(JsonFields.text(text, at));
        }
        return documents;
    }

    private static GenerateRequest question(
            String model, String instruction, String query, String document, String requestId) {
        String asked =
                "<Instruct>: %s\n<Query>: %s\n<Document>: %s"
                        .formatted(instruction, query, document);
        GenerateRequest request =
                GenerateRequest.newBuilder()
                        .setModel(model)
                        .setRequestId(requestId)
                        .setChat(
                                Chat.newBuilder()
                                        .addMessages(message("system", TASK))
                                        .addMessages(message("user", asked))
                                        .putTemplateValues("enable_thinking", "false"))
                        .setMaxTokens(1)
                        .setSampling(
                                SamplingMessage.newBuilder().setChances(CHANCES).setGrammar(FORM))
                        .build();
        return RequestRules.completed(request, SEED);
    }

    private static ChatMessage message(String role, String text) {
        return ChatMessage.newBuilder().setRole(role).setContent(text).build();
    }

    /** How likely a yes is among yes and no. */
    private static float[] score(Delta delta) {
        double yes = 0;
        double no = 0;
        if (delta.getChancesCount() > 0) {
            // The chosen token stands among the likeliest once more.
            for (TokenChance chance :
                    delta.getChances(0).getChancesList().stream().skip(1).toList()) {
                String word = chance.getPiece().toStringUtf8().strip().toLowerCase(Locale.ROOT);
                yes += word.equals("yes") ? Math.exp(chance.getLogProbability()) : 0;
                no += word.equals("no") ? Math.exp(chance.getLogProbability()) : 0;
            }
        }
        return yes + no == 0 ? new float[0] : new float[] {(float) (yes / (yes + no))};
    }

    /**
     * The best first.
     *
     * @param plain whether the answer is an array, as of Hugging Face's text-embeddings-inference
     */
    private static HttpResponse written(
            EmbeddingBatch.Result found, boolean plain, int most, List<String> documents) {
        ObjectNode json = Json.object().put("object", "list").put("model", found.model());
        ArrayNode results = json.putArray("results");
        List<float[]> scores = found.numbers();
        IntStream.range(0, scores.size())
                .boxed()
                .sorted(Comparator.comparingDouble(i -> -scores.get(i)[0]))
                .limit(most)
                .forEach(i -> {
                    ObjectNode one = results.addObject().put("index", i);
                    one.put(plain ? "score" : "relevance_score", scores.get(i)[0]);
                    if (!documents.isEmpty()) {
                        (plain ? one : one.putObject("document")).put("text", documents.get(i));
                    }
                });
        if (plain) {
            return Json.response(200, results);
        }
        json.putObject("usage")
                .put("prompt_tokens", found.tokens())
                .put("total_tokens", found.tokens());
        return Json.response(200, json);
    }
}
