package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.Problem;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Reads requests to {@code /v1/messages} by writing them anew as chats. Tools that only Anthropic
 * has are left out; what clients send unasked and changes nothing here is taken.
 */
final class AnthropicRequests {
    private static final List<String> SAME = List.of("model", "stream", "metadata");

    /** What is taken and has no effect. */
    private static final List<String> HINTS =
            List.of("context_management", "service_tier", "speed", "inference_geo");

    private AnthropicRequests() {}

    /**
     * Reads a request.
     *
     * @throws InvalidRequestException for the first fault found
     */
    static OpenAiRequest read(JsonFields asked, String requestId, long drawnSeed) {
        for (String name : List.of("mcp_servers", "container")) {
            JsonNode value = asked.get(name);
            if (value != null && !(value.isArray() && value.isEmpty())) {
                throw new InvalidRequestException(name, name + " is not supported; leave it out.");
            }
        }
        List<String> hints = new ArrayList<>(HINTS.stream().filter(asked::has).toList());
        ObjectNode chat = Json.object();
        asked.copy(SAME, chat);
        asked.copy(SamplingReader.NAMES, chat);
        asked.whole("max_tokens", 1, Integer.MAX_VALUE)
                .ifPresent(most -> chat.put("max_tokens", most));
        writeStops(asked.get("stop_sequences"), chat);
        hints.addAll(asked.repaired());
        HistoryRepairs repairs = new HistoryRepairs();
        AnthropicInput input = new AnthropicInput(chat.putArray("messages"), repairs);
        input.system(asked.get("system"));
        input.messages(asked.get("messages"));
        if (repairs.any()) {
            hints.add("messages");
        }
        if (writeTools(asked.get("tools"), chat)) {
            hints.add("tools");
        }
        writeChoice(asked.inner("tool_choice"), chat);
        writeForm(asked, chat);
        AssistantPrefill.expect(chat);
        if (thinks(asked)) {
            hints.add("thinking");
        }
        chat.put("enable_thinking", thinks(asked));
        JsonFields config = asked.inner("output_config");
        if (config != null && config.has("effort")) {
            chat.set("reasoning_effort", config.get("effort"));
            hints.add("output_config");
        }
        try {
            OpenAiRequest request =
                    OpenAiRequest.checked(new JsonFields(chat), true, requestId, drawnSeed);
            if (request.adjusted().contains(ResponseFormat.FIELD)) {
                hints.addAll(List.of("output_config", "output_format"));
            }
            return request.adjusting(hints).tellingOf(asked::has);
        } catch (InvalidRequestException refused) {
            throw renamed(refused.problem());
        }
    }

    /** Whether thoughts are asked for. */
    static boolean thinks(JsonFields asked) {
        JsonFields thinking = asked.inner("thinking");
        return thinking != null && !"disabled".equals(thinking.text("type"));
    }

    /** Faults are named as the caller's fields are. */
    private static InvalidRequestException renamed(Problem problem) {
        String field = problem.field();
        String name =
                field.replaceFirst("^response_format\\.json_schema", "output_config.format")
                        .replaceFirst("^response_format", "output_config.format")
                        .replaceFirst("^messages.*", "messages")
                        .replaceFirst("^(tools\\[\\d+])\\.function\\.parameters", "$1.input_schema")
                        .replaceFirst("^(tools\\[\\d+])\\.function", "$1")
                        .replaceFirst("^stop$", "stop_sequences");
        return field.isEmpty()
                ? new InvalidRequestException(problem)
                : new InvalidRequestException(name, problem.message().replace(field, name));
    }

    private static void writeStops(@Nullable JsonNode stops, ObjectNode chat) {
        if (stops == null) {
            return;
        }
        if (!stops.isArray()) {
            throw new InvalidRequestException(
                    "stop_sequences", "stop_sequences must be an array of texts.");
        }
        chat.set("stop", stops);
    }

    /** Whether some were left out. */
    private static boolean writeTools(@Nullable JsonNode tools, ObjectNode chat) {
        if (tools == null) {
            return false;
        }
        if (!tools.isArray()) {
            throw new InvalidRequestException("tools", "tools must be an array.");
        }
        Predicate<JsonNode> ours =
                tool -> tool.isObject() && tool.path("type").asString("custom").equals("custom");
        ArrayNode written = chat.putArray("tools");
        int left = 0;
        for (JsonNode tool : tools) {
            if (!tool.isObject()) {
                throw new InvalidRequestException("tools", "tools must hold objects with a name.");
            }
            if (ours.test(tool)) {
                ObjectNode function =
                        written.addObject().put("type", "function").putObject("function");
                function.set("name", tool.get("name"));
                function.set("description", tool.get("description"));
                function.set("parameters", tool.get("input_schema"));
                function.set("strict", tool.get("strict"));
            } else {
                left++;
            }
        }
        return left > 0;
    }

    private static void writeChoice(@Nullable JsonFields choice, ObjectNode chat) {
        if (choice == null) {
            return;
        }
        if (choice.flag("disable_parallel_tool_use")) {
            chat.put("parallel_tool_calls", false);
        }
        String type = choice.text("type");
        switch (type == null ? "" : type) {
            case "auto", "none" -> chat.put("tool_choice", type);
            case "any" -> chat.put("tool_choice", "required");
            case "tool" ->
                    chat.putObject("tool_choice")
                            .put("type", "function")
                            .putObject("function")
                            .set("name", choice.get("name"));
            default ->
                    throw new InvalidRequestException(
                            "tool_choice.type",
                            "tool_choice.type must be auto, any, tool or none.");
        }
    }

    /** The form of the answer, where it was at first and where it is now. */
    private static void writeForm(JsonFields asked, ObjectNode chat) {
        JsonFields config = asked.inner("output_config");
        JsonFields format = config == null ? null : config.inner("format");
        if (format == null) {
            format = asked.inner("output_format");
        }
        if (format != null) {
            ObjectNode written = chat.putObject("response_format");
            written.set("type", format.get("type"));
            written.set("json_schema", format.object());
        }
    }
}
