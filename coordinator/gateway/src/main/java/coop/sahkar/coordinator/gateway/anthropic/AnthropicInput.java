package coop.sahkar.coordinator.gateway.anthropic;

import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.core.MessageContent;
import coop.sahkar.coordinator.gateway.request.ChatReader;
import coop.sahkar.coordinator.gateway.request.HistoryRepairs;
import coop.sahkar.coordinator.gateway.request.ReasoningCipher;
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
    private static final String UNSUPPORTED_BLOCK =
            "must be text, image, tool_use or tool_result; other blocks are not supported.";

    private static final String FAILED_CALL = "[The call failed.]";

    /** The text fields that describe a document or a search result. */
    private static final List<String> DESCRIPTIONS = List.of("title", "source", "context");

    private final ArrayNode chat;
    private final HistoryRepairs repairs;
    private final ChatReader reader;
    private final ReasoningCipher cipher;

    /**
     * Creates a translator.
     *
     * @param chat the message array to append to
     */
    AnthropicInput(ArrayNode chat, HistoryRepairs repairs, ReasoningCipher cipher) {
        this.cipher = cipher;
        this.chat = chat;
        this.repairs = repairs;
        this.reader = new ChatReader(repairs);
    }

    /** Reads the {@code system} field. Call before {@link #readMessages}. */
    void readSystem(@Nullable JsonNode system) {
        if (system == null) {
            return;
        }
        MessageContent parts = new MessageContent();
        if (system.isArray()) {
            for (int i = 0; i < system.size(); i++) {
                addBlock(system.get(i), "system[" + i + "]", "system", true, parts);
            }
        } else {
            addText(JsonFields.text(system, "system"), parts);
        }
        flush("system", parts);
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
                    .set("content", reader.content(content, path + ".content", role).toJson());
        } else if (role.equals("assistant")) {
            readAssistantBlocks(content, path);
        } else {
            readBlocks(role, content, path);
        }
        ChatReader.copyOtherFields(message, (ObjectNode) chat.get(chat.size() - 1));
    }

    private void readAssistantBlocks(JsonNode content, String path) {
        MessageContent parts = new MessageContent();
        ArrayNode calls = Json.array();
        StringBuilder reasoning = new StringBuilder();
        for (int i = 0; i < content.size(); i++) {
            JsonNode block = content.get(i);
            String blockPath = path + ".content[" + i + "]";
            switch (type(block)) {
                case "tool_use" -> calls.add(toToolCall(block));
                case "thinking" -> reasoning.append(thinking(block));
                case "redacted_thinking" -> {}
                case "mid_conv_system" -> readSystemBlock(block, blockPath);
                case "text", "document", "search_result", "compaction", "" ->
                        addBlock(block, blockPath, "assistant", false, parts);
                default ->
                        repairs.markRepaired(); // for example, results of Anthropic's server tools
            }
        }
        chat.addObject()
                .put("role", "assistant")
                .put("content", parts.text())
                .put("reasoning_content", reasoning.toString())
                .set("tool_calls", calls);
    }

    /** An omitted block has its text in the signature. */
    private String thinking(JsonNode block) {
        String text = block.path("thinking").asString("");
        return text.isEmpty() ? cipher.decrypt(block.path("signature").asString("")) : text;
    }

    /** Agents put a tool's images and documents beside its result, so those are not refused. */
    private void readBlocks(String role, JsonNode content, String path) {
        boolean fromUser =
                role.equals("user")
                        && content.valueStream().noneMatch(b -> type(b).equals("tool_result"));
        int sizeBefore = chat.size();
        MessageContent parts = new MessageContent();
        for (int i = 0; i < content.size(); i++) {
            JsonNode block = content.get(i);
            String blockPath = path + ".content[" + i + "]";
            switch (type(block)) {
                case "tool_result" -> {
                    flush(role, parts);
                    MessageContent result = new MessageContent();
                    if (block.path("is_error").asBoolean(false)) {
                        result.add(FAILED_CALL);
                    }
                    addContent(block.path("content"), blockPath, "tool", false, result);
                    chat.addObject()
                            .put("role", "tool")
                            .put("tool_call_id", block.path("tool_use_id").asString(""))
                            .set("content", result.toJson());
                }
                case "mid_conv_system" -> readSystemBlock(block, blockPath);
                default -> addBlock(block, blockPath, role, fromUser, parts);
            }
        }
        if (parts.isEmpty() && chat.size() == sizeBefore) {
            parts.add("");
        }
        flush(role, parts);
    }

    private void readSystemBlock(JsonNode block, String path) {
        MessageContent parts = new MessageContent();
        addContent(
                block.path(block.has("content") ? "content" : "text"),
                path,
                "system",
                false,
                parts);
        flush("system", parts);
    }

    private static ObjectNode toToolCall(JsonNode block) {
        ObjectNode call = Json.object().set("id", block.get("id"));
        call.putObject("function")
                .set("name", block.get("name"))
                .set("arguments", block.get("input"));
        return call;
    }

    /** Adds the string or the blocks in a block's {@code content}. */
    private void addContent(
            JsonNode content, String path, String role, boolean strict, MessageContent message) {
        if (!content.isArray()) {
            String text = content.isObject() ? Json.write(content) : content.asString("");
            addText(text, message);
            return;
        }
        for (int i = 0; i < content.size(); i++) {
            addBlock(content.get(i), path + ".content[" + i + "]", role, strict, message);
        }
    }

    /**
     * Adds a block's text or image, or a placeholder.
     *
     * @param strict whether an unsupported block in the latest turn is an error
     */
    private void addBlock(
            JsonNode block, String path, String role, boolean strict, MessageContent message) {
        JsonNode source = block.path("source");
        String kind = type(block).equals("document") ? "document:" + type(source) : type(block);
        if (kind.startsWith("document:") || kind.equals("search_result")) {
            DESCRIPTIONS.forEach(field -> addText(block.path(field).stringValue(""), message));
        }
        switch (kind) {
            case "text" -> addContent(block.path("text"), path, role, strict, message);
            case "search_result", "compaction" ->
                    addContent(block.path("content"), path, role, strict, message);
            case "document:text" -> addText(source.path("data").asString(""), message);
            case "document:content" ->
                    addContent(source.path("content"), path, role, strict, message);
            case "tool_reference" -> addText(block.path("tool_name").asString(""), message);
            case "image" -> reader.addImage(message, block, path, strict ? role : lenient(role));
            default -> {
                if (strict) {
                    repairs.refuseIfLatest(path + ".type", UNSUPPORTED_BLOCK);
                }
                repairs.markRepaired();
                addText(
                        block.isString() ? block.stringValue() : MessageContent.PLACEHOLDER,
                        message);
            }
        }
    }

    /** Returns a role that allows the same parts, and whose faults are always repaired. */
    private static String lenient(String role) {
        return MessageContent.allowsImages(role) ? "tool" : "assistant";
    }

    private static String type(JsonNode block) {
        return block.path("type").asString("");
    }

    private static void addText(String text, MessageContent parts) {
        if (!text.isEmpty()) {
            parts.add(text);
        }
    }

    /** Adds a message with the parts, if there are any, and clears them. */
    private void flush(String role, MessageContent parts) {
        if (!parts.isEmpty()) {
            chat.addObject().put("role", role).set("content", parts.toJson());
            parts.clear();
        }
    }
}
