package coop.sahkar.coordinator.gateway.responses;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import coop.sahkar.coordinator.gateway.completion.ApiFormat;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.http.ServerSentEvents;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.OutputParser;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.Started;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Writes a completion in the format of {@code /v1/responses}: one choice, streamed as named
 * server-sent events.
 */
final class ResponsesFormat implements ApiFormat {

    private final ObjectNode envelope;
    private final ResponseItems items;
    private final @Nullable CallRules rules;
    private final BiConsumer<ObjectNode, ObjectNode> onComplete;
    private @Nullable OutputParser parser;
    private int sequence;

    /**
     * Creates the format of one response.
     *
     * @param id the response id
     * @param request the request's fields
     * @param items the output, still empty
     * @param rules how to recognize tool calls; null if there are no tools
     * @param onComplete receives the finished response and its output as a chat message
     */
    ResponsesFormat(
            String id,
            long createdSeconds,
            JsonFields request,
            ResponseItems items,
            @Nullable CallRules rules,
            BiConsumer<ObjectNode, ObjectNode> onComplete) {
        this.items = items;
        this.rules = rules;
        this.envelope = envelope(id, createdSeconds, request);
        this.onComplete = onComplete;
    }

    private static ObjectNode envelope(String id, long createdSeconds, JsonFields request) {
        ObjectNode envelope = Json.object();
        envelope.put("id", id);
        envelope.put("object", "response");
        envelope.put("created_at", createdSeconds);
        envelope.put("status", "in_progress");
        envelope.put("background", false);
        envelope.putNull("error");
        envelope.putNull("incomplete_details");
        for (String copiedField :
                List.of("instructions", "max_output_tokens", "model", "previous_response_id")) {
            envelope.set(copiedField, request.get(copiedField));
        }
        envelope.putArray("output");
        envelope.put("parallel_tool_calls", request.flag("parallel_tool_calls", true));
        envelope.put("store", request.flag("store", true));
        envelope.put("temperature", request.number("temperature").orElse(1));
        JsonNode format = request.object().at("/text/format");
        if (format.isObject()) {
            envelope.putObject("text").set("format", format);
        } else {
            envelope.putObject("text").putObject("format").put("type", "text");
        }
        envelope.set(
                "tool_choice",
                Objects.requireNonNullElse(request.get("tool_choice"), Json.stringNode("auto")));
        JsonNode tools = request.get("tools");
        envelope.putArray("tools").addAll(tools instanceof ArrayNode array ? array : Json.array());
        envelope.put("top_p", request.number("top_p").orElse(1));
        envelope.put("truncation", request.text("truncation", "disabled"));
        envelope.putNull("usage");
        envelope.set(
                "metadata", Objects.requireNonNullElse(request.get("metadata"), Json.object()));
        return envelope;
    }

    @Override
    public Optional<String> responseId() {
        return Optional.of(envelope.path("id").asString());
    }

    @Override
    public void onStarted(Started started) {
        envelope.put("model", started.getModelId());
        parser = parser == null ? OutputParser.of(started, rules) : parser;
    }

    @Override
    public MediaType streamContentType() {
        return MediaType.EVENT_STREAM;
    }

    /** Codex treats comments as silence, so every ping is an event; the first opens the stream. */
    @Override
    public HttpData ping(String reason) {
        HttpData event = sequence == 0 ? created() : inProgress();
        return HttpData.ofUtf8(ApiFormat.comment(reason) + event.toStringUtf8());
    }

    private HttpData created() {
        return event("response.created", Json.object().set("response", envelope));
    }

    private HttpData inProgress() {
        return event("response.in_progress", Json.object().set("response", envelope));
    }

    @Override
    public List<HttpData> startEvents(int choice) {
        return sequence == 0 ? List.of(created(), inProgress()) : List.of(inProgress());
    }

    @Override
    public List<HttpData> deltaEvents(int choice, Delta delta) {
        return events(items.append(OutputParser.parseOrText(parser, delta.getText())));
    }

    @Override
    public List<HttpData> finishEvents(int choice, Finished finished) {
        List<HttpData> events = new ArrayList<>(events(end(finished)));
        ObjectNode response = completeResponse(finished);
        events.add(
                event(
                        "response." + response.get("status").stringValue(),
                        Json.object().set("response", response)));
        return events;
    }

    private List<ResponseItems.Event> end(Finished finished) {
        List<ResponseItems.Event> events = new ArrayList<>();
        if (parser != null) {
            events.addAll(items.append(parser.end()));
        }
        events.addAll(items.end(isTruncated(finished)));
        return events;
    }

    private static boolean isTruncated(Finished finished) {
        return finished.getReason() == FinishReason.FINISH_REASON_LENGTH;
    }

    @Override
    public List<HttpData> endEvents(Finished total) {
        return List.of();
    }

    /** Codex reads {@code response.failed}; OpenAI's SDKs throw only for an event with an error. */
    @Override
    public HttpData errorEvent(Problem problem) {
        ObjectNode failed = envelope.deepCopy();
        failed.put("status", "failed");
        ObjectNode error = failed.putObject("error");
        error.put("code", errorCode(problem.kind()));
        error.put("message", problem.message());
        ObjectNode fields = OpenAiErrors.json(problem).setAll(error).putNull("param");
        return ServerSentEvents.concat(
                event("response.failed", Json.object().set("response", failed)),
                event("error", fields));
    }

    /** Codex uses the code to decide whether to shorten its chat, wait, give up or retry. */
    private static String errorCode(Problem.Kind kind) {
        return switch (kind) {
            case CONTEXT_LENGTH_EXCEEDED -> "context_length_exceeded";
            case RATE_LIMITED, OVERLOADED -> "rate_limit_exceeded";
            case INVALID_REQUEST -> "invalid_prompt";
            default -> "server_error";
        };
    }

    @Override
    public HttpData responseBody(List<Choice> choices, Finished total) {
        items.append(OutputParser.parseOrText(parser, choices.getFirst().text()));
        end(total);
        return HttpData.wrap(Json.bytes(completeResponse(total)));
    }

    @Override
    public String historyField() {
        return "input";
    }

    @Override
    public HttpResponse errorResponse(Problem problem) {
        return OpenAiErrors.response(problem);
    }

    private ObjectNode completeResponse(Finished finished) {
        ObjectNode response = envelope.deepCopy();
        response.put("status", isTruncated(finished) ? "incomplete" : "completed");
        if (isTruncated(finished)) {
            response.putObject("incomplete_details").put("reason", "max_output_tokens");
        }
        response.set("output", items.output());
        ObjectNode usage = response.putObject("usage");
        usage.put("input_tokens", finished.getPromptTokens());
        usage.putObject("input_tokens_details").put("cached_tokens", finished.getReusedTokens());
        usage.put("output_tokens", finished.getCompletionTokens());
        usage.putObject("output_tokens_details")
                .put("reasoning_tokens", finished.getReasoningTokens());
        usage.put("total_tokens", finished.getPromptTokens() + finished.getCompletionTokens());
        onComplete.accept(response, items.toChatMessage());
        return response;
    }

    private List<HttpData> events(List<ResponseItems.Event> events) {
        return events.stream().map(event -> event(event.type(), event.fields())).toList();
    }

    private HttpData event(String type, JsonNode fields) {
        ObjectNode event = Json.object();
        event.put("type", type);
        event.put("sequence_number", sequence++);
        fields.properties().forEach(field -> event.set(field.getKey(), field.getValue()));
        return ServerSentEvents.namedEvent(type, Json.write(event));
    }
}
