package coop.sahkar.client.http;

import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceRequest.Input;
import coop.sahkar.client.ToolChoice;
import coop.sahkar.client.json.Json;
import coop.sahkar.client.provider.Call;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Encodes requests for Anthropic's Messages API.
 *
 * @param defaultMaxTokens the {@code max_tokens} to send if the caller sets none; this API requires
 *     the field
 */
record AnthropicDialect(String key, int defaultMaxTokens) implements Dialect {
    private static final String API_VERSION = "2023-06-01";

    @Override
    public String path(Call call) {
        return "messages";
    }

    @Override
    public SortedMap<String, String> headers() {
        SortedMap<String, String> headers = new TreeMap<>();
        headers.put("anthropic-version", API_VERSION);
        if (!key.isEmpty()) {
            headers.put("x-api-key", key);
        }
        return headers;
    }

    @Override
    public Reading newParser(String service) {
        return new AnthropicResponseParser(service);
    }

    @Override
    public String body(Call call) {
        GenerationOptions options = call.request().options();
        List<ChatMessage> messages =
                call.request().input() instanceof Input.Conversation conversation
                        ? conversation.messages()
                        : List.of(ChatMessage.user(((Input.Prompt) call.request().input()).text()));
        Map<String, @Nullable Object> body = new LinkedHashMap<>();
        body.put("model", call.model());
        body.put("max_tokens", call.maxTokens() > 0 ? call.maxTokens() : defaultMaxTokens);
        String system =
                messages.stream()
                        .filter(m -> m.role() == ChatMessage.Role.SYSTEM)
                        .map(ChatMessage::content)
                        .collect(Collectors.joining("\n\n"));
        if (!system.isEmpty()) {
            body.put("system", system);
        }
        body.put("messages", turns(messages, call.delivered()));
        body.put("stream", true);
        // Models accept at most one of temperature and top_p, from 0 to 1; the newest accept
        // neither.
        if (options.temperature() != 1) {
            body.put("temperature", Math.min(1, options.temperature()));
        } else if (options.topP() != 1) {
            body.put("top_p", options.topP());
        }
        if (options.topK() > 0) {
            body.put("top_k", options.topK());
        }
        if (!options.stop().isEmpty()) {
            body.put("stop_sequences", options.stop());
        }
        if (!call.request().tools().isEmpty()) {
            body.put("tools", call.request().tools().stream().map(AnthropicDialect::tool).toList());
            ToolChoice choice = options.toolChoice();
            if (!choice.name().isEmpty()) {
                body.put("tool_choice", Map.of("type", "tool", "name", choice.name()));
            } else if (!choice.equals(ToolChoice.AUTO)) {
                body.put(
                        "tool_choice",
                        Map.of("type", choice.equals(ToolChoice.NONE) ? "none" : "any"));
            }
        }
        return Json.write(body);
    }

    /**
     * Merges consecutive messages of the same role into one turn, so that the results of parallel
     * tool calls stay together. Omits empty messages, which this API rejects.
     */
    private static List<Object> turns(List<ChatMessage> messages, String delivered) {
        List<Object> turns = new ArrayList<>();
        List<Object> parts = new ArrayList<>();
        String currentRole = "user";
        for (ChatMessage message : messages) {
            if (message.role() == ChatMessage.Role.SYSTEM) {
                continue;
            }
            String role = message.role() == ChatMessage.Role.ASSISTANT ? "assistant" : "user";
            if (!role.equals(currentRole)) {
                addTurn(turns, currentRole, parts);
                parts = new ArrayList<>();
                currentRole = role;
            }
            parts.addAll(
                    message.role() == ChatMessage.Role.TOOL
                            ? List.of(toolResult(message))
                            : parts(message));
        }
        addTurn(turns, currentRole, parts);
        // This API rejects an assistant prefill that ends with whitespace.
        if (!delivered.isBlank()) {
            addTurn(turns, "assistant", List.of(text(delivered.stripTrailing())));
        }
        return turns;
    }

    private static void addTurn(List<Object> turns, String role, List<Object> parts) {
        if (!parts.isEmpty()) {
            Map<String, Object> turn = new LinkedHashMap<>();
            turn.put("role", role);
            turn.put("content", parts);
            turns.add(turn);
        }
    }

    /** Tool call ids from other providers may contain characters that this API rejects. */
    private static String sanitizeId(String id) {
        return id.replaceAll("[^A-Za-z0-9_-]", "_");
    }

    /**
     * This API requires tool arguments to be a JSON object; wraps anything else that a model
     * generated.
     */
    private static Object arguments(String argumentsJson) {
        return Json.parse(argumentsJson)
                .filter(Json::isObject)
                .<Object>map(json -> json)
                .orElseGet(() ->
                        argumentsJson.isBlank() ? Map.of() : Map.of("arguments", argumentsJson));
    }

    private static List<Object> parts(ChatMessage message) {
        List<Object> parts = new ArrayList<>();
        message.images().forEach(image -> parts.add(image(image)));
        if (!message.content().isBlank()) {
            parts.add(text(message.content()));
        }
        for (var call : message.toolCalls()) {
            Map<String, Object> toolUse = new LinkedHashMap<>();
            toolUse.put("type", "tool_use");
            toolUse.put("id", sanitizeId(call.id()));
            toolUse.put("name", call.name());
            toolUse.put("input", arguments(call.arguments()));
            parts.add(toolUse);
        }
        return parts;
    }

    private static Object text(String text) {
        return Map.of("type", "text", "text", text);
    }

    private static Object toolResult(ChatMessage message) {
        return Map.of(
                "type",
                "tool_result",
                "tool_use_id",
                sanitizeId(message.toolCallId()),
                "content",
                message.images().isEmpty() ? message.content() : parts(message));
    }

    private static Object image(String url) {
        int base64Index = url.indexOf(";base64,");
        Object source =
                url.startsWith("data:") && base64Index > 0
                        ? Map.of(
                                "type",
                                "base64",
                                "media_type",
                                url.substring("data:".length(), base64Index),
                                "data",
                                url.substring(base64Index + ";base64,".length()))
                        : Map.of("type", "url", "url", url);
        return Map.of("type", "image", "source", source);
    }

    private static Object tool(coop.sahkar.client.Tool tool) {
        return Map.of(
                "name",
                tool.name(),
                "description",
                tool.description(),
                "input_schema",
                OpenAiDialect.parseSchema(tool.parameters(), "parameters of " + tool.name()));
    }
}
