package coop.sahkar.client.http;

import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceRequest.Input;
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
 * Anthropic's Messages API.
 *
 * @param usualLength tokens asked for when the caller names no length, which this API demands
 */
record AnthropicDialect(String key, int usualLength) implements Dialect {
    private static final String VERSION = "2023-06-01";

    @Override
    public String path(Call call) {
        return "messages";
    }

    @Override
    public SortedMap<String, String> headers() {
        SortedMap<String, String> headers = new TreeMap<>();
        headers.put("anthropic-version", VERSION);
        if (!key.isEmpty()) {
            headers.put("x-api-key", key);
        }
        return headers;
    }

    @Override
    public ResponseParser reading(String service) {
        return new AnthropicResponseParser(service);
    }

    @Override
    public String body(Call call) {
        GenerationOptions options = call.request().options();
        List<ChatMessage> messages =
                call.request().input() instanceof Input.Conversation said
                        ? said.messages()
                        : List.of(ChatMessage.user(((Input.Prompt) call.request().input()).text()));
        Map<String, @Nullable Object> body = new LinkedHashMap<>();
        body.put("model", call.model());
        body.put("max_tokens", call.maxTokens() > 0 ? call.maxTokens() : usualLength);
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
        // Models take one of the two at most, 0 to 1, and the newest take none.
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
        }
        return Json.write(body);
    }

    /**
     * One turn for all that one side says in a row: the results of several calls belong together.
     * Messages without content are left out, which this API refuses.
     */
    private static List<Object> turns(List<ChatMessage> messages, String delivered) {
        List<Object> turns = new ArrayList<>();
        List<Object> parts = new ArrayList<>();
        String speaker = "user";
        for (ChatMessage message : messages) {
            if (message.role() == ChatMessage.Role.SYSTEM) {
                continue;
            }
            String role = message.role() == ChatMessage.Role.ASSISTANT ? "assistant" : "user";
            if (!role.equals(speaker)) {
                end(turns, speaker, parts);
                parts = new ArrayList<>();
                speaker = role;
            }
            parts.addAll(
                    message.role() == ChatMessage.Role.TOOL
                            ? List.of(result(message))
                            : parts(message));
        }
        end(turns, speaker, parts);
        // This API refuses a beginning that ends with blanks.
        if (!delivered.isBlank()) {
            end(turns, "assistant", List.of(text(delivered.stripTrailing())));
        }
        return turns;
    }

    private static void end(List<Object> turns, String role, List<Object> parts) {
        if (!parts.isEmpty()) {
            Map<String, Object> turn = new LinkedHashMap<>();
            turn.put("role", role);
            turn.put("content", parts);
            turns.add(turn);
        }
    }

    /** Ids that other services gave may have characters that this API refuses. */
    private static String id(String given) {
        return given.replaceAll("[^A-Za-z0-9_-]", "_");
    }

    /** This API takes no calls whose arguments are no object, as models write them now and then. */
    private static Object arguments(String written) {
        return Json.parse(written)
                .filter(Json::isObject)
                .<Object>map(json -> json)
                .orElseGet(() -> written.isBlank() ? Map.of() : Map.of("arguments", written));
    }

    private static List<Object> parts(ChatMessage message) {
        List<Object> parts = new ArrayList<>();
        message.images().forEach(image -> parts.add(image(image)));
        if (!message.content().isBlank()) {
            parts.add(text(message.content()));
        }
        for (var call : message.toolCalls()) {
            Map<String, Object> use = new LinkedHashMap<>();
            use.put("type", "tool_use");
            use.put("id", id(call.id()));
            use.put("name", call.name());
            use.put("input", arguments(call.arguments()));
            parts.add(use);
        }
        return parts;
    }

    private static Object text(String text) {
        return Map.of("type", "text", "text", text);
    }

    private static Object result(ChatMessage message) {
        return Map.of(
                "type",
                "tool_result",
                "tool_use_id",
                id(message.toolCallId()),
                "content",
                message.content());
    }

    private static Object image(String url) {
        int comma = url.indexOf(";base64,");
        Object source =
                url.startsWith("data:") && comma > 0
                        ? Map.of(
                                "type",
                                "base64",
                                "media_type",
                                url.substring("data:".length(), comma),
                                "data",
                                url.substring(comma + ";base64,".length()))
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
                OpenAiDialect.schema(tool.parameters(), "parameters of " + tool.name()));
    }
}
