package coop.sahkar.coordinator.gateway.llamaserver;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import coop.sahkar.coordinator.gateway.completion.ApiFormat;
import coop.sahkar.coordinator.gateway.completion.PromptProgress;
import coop.sahkar.coordinator.gateway.completion.Timings;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.http.ServerSentEvents;
import coop.sahkar.coordinator.gateway.openai.Logprobs;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SamplerType;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.proto.v1.TokenChances;
import java.util.BitSet;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Writes completions in the format of llama-server's {@code /completion}. Several choices are
 * returned as an array.
 */
final class LlamaServerFormat implements ApiFormat {
    private final OpenAiRequest request;
    private final boolean returnTokens;
    private final boolean multipleChoices;
    private final List<String> responseFields;

    /** The choices whose text contains a newline. */
    private final BitSet hasNewline = new BitSet();

    private final @Nullable PromptProgress progress;
    private String model;

    /**
     * Creates the format of one response.
     *
     * @param request the parsed request
     * @param fields the raw request, for {@code return_tokens} and {@code response_fields}
     */
    LlamaServerFormat(OpenAiRequest request, JsonFields fields, Time time) {
        this.request = request;
        this.returnTokens = fields.flag("return_tokens");
        this.responseFields = readResponseFields(fields.get("response_fields"));
        this.multipleChoices = request.choices() > 1;
        this.progress = request.progress() ? new PromptProgress(time) : null;
        this.model = request.generate().getModel();
    }

    private static List<String> readResponseFields(@Nullable JsonNode paths) {
        if (paths == null) {
            return List.of();
        }
        if (!paths.isArray()) {
            throw new InvalidRequestException(
                    "response_fields", "response_fields must be an array.");
        }
        return paths.valueStream().map(path -> JsonFields.text(path, "response_fields")).toList();
    }

    @Override
    public boolean hasMultiplePrompts() {
        return !request.prompts().others().isEmpty();
    }

    @Override
    public List<HttpData> progressEvents(GenerationEvent event) {
        ObjectNode progressJson = progress == null ? null : progress.toJson(event);
        return progressJson == null
                ? List.of()
                : List.of(
                        event(
                                contentJson(0, "", List.of(), true)
                                        .put("stop", false)
                                        .set(PromptProgress.FIELD, progressJson)));
    }

    @Override
    public void onStarted(Started started) {
        model = started.getModelId();
    }

    @Override
    public MediaType streamContentType() {
        return MediaType.EVENT_STREAM;
    }

    @Override
    public HttpData ping(String reason) {
        return ApiFormat.pingComment(reason);
    }

    @Override
    public List<HttpData> startEvents(int choice) {
        return List.of();
    }

    @Override
    public List<HttpData> deltaEvents(int choice, Delta delta) {
        if (delta.getText().isEmpty() && delta.getChancesCount() == 0) {
            return List.of();
        }
        trackNewline(choice, delta.getText());
        return List.of(
                event(
                        contentJson(choice, delta.getText(), List.of(delta), true)
                                .put("stop", false)));
    }

    private void trackNewline(int choice, String text) {
        if (text.indexOf('\n') >= 0) {
            hasNewline.set(choice);
        }
    }

    private static ObjectNode contentJson(
            int choice, String text, List<Delta> deltas, boolean withTokens) {
        ObjectNode json = Json.object().put("index", choice).put("content", text);
        ArrayNode tokens = json.putArray("tokens");
        if (withTokens) {
            deltas.forEach(delta -> delta.getTokensList().forEach(tokens::add));
        }
        List<TokenChances> logprobs =
                deltas.stream().flatMap(delta -> delta.getChancesList().stream()).toList();
        if (!logprobs.isEmpty()) {
            json.set("completion_probabilities", Logprobs.tokens(logprobs, true));
        }
        return json;
    }

    @Override
    public List<HttpData> finishEvents(int choice, Finished finished) {
        return List.of(
                event(addFinalFields(choice, contentJson(choice, "", List.of(), true), finished)));
    }

    @Override
    public List<HttpData> endEvents(Finished total) {
        return List.of();
    }

    @Override
    public HttpData errorEvent(Problem problem) {
        return event(OpenAiErrors.json(problem));
    }

    @Override
    public HttpData responseBody(List<Choice> choices, Finished total) {
        ArrayNode results = Json.array();
        for (int i = 0; i < choices.size(); i++) {
            Choice choice = choices.get(i);
            String text = choice.text();
            trackNewline(i, text);
            results.add(
                    addFinalFields(
                            i,
                            contentJson(i, text, choice.deltas(), returnTokens),
                            choice.finished()));
        }
        return HttpData.wrap(Json.bytes(multipleChoices ? results : results.get(0)));
    }

    @Override
    public HttpResponse errorResponse(Problem problem) {
        return OpenAiErrors.response(problem);
    }

    private ObjectNode addFinalFields(int choice, ObjectNode json, Finished finished) {
        boolean hitLimit = finished.getReason() == FinishReason.FINISH_REASON_LENGTH;
        String stopWord = finished.getStop();
        json.put("stop", true);
        json.put("model", model);
        json.put("tokens_predicted", finished.getCompletionTokens());
        json.put("tokens_evaluated", finished.getPromptTokens());
        json.put("tokens_cached", finished.getReusedTokens());
        json.put("truncated", false);
        json.put("stop_type", hitLimit ? "limit" : stopWord.isEmpty() ? "eos" : "word");
        json.put("stopping_word", stopWord);
        json.put("has_new_line", hasNewline.get(choice));
        json.set("timings", Timings.of(finished));
        GenerateRequest generate = request.generate(choice);
        json.put("prompt", generate.getPrompt());
        json.set("generation_settings", generationSettings(generate));
        if (responseFields.isEmpty()) {
            return json;
        }
        ObjectNode selected = Json.object();
        for (String path : responseFields) {
            JsonNode part = json.at("/" + path);
            if (!part.isMissingNode()) {
                selected.set(path, part);
            }
        }
        return selected;
    }

    private static ObjectNode generationSettings(GenerateRequest request) {
        SamplingMessage sampling = request.getSampling();
        ObjectNode json = Json.object();
        json.put("n_predict", request.getMaxTokens() == 0 ? -1 : request.getMaxTokens());
        json.put("seed", sampling.getSeed());
        for (SamplerType type : SamplerType.values()) {
            for (Parameter parameter :
                    type.letter().isEmpty() ? List.<Parameter>of() : type.switches()) {
                if (parameter.isInteger()) {
                    json.put(parameter.llamaName(), (int) parameter.get(sampling));
                } else {
                    json.put(parameter.llamaName(), parameter.get(sampling));
                }
            }
        }
        json.put("repeat_last_n", sampling.getPenaltyWindow());
        json.put("grammar", sampling.getGrammar());
        request.getStopList().forEach(json.putArray("stop")::add);
        return json;
    }

    private static HttpData event(ObjectNode json) {
        return ServerSentEvents.event(Json.write(json));
    }
}
