package coop.sahkar.worker.head;

import coop.sahkar.proto.Limits;
import coop.sahkar.worker.chattemplate.Template;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import tools.jackson.core.JacksonException;
import tools.jackson.core.StreamReadConstraints;
import tools.jackson.core.json.JsonFactory;
import tools.jackson.databind.json.JsonMapper;

/** Conversations and functions as the values that chat templates expect. */
final class TemplateValues {
    /** Levels of arrays and objects in a schema or in arguments; as deep as templates print. */
    private static final int MAX_DEPTH = 30;

    private static final JsonMapper JSON =
            JsonMapper.builder(
                            JsonFactory.builder()
                                    .streamReadConstraints(
                                            StreamReadConstraints.builder()
                                                    .maxNestingDepth(MAX_DEPTH)
                                                    .build())
                                    .build())
                    .build();

    private TemplateValues() {}

    /** How a template wants calls of functions to be given. */
    enum CallStyle {
        /** Arguments as maps, ids with nine characters: some templates take no others. */
        PARSED,
        /** Arguments as text. */
        WRITTEN,
        /** Ids that say the function's name, from which the model learns what it calls. */
        NAMED
    }

    /**
     * The messages. Ids of calls are numbered anew.
     *
     * @param inParts whether what they say is a list, of one text
     */
    static List<Map<String, Object>> messages(
            List<ChatTurn> turns, CallStyle how, boolean inParts) {
        Map<String, String> ids = new HashMap<>();
        Map<String, String> names = new HashMap<>();
        List<Map<String, Object>> messages = new ArrayList<>(turns.size());
        int callCount = 0;
        for (ChatTurn turn : turns) {
            Map<String, Object> message = new LinkedHashMap<>();
            message.put("role", turn.role());
            message.put(
                    "content",
                    inParts
                            ? List.of(Map.of("type", "text", "text", turn.content()))
                            : turn.content());
            if (!turn.thought().isEmpty()) {
                message.put("reasoning_content", turn.thought());
                if (turn.content().isBlank()) { // gpt-oss' template refuses to take both
                    message.put("thinking", turn.thought());
                }
            }
            if (!turn.calls().isEmpty()) {
                List<Map<String, Object>> calls = new ArrayList<>();
                for (ChatTurn.Call call : turn.calls()) {
                    ids.put(
                            call.id(),
                            how == CallStyle.NAMED
                                    ? "functions.%s:%d".formatted(call.name(), callCount)
                                    : "call%05d".formatted(callCount));
                    callCount++;
                    names.put(call.id(), call.name());
                    calls.add(call(call, ids.get(call.id()), how));
                }
                message.put("tool_calls", calls);
            }
            if (turn.role().equals("tool")) {
                message.put("tool_call_id", ids.getOrDefault(turn.callId(), "call99999"));
                message.put("name", names.getOrDefault(turn.callId(), ""));
            }
            messages.add(message);
        }
        return messages;
    }

    private static Map<String, Object> call(ChatTurn.Call call, String id, CallStyle how) {
        Map<String, Object> function = new LinkedHashMap<>();
        function.put("name", call.name());
        Map<?, ?> arguments = arguments(call.arguments());
        function.put("arguments", how == CallStyle.WRITTEN ? json(arguments) : arguments);
        Map<String, Object> whole = new LinkedHashMap<>();
        whole.put("id", id);
        whole.put("type", "function");
        whole.put("function", function);
        return whole;
    }

    /** Many templates take nothing but an object, which a call that was cut off has not. */
    private static Map<?, ?> arguments(String written) {
        return parsed(written) instanceof Map<?, ?> all
                ? all
                : written.isBlank() ? Map.of() : Map.of("arguments", written);
    }

    /** The functions. */
    static List<Map<String, Object>> tools(List<Tool> tools) {
        List<Map<String, Object>> values = new ArrayList<>();
        for (Tool tool : tools) {
            Map<String, Object> whole = new LinkedHashMap<>();
            whole.put("type", "function");
            whole.put("function", function(tool));
            values.add(whole);
        }
        return values;
    }

    /** A function's name, description and parameters. */
    static Map<String, Object> function(Tool tool) {
        Map<String, Object> function = new LinkedHashMap<>();
        function.put("name", tool.name());
        function.put("description", tool.description());
        function.put(
                "parameters",
                tool.parameters().isEmpty() ? Map.of("type", "object") : parsed(tool.parameters()));
        return function;
    }

    /** A value in JSON, as templates write it. */
    static String json(Object value) {
        return Template.json(value, Limits.MAX_PROMPT_BYTES);
    }

    /** Writes a value from {@link #parsed} as JSON again, without the templates' size limit. */
    static String reserialized(Object value) {
        return JSON.writeValueAsString(value);
    }

    /** A piece of a text as it stands between the quotation marks of JSON. */
    static String escaped(String text) {
        String quoted = json(text);
        return quoted.substring(1, quoted.length() - 1);
    }

    /** JSON as maps, lists and so on; what is no JSON stays text, as the model wrote it. */
    static Object parsed(String json) {
        try {
            Object value = JSON.readValue(json, Object.class);
            return value == null ? json : value;
        } catch (JacksonException malformed) {
            return json;
        }
    }
}
