package coop.sahkar.coordinator.gateway.anthropic;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import coop.sahkar.coordinator.gateway.completion.ApiFormat;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.http.AnthropicErrors;
import coop.sahkar.coordinator.gateway.http.ServerSentEvents;
import coop.sahkar.coordinator.gateway.request.ReasoningCipher;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.OutputParser;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.Started;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/**
 * Writes a completion in the format of Anthropic's Messages API: one choice, streamed as named
 * server-sent events.
 */
final class AnthropicFormat implements ApiFormat {
    private final String idSuffix;
    private final AnthropicBlocks blocks;
    private final @Nullable CallRules rules;
    private @Nullable OutputParser parser;
    private @Nullable Started started;
    private String model;
    private boolean startSent;

    /**
     * Creates the format of one response.
     *
     * @param idSuffix the random part of ids
     * @param model the id of the requested model
     * @param rules how to recognize tool calls; null if there are no tools
     * @param includeThinking whether to include reasoning; clients expect none unless they ask for
     *     it
     * @param cipher hides the reasoning; null to show it
     */
    AnthropicFormat(
            String idSuffix,
            String model,
            @Nullable CallRules rules,
            boolean includeThinking,
            @Nullable ReasoningCipher cipher) {
        this.idSuffix = idSuffix;
        this.model = model;
        this.rules = rules;
        this.blocks = new AnthropicBlocks(idSuffix, includeThinking, cipher);
    }

    @Override
    public Optional<String> responseId() {
        return Optional.of("msg_" + idSuffix);
    }

    @Override
    public void onStarted(Started start) {
        started = start;
        model = start.getModelId();
        parser = parser == null ? OutputParser.of(start, rules) : parser;
    }

    @Override
    public MediaType streamContentType() {
        return MediaType.EVENT_STREAM;
    }

    /** Anthropic clients know the ping event and skip comments. */
    @Override
    public HttpData ping(String reason) {
        HttpData ping = ServerSentEvents.namedEvent("ping", "{\"type\": \"ping\"}");
        return HttpData.ofUtf8(ApiFormat.comment(reason) + ping.toStringUtf8());
    }

    /** Sends {@code message_start} once the prompt length is known. */
    @Override
    public List<HttpData> startEvents(int choice) {
        Started start = started;
        if (startSent || start == null) {
            return List.of();
        }
        startSent = true;
        ObjectNode message = message();
        message.set("usage", usage(Finished.getDefaultInstance(), start.getPromptTokens()));
        ObjectNode event = Json.object().put("type", "message_start");
        return List.of(event(event.set("message", message)));
    }

    @Override
    public List<HttpData> deltaEvents(int choice, Delta delta) {
        List<HttpData> events = new ArrayList<>(startEvents(choice));
        blocks.append(OutputParser.parseOrText(parser, delta.getText()))
                .forEach(event -> events.add(event(event)));
        return events;
    }

    @Override
    public List<HttpData> finishEvents(int choice, Finished finished) {
        List<HttpData> events = new ArrayList<>(startEvents(choice));
        end().forEach(event -> events.add(event(event)));
        ObjectNode last = Json.object().put("type", "message_delta");
        last.set("delta", end(Json.object(), finished));
        last.set("usage", usage(finished, finished.getPromptTokens()));
        events.add(event(last));
        events.add(event(Json.object().put("type", "message_stop")));
        return events;
    }

    private List<ObjectNode> end() {
        List<ObjectNode> events = new ArrayList<>();
        if (parser != null) {
            events.addAll(blocks.append(parser.end()));
        }
        events.addAll(blocks.end());
        return events;
    }

    @Override
    public List<HttpData> endEvents(Finished total) {
        return List.of();
    }

    @Override
    public HttpData errorEvent(Problem problem) {
        return event(AnthropicErrors.json(problem));
    }

    @Override
    public HttpData responseBody(List<Choice> choices, Finished total) {
        blocks.append(OutputParser.parseOrText(parser, choices.getFirst().text()));
        end();
        ObjectNode message = end(message(), total);
        message.set("content", blocks.content());
        message.set("usage", usage(total, total.getPromptTokens()));
        return HttpData.wrap(Json.bytes(message));
    }

    @Override
    public HttpResponse errorResponse(Problem problem) {
        return AnthropicErrors.response(problem);
    }

    private ObjectNode message() {
        ObjectNode message = Json.object();
        message.put("id", "msg_" + idSuffix);
        message.put("type", "message");
        message.put("role", "assistant");
        message.put("model", model);
        message.putArray("content");
        message.putNull("stop_reason");
        message.putNull("stop_sequence");
        return message;
    }

    private ObjectNode end(ObjectNode message, Finished finished) {
        String stop = finished.getStop();
        String reason = stop.isEmpty() ? "end_turn" : "stop_sequence";
        if (blocks.hasToolCall()) {
            reason = "tool_use";
        }
        if (finished.getReason() == FinishReason.FINISH_REASON_LENGTH) {
            reason = "max_tokens";
        }
        message.put("stop_reason", reason);
        message.put("stop_sequence", stop.isEmpty() ? null : stop);
        return message;
    }

    /** Reports cached prompt tokens separately, as cache reads. */
    private static ObjectNode usage(Finished finished, int promptTokens) {
        ObjectNode usage =
                Json.object()
                        .put("input_tokens", promptTokens - finished.getReusedTokens())
                        .put("cache_creation_input_tokens", 0)
                        .put("cache_read_input_tokens", finished.getReusedTokens())
                        .put("output_tokens", finished.getCompletionTokens());
        if (finished.hasReasoningTokens()) {
            usage.putObject("output_tokens_details")
                    .put("thinking_tokens", finished.getReasoningTokens());
        }
        return usage;
    }

    private static HttpData event(ObjectNode event) {
        String type = event.get("type").stringValue();
        return ServerSentEvents.namedEvent(type, Json.write(event));
    }
}
