package coop.sahkar.coordinator.gateway.anthropic;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.request.AssistantPrefill;
import coop.sahkar.coordinator.gateway.request.HistoryRepairs;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.coordinator.gateway.request.ReasoningCipher;
import coop.sahkar.coordinator.gateway.request.ResponseFormat;
import coop.sahkar.coordinator.gateway.request.SharedParameters;
import coop.sahkar.coordinator.gateway.request.TemplateKwargs;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ReasoningSwitch;
import coop.sahkar.proto.v1.Chat;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Parses {@code /v1/messages} requests by translating them into OpenAI chat requests. Anthropic's
 * server tools are dropped, and fields that have no effect here are accepted.
 */
final class AnthropicRequests {
    private static final List<String> COPIED_FIELDS = List.of("model", "stream", "metadata");

    /** In Anthropic's API, a model reasons only on request. */
    static final ModelDefaults DEFAULTS = ModelDefaults.parse("enable_thinking=false");

    private AnthropicRequests() {}

    /**
     * Parses a request.
     *
     * @throws InvalidRequestException for the first error found
     */
    static OpenAiRequest read(
            JsonFields fields, ReasoningCipher cipher, String requestId, long randomSeed) {
        SharedParameters.mergeExtraParams(fields);
        List<String> adjusted = UnsupportedParameters.check(fields, Endpoint.MESSAGES);
        ObjectNode chat = Json.object();
        fields.copy(COPIED_FIELDS, chat);
        SharedParameters.copy(fields, chat);
        writeStops(fields.get("stop_sequences"), chat);
        adjusted.addAll(fields.repaired());
        HistoryRepairs repairs = new HistoryRepairs();
        AnthropicInput input = new AnthropicInput(chat.putArray("messages"), repairs, cipher);
        input.readSystem(fields.get("system"));
        input.readMessages(fields.get("messages"));
        if (repairs.anyRepaired()) {
            adjusted.add("messages");
        }
        if (writeTools(fields.get("tools"), chat)) {
            adjusted.add("tools");
        }
        writeToolChoice(fields.nested("tool_choice"), chat);
        writeResponseFormat(fields, chat);
        AssistantPrefill.enableIfPresent(chat);
        JsonFields thinking = fields.nested("thinking");
        if (thinking != null) {
            boolean enabled = !"disabled".equals(thinking.text("type"));
            // The response's start shows whether a budget applies.
            if (enabled && !chat.has("thinking")) {
                adjusted.add("thinking");
            }
            chat.put(ReasoningSwitch.ENABLE_THINKING, enabled);
        }
        JsonFields config = fields.nested("output_config");
        if (config != null && config.has("effort")) {
            chat.set("reasoning_effort", config.get("effort"));
            adjusted.add("output_config");
        }
        try {
            OpenAiRequest request =
                    OpenAiRequest.validated(new JsonFields(chat), true, requestId, randomSeed);
            if (request.adjusted().contains(ResponseFormat.FIELD)) {
                adjusted.addAll(List.of("output_config", "output_format"));
            }
            return request.withAdjusted(adjusted).filterAdjusted(fields::has);
        } catch (InvalidRequestException invalid) {
            throw withAnthropicFieldNames(invalid.problem());
        }
    }

    /** Whether the response may have thinking blocks, which clients expect only if they ask. */
    static boolean wantsThinking(JsonFields fields) {
        JsonFields thinking = fields.nested("thinking");
        if (thinking != null) {
            return !"disabled".equals(thinking.text("type"));
        }
        Chat.Builder chat = Chat.newBuilder();
        TemplateKwargs.apply(fields, chat);
        return ReasoningSwitch.requested(chat).orElse(false);
    }

    /** Rewrites an error to use the field names of Anthropic's API. */
    private static InvalidRequestException withAnthropicFieldNames(Problem problem) {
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
                    "stop_sequences", "stop_sequences must be an array of strings.");
        }
        chat.set("stop", stops);
    }

    /** Translates the tools; returns true if any were dropped. */
    private static boolean writeTools(@Nullable JsonNode tools, ObjectNode chat) {
        if (tools == null) {
            return false;
        }
        if (!tools.isArray()) {
            throw new InvalidRequestException("tools", "tools must be an array.");
        }
        Predicate<JsonNode> isCustomTool =
                tool -> tool.isObject() && tool.path("type").asString("custom").equals("custom");
        ArrayNode translated = chat.putArray("tools");
        int dropped = 0;
        for (JsonNode tool : tools) {
            if (!tool.isObject()) {
                throw new InvalidRequestException("tools", "tools must hold objects with a name.");
            }
            if (isCustomTool.test(tool)) {
                ObjectNode function =
                        translated.addObject().put("type", "function").putObject("function");
                function.set("name", tool.get("name"));
                function.set("description", tool.get("description"));
                function.set("parameters", tool.get("input_schema"));
                function.set("strict", tool.get("strict"));
            } else {
                dropped++;
            }
        }
        return dropped > 0;
    }

    private static void writeToolChoice(@Nullable JsonFields choice, ObjectNode chat) {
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

    /** Translates {@code output_config.format}, or the older {@code output_format}. */
    private static void writeResponseFormat(JsonFields fields, ObjectNode chat) {
        JsonFields config = fields.nested("output_config");
        JsonFields format = config == null ? null : config.nested("format");
        if (format == null) {
            format = fields.nested("output_format");
        }
        if (format != null) {
            ObjectNode translated = chat.putObject("response_format");
            translated.set("type", format.get("type"));
            translated.set("json_schema", format.object());
        }
    }
}
