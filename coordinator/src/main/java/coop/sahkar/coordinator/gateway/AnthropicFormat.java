package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.Started;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/** Answers as Anthropic's Messages API writes them; streams are events with names. One choice. */
final class AnthropicFormat implements ApiFormat {
    private final String name;
    private final AnthropicBlocks blocks;
    private final @Nullable CallRules rules;
    private @Nullable OutputParser reader;
    private @Nullable Started started;
    private String model;
    private boolean told;

    /**
     * @param name what ids are made of
     * @param model id of the model that is asked
     * @param rules what is taken for a call of a tool; null if nothing is
     * @param thinking whether thoughts are told; who does not ask for them expects none
     */
    AnthropicFormat(String name, String model, @Nullable CallRules rules, boolean thinking) {
        this.name = name;
        this.model = model;
        this.rules = rules;
        this.blocks = new AnthropicBlocks(name, thinking);
    }

    @Override
    public void started(Started start) {
        started = start;
        model = start.getModelId();
        reader = reader == null ? OutputParser.of(start, rules) : reader;
    }

    @Override
    public MediaType streamType() {
        return MediaType.EVENT_STREAM;
    }

    /** Its clients know this event, and skip comments too. */
    @Override
    public HttpData ping(String why) {
        String comment = why.isEmpty() ? "" : ": " + why.replaceAll("\\s+", " ") + "\n";
        return HttpData.ofUtf8(comment + "event: ping\ndata: {\"type\": \"ping\"}\n\n");
    }

    /** The message begins when it is known how long the prompt is. */
    @Override
    public List<HttpData> opening(int choice) {
        Started start = started;
        if (told || start == null) {
            return List.of();
        }
        told = true;
        ObjectNode message = message();
        message.set("usage", usage(Finished.getDefaultInstance(), start.getPromptTokens()));
        ObjectNode event = Json.object().put("type", "message_start");
        return List.of(event(event.set("message", message)));
    }

    @Override
    public List<HttpData> piece(int choice, Delta delta) {
        List<HttpData> events = new ArrayList<>(opening(choice));
        blocks.take(OutputParser.more(reader, delta.getText()))
                .forEach(event -> events.add(event(event)));
        return events;
    }

    @Override
    public List<HttpData> ended(int choice, Finished finished) {
        List<HttpData> events = new ArrayList<>(opening(choice));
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
        if (reader != null) {
            events.addAll(blocks.take(reader.end()));
        }
        events.addAll(blocks.end());
        return events;
    }

    @Override
    public List<HttpData> closing(Finished total) {
        return List.of();
    }

    @Override
    public HttpData broken(Problem problem) {
        return event(AnthropicErrors.json(problem));
    }

    @Override
    public HttpData whole(List<Choice> choices, Finished total) {
        blocks.take(OutputParser.more(reader, choices.getFirst().text()));
        end();
        ObjectNode message = end(message(), total);
        message.set("content", blocks.content());
        message.set("usage", usage(total, total.getPromptTokens()));
        return HttpData.wrap(Json.bytes(message));
    }

    @Override
    public HttpResponse refused(Problem problem) {
        return AnthropicErrors.response(problem);
    }

    private ObjectNode message() {
        ObjectNode message = Json.object();
        message.put("id", "msg_" + name);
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
        if (blocks.called()) {
            reason = "tool_use";
        }
        if (finished.getReason() == FinishReason.FINISH_REASON_LENGTH) {
            reason = "max_tokens";
        }
        message.put("stop_reason", reason);
        message.put("stop_sequence", stop.isEmpty() ? null : stop);
        return message;
    }

    /** What was not computed anew counts apart, as read from a cache. */
    private static ObjectNode usage(Finished finished, int promptTokens) {
        return Json.object()
                .put("input_tokens", promptTokens - finished.getReusedTokens())
                .put("cache_creation_input_tokens", 0)
                .put("cache_read_input_tokens", finished.getReusedTokens())
                .put("output_tokens", finished.getCompletionTokens());
    }

    private static HttpData event(ObjectNode event) {
        String type = event.get("type").stringValue();
        return HttpData.ofUtf8("event: " + type + "\ndata: " + Json.written(event) + "\n\n");
    }
}
