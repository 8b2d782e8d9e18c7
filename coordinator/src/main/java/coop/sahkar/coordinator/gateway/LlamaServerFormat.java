package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.ExtendedSamplingMessage;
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

/** Answers as llama-server's own {@code /completion} writes them; several come as an array. */
final class LlamaServerFormat implements ApiFormat {
    private final OpenAiRequest asked;
    private final boolean tokens;
    private final boolean several;
    private final List<String> wanted;

    /** Choices that have more than one line. */
    private final BitSet lines = new BitSet();

    private final @Nullable PromptProgress progress;
    private String model;

    /**
     * @param asked what is answered
     * @param fields the request's own: whether a whole answer tells its tokens, too, and which
     *     parts of its end are wanted
     */
    LlamaServerFormat(OpenAiRequest asked, JsonFields fields, Time time) {
        this.asked = asked;
        this.tokens = fields.flag("return_tokens");
        this.wanted = wanted(fields.get("response_fields"));
        this.several = asked.choices() > 1;
        this.progress = asked.progress() ? new PromptProgress(time) : null;
        this.model = asked.generate().getModel();
    }

    private static List<String> wanted(@Nullable JsonNode paths) {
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
    public boolean severalPrompts() {
        return several;
    }

    @Override
    public List<HttpData> news(GenerationEvent event) {
        ObjectNode read = progress == null ? null : progress.of(event);
        return read == null
                ? List.of()
                : List.of(
                        event(
                                text(0, "", List.of(), true)
                                        .put("stop", false)
                                        .set(PromptProgress.NAME, read)));
    }

    @Override
    public void started(Started started) {
        model = started.getModelId();
    }

    @Override
    public MediaType streamType() {
        return MediaType.EVENT_STREAM;
    }

    @Override
    public HttpData ping(String why) {
        return ApiFormat.comment(why);
    }

    @Override
    public List<HttpData> opening(int choice) {
        return List.of();
    }

    @Override
    public List<HttpData> piece(int choice, Delta delta) {
        if (delta.getText().isEmpty() && delta.getChancesCount() == 0) {
            return List.of();
        }
        note(choice, delta.getText());
        return List.of(
                event(text(choice, delta.getText(), List.of(delta), true).put("stop", false)));
    }

    private void note(int choice, String text) {
        if (text.indexOf('\n') >= 0) {
            lines.set(choice);
        }
    }

    private static ObjectNode text(
            int choice, String text, List<Delta> deltas, boolean withTokens) {
        ObjectNode json = Json.object().put("index", choice).put("content", text);
        ArrayNode tokens = json.putArray("tokens");
        if (withTokens) {
            deltas.forEach(delta -> delta.getTokensList().forEach(tokens::add));
        }
        List<TokenChances> chances =
                deltas.stream().flatMap(delta -> delta.getChancesList().stream()).toList();
        if (!chances.isEmpty()) {
            json.set("completion_probabilities", Logprobs.tokens(chances, true));
        }
        return json;
    }

    @Override
    public List<HttpData> ended(int choice, Finished finished) {
        return List.of(event(end(choice, text(choice, "", List.of(), true), finished)));
    }

    @Override
    public List<HttpData> closing(Finished total) {
        return List.of();
    }

    @Override
    public HttpData broken(Problem problem) {
        return event(OpenAiErrors.json(problem));
    }

    @Override
    public HttpData whole(List<Choice> choices, Finished total) {
        ArrayNode all = Json.array();
        for (int i = 0; i < choices.size(); i++) {
            Choice choice = choices.get(i);
            String text = choice.text();
            note(i, text);
            all.add(end(i, text(i, text, choice.deltas(), tokens), choice.finished()));
        }
        return HttpData.wrap(Json.bytes(several ? all : all.get(0)));
    }

    @Override
    public HttpResponse refused(Problem problem) {
        return OpenAiErrors.response(problem);
    }

    private ObjectNode end(int choice, ObjectNode json, Finished finished) {
        boolean limit = finished.getReason() == FinishReason.FINISH_REASON_LENGTH;
        String word = finished.getStop();
        json.put("stop", true);
        json.put("model", model);
        json.put("tokens_predicted", finished.getCompletionTokens());
        json.put("tokens_evaluated", finished.getPromptTokens());
        json.put("tokens_cached", finished.getReusedTokens());
        json.put("truncated", false);
        json.put("stop_type", limit ? "limit" : word.isEmpty() ? "eos" : "word");
        json.put("stopping_word", word);
        json.put("has_new_line", lines.get(choice));
        json.set("timings", Timings.of(finished));
        GenerateRequest generated = asked.generate(choice);
        json.put("prompt", generated.getPrompt());
        json.set("generation_settings", settings(generated));
        if (wanted.isEmpty()) {
            return json;
        }
        ObjectNode some = Json.object();
        for (String path : wanted) {
            JsonNode part = json.at("/" + path);
            if (!part.isMissingNode()) {
                some.set(path, part);
            }
        }
        return some;
    }

    private static ObjectNode settings(GenerateRequest asked) {
        SamplingMessage sampling = asked.getSampling();
        ObjectNode json = Json.object();
        json.put("n_predict", asked.getMaxTokens() == 0 ? -1 : asked.getMaxTokens());
        json.put("seed", sampling.getSeed());
        json.put("temperature", sampling.getTemperature());
        json.put("top_k", sampling.getTopK());
        json.put("top_p", sampling.getTopP());
        json.put("min_p", sampling.getMinP());
        json.put("typical_p", sampling.getTypicalP());
        json.put("repeat_penalty", sampling.getRepetitionPenalty());
        json.put("repeat_last_n", sampling.getPenaltyWindow());
        json.put("presence_penalty", sampling.getPresencePenalty());
        json.put("frequency_penalty", sampling.getFrequencyPenalty());
        ExtendedSamplingMessage extended = sampling.getExtended();
        json.put("top_n_sigma", extended.getTopNSigma());
        json.put("dry_multiplier", extended.getDryMultiplier());
        json.put("xtc_probability", extended.getXtcProbability());
        json.put("dynatemp_range", extended.getDynatempRange());
        json.put("grammar", sampling.getGrammar());
        asked.getStopList().forEach(json.putArray("stop")::add);
        return json;
    }

    private static HttpData event(ObjectNode json) {
        return HttpData.ofUtf8("data: " + Json.written(json) + "\n\n");
    }
}
