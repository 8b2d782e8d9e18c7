package coop.sahkar.coordinator.gateway;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Translates the messages of a {@code /v1/messages} request into those of an OpenAI chat. Tool
 * results and {@code mid_conv_system} blocks become messages of their own.
 */
final class AnthropicInput {
    /** Claude Code names its version so, each time otherwise; the model has nothing of it. */
    private static final String BILLING = "x-anthropic-billing-header:";

    private static final String NOT_TEXT =
            "must be text, tool_use or tool_result; the models here read nothing else.";

    private final ArrayNode chat;
    private final HistoryRepairs repairs;
    private final ChatReader reader;

    /**
     * @param chat messages; what is read is added
     */
    AnthropicInput(ArrayNode chat, HistoryRepairs repairs) {
        this.chat = chat;
        this.repairs = repairs;
        this.reader = new ChatReader(repairs);
    }

    /** Reads the field {@code system}, before the messages. */
    void system(@Nullable JsonNode system) {
        if (system == null) {
            return;
        }
        List<String> texts = new ArrayList<>();
        if (system.isArray()) {
            for (int i = 0; i < system.size(); i++) {
                add(text(system.get(i), "system[" + i + "]", true), texts);
            }
        } else {
            add(JsonFields.text(system, "system"), texts);
        }
        flush("system", texts);
    }

    /** Reads the field {@code messages}. */
    void messages(@Nullable JsonNode messages) {
        repairs.forEach(ChatReader.required(messages), "messages", this::message);
    }

    private void message(JsonNode message, String at) {
        if (!message.isObject()) {
            repairs.refuseIfLatest(at, "must be an object with role and content.");
            return;
        }
        String role = reader.role(message, at);
        JsonNode content = message.get("content");
        if (content == null || !content.isArray() || content.isEmpty()) {
            chat.addObject()
                    .put("role", role)
                    .put("content", reader.content(content, at + ".content", role));
        } else if (role.equals("assistant")) {
            assistant(content, at);
        } else {
            blocks(role, content, at);
        }
    }

    private void assistant(JsonNode content, String at) {
        List<String> texts = new ArrayList<>();
        ArrayNode calls = Json.array();
        StringBuilder reasoning = new StringBuilder();
        for (int i = 0; i < content.size(); i++) {
            JsonNode block = content.get(i);
            String place = at + ".content[" + i + "]";
            switch (type(block)) {
                case "tool_use" -> calls.add(call(block));
                case "thinking" -> reasoning.append(block.path("thinking").asString(""));
                case "redacted_thinking" -> {}
                case "mid_conv_system" -> midConversationSystem(block, place);
                case "text", "document", "search_result", "compaction", "" ->
                        add(text(block, place, false), texts);
                default -> repairs.repaired(); // such as what Anthropic's server tools did
            }
        }
        chat.addObject()
                .put("role", "assistant")
                .put("content", String.join("\n", texts))
                .put("reasoning_content", reasoning.toString())
                .set("tool_calls", calls);
    }

    /** Agents put a tool's images and documents beside its result, so those are not refused. */
    private void blocks(String role, JsonNode content, String at) {
        boolean fromUser =
                role.equals("user")
                        && content.valueStream().noneMatch(b -> type(b).equals("tool_result"));
        int before = chat.size();
        List<String> texts = new ArrayList<>();
        for (int i = 0; i < content.size(); i++) {
            JsonNode block = content.get(i);
            String place = at + ".content[" + i + "]";
            switch (type(block)) {
                case "tool_result" -> {
                    flush(role, texts);
                    chat.addObject()
                            .put("role", "tool")
                            .put("tool_call_id", block.path("tool_use_id").asString(""))
                            .put("content", texts(block.path("content"), place, false));
                }
                case "mid_conv_system" -> midConversationSystem(block, place);
                default -> add(text(block, place, fromUser), texts);
            }
        }
        if (texts.isEmpty() && chat.size() == before) {
            texts.add("");
        }
        flush(role, texts);
    }

    private void midConversationSystem(JsonNode block, String at) {
        List<String> texts = new ArrayList<>();
        add(texts(block.path(block.has("content") ? "content" : "text"), at, false), texts);
        flush("system", texts);
    }

    private static ObjectNode call(JsonNode block) {
        ObjectNode call = Json.object().set("id", block.get("id"));
        call.putObject("function")
                .set("name", block.get("name"))
                .set("arguments", block.get("input"));
        return call;
    }

    /** The text of the string or the blocks in a block's {@code content}. */
    private String texts(JsonNode content, String at, boolean strict) {
        if (!content.isArray()) {
            return content.isObject() ? Json.written(content) : content.asString("");
        }
        List<String> texts = new ArrayList<>();
        for (int i = 0; i < content.size(); i++) {
            add(text(content.get(i), at + ".content[" + i + "]", strict), texts);
        }
        return String.join("\n", texts);
    }

    /**
     * The text of a block, or a placeholder.
     *
     * @param strict whether the latest turn is refused for a block that is not text
     */
    private String text(JsonNode block, String at, boolean strict) {
        JsonNode source = block.path("source");
        String kind = type(block).equals("document") ? "document:" + type(source) : type(block);
        return switch (kind) {
            case "text" -> texts(block.path("text"), at, strict);
            case "search_result", "compaction" -> texts(block.path("content"), at, strict);
            case "document:text" -> source.path("data").asString("");
            case "document:content" -> texts(source.path("content"), at, strict);
            case "tool_reference" -> block.path("tool_name").asString("");
            default -> {
                if (strict) {
                    repairs.refuseIfLatest(at + ".type", NOT_TEXT);
                }
                repairs.repaired();
                yield block.isString() ? block.stringValue() : ChatReader.NO_TEXT;
            }
        };
    }

    private static String type(JsonNode block) {
        return block.path("type").asString("");
    }

    private static void add(String text, List<String> texts) {
        if (!text.isEmpty() && !text.startsWith(BILLING)) {
            texts.add(text);
        }
    }

    /** Adds a message with the texts, if there are any, and clears them. */
    private void flush(String role, List<String> texts) {
        if (!texts.isEmpty()) {
            chat.addObject().put("role", role).put("content", String.join("\n", texts));
            texts.clear();
        }
    }
}
