package coop.sahkar.coordinator.gateway.anthropic;

import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.request.ChatReader;
import coop.sahkar.coordinator.gateway.request.HistoryRepairs;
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
    /**
     * Claude Code sends its version in a text with this prefix. It varies and is useless to the
     * model.
     */
    private static final String BILLING_PREFIX = "x-anthropic-billing-header:";

    private static final String NOT_TEXT =
            "must be text, tool_use or tool_result; the models here accept only text.";

    private final ArrayNode chat;
    private final HistoryRepairs repairs;
    private final ChatReader reader;

    /**
     * Creates a translator.
     *
     * @param chat the message array to append to
     */
    AnthropicInput(ArrayNode chat, HistoryRepairs repairs) {
        this.chat = chat;
        this.repairs = repairs;
        this.reader = new ChatReader(repairs);
    }

    /** Reads the {@code system} field. Call before {@link #readMessages}. */
    void readSystem(@Nullable JsonNode system) {
        if (system == null) {
            return;
        }
        List<String> texts = new ArrayList<>();
        if (system.isArray()) {
            for (int i = 0; i < system.size(); i++) {
                addText(blockText(system.get(i), "system[" + i + "]", true), texts);
            }
        } else {
            addText(JsonFields.text(system, "system"), texts);
        }
        flush("system", texts);
    }

    void readMessages(@Nullable JsonNode messages) {
        repairs.forEach(ChatReader.requireMessages(messages), "messages", this::readMessage);
    }

    private void readMessage(JsonNode message, String path) {
        if (!message.isObject()) {
            repairs.refuseIfLatest(path, "must be an object with role and content.");
            return;
        }
        String role = reader.role(message, path);
        JsonNode content = message.get("content");
        if (content == null || !content.isArray() || content.isEmpty()) {
            chat.addObject()
                    .put("role", role)
                    .put("content", reader.content(content, path + ".content", role));
        } else if (role.equals("assistant")) {
            readAssistantBlocks(content, path);
        } else {
            readBlocks(role, content, path);
        }
    }

    private void readAssistantBlocks(JsonNode content, String path) {
        List<String> texts = new ArrayList<>();
        ArrayNode calls = Json.array();
        StringBuilder reasoning = new StringBuilder();
        for (int i = 0; i < content.size(); i++) {
            JsonNode block = content.get(i);
            String blockPath = path + ".content[" + i + "]";
            switch (type(block)) {
                case "tool_use" -> calls.add(toToolCall(block));
                case "thinking" -> reasoning.append(block.path("thinking").asString(""));
                case "redacted_thinking" -> {}
                case "mid_conv_system" -> readSystemBlock(block, blockPath);
                case "text", "document", "search_result", "compaction", "" ->
                        addText(blockText(block, blockPath, false), texts);
                default ->
                        repairs.markRepaired(); // for example, results of Anthropic's server tools
            }
        }
        chat.addObject()
                .put("role", "assistant")
                .put("content", String.join("\n", texts))
                .put("reasoning_content", reasoning.toString())
                .set("tool_calls", calls);
    }

    /** Agents put a tool's images and documents beside its result, so those are not refused. */
    private void readBlocks(String role, JsonNode content, String path) {
        boolean fromUser =
                role.equals("user")
                        && content.valueStream().noneMatch(b -> type(b).equals("tool_result"));
        int sizeBefore = chat.size();
        List<String> texts = new ArrayList<>();
        for (int i = 0; i < content.size(); i++) {
            JsonNode block = content.get(i);
            String blockPath = path + ".content[" + i + "]";
            switch (type(block)) {
                case "tool_result" -> {
                    flush(role, texts);
                    chat.addObject()
                            .put("role", "tool")
                            .put("tool_call_id", block.path("tool_use_id").asString(""))
                            .put("content", contentText(block.path("content"), blockPath, false));
                }
                case "mid_conv_system" -> readSystemBlock(block, blockPath);
                default -> addText(blockText(block, blockPath, fromUser), texts);
            }
        }
        if (texts.isEmpty() && chat.size() == sizeBefore) {
            texts.add("");
        }
        flush(role, texts);
    }

    private void readSystemBlock(JsonNode block, String path) {
        List<String> texts = new ArrayList<>();
        addText(
                contentText(block.path(block.has("content") ? "content" : "text"), path, false),
                texts);
        flush("system", texts);
    }

    private static ObjectNode toToolCall(JsonNode block) {
        ObjectNode call = Json.object().set("id", block.get("id"));
        call.putObject("function")
                .set("name", block.get("name"))
                .set("arguments", block.get("input"));
        return call;
    }

    /** The text of the string or the blocks in a block's {@code content}. */
    private String contentText(JsonNode content, String path, boolean strict) {
        if (!content.isArray()) {
            return content.isObject() ? Json.write(content) : content.asString("");
        }
        List<String> texts = new ArrayList<>();
        for (int i = 0; i < content.size(); i++) {
            addText(blockText(content.get(i), path + ".content[" + i + "]", strict), texts);
        }
        return String.join("\n", texts);
    }

    /**
     * Returns the text of a block, or a placeholder.
     *
     * @param strict whether a non-text block in the latest turn is an error
     */
    private String blockText(JsonNode block, String path, boolean strict) {
        JsonNode source = block.path("source");
        String kind = type(block).equals("document") ? "document:" + type(source) : type(block);
        return switch (kind) {
            case "text" -> contentText(block.path("text"), path, strict);
            case "search_result", "compaction" -> contentText(block.path("content"), path, strict);
            case "document:text" -> source.path("data").asString("");
            case "document:content" -> contentText(source.path("content"), path, strict);
            case "tool_reference" -> block.path("tool_name").asString("");
            default -> {
                if (strict) {
                    repairs.refuseIfLatest(path + ".type", NOT_TEXT);
                }
                repairs.markRepaired();
                yield block.isString() ? block.stringValue() : ChatReader.NON_TEXT_PLACEHOLDER;
            }
        };
    }

    private static String type(JsonNode block) {
        return block.path("type").asString("");
    }

    private static void addText(String text, List<String> texts) {
        if (!text.isEmpty() && !text.startsWith(BILLING_PREFIX)) {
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
