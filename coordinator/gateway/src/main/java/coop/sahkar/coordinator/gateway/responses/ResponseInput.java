package coop.sahkar.coordinator.gateway.responses;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.core.MessageContent;
import coop.sahkar.coordinator.gateway.request.ChatReader;
import coop.sahkar.coordinator.gateway.request.HistoryRepairs;
import coop.sahkar.coordinator.gateway.request.ReasoningCipher;
import coop.sahkar.coordinator.gateway.request.ReasoningFields;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Translates the {@code input} of a {@code /v1/responses} request into chat messages. Consecutive
 * tool calls, and the reasoning and assistant text before them, become one message.
 *
 * <p>A conversation may have started at another provider, with tools that this gateway lacks. Their
 * calls and results are kept as function calls; items internal to that provider are dropped.
 */
final class ResponseInput {
    static final String REASONING_FIELD = "reasoning_content";

    private static final String ASSISTANT = "assistant";
    private static final String CALL_SUFFIX = "_call";
    private static final String FUNCTION_CALL = "function" + CALL_SUFFIX;

    private final ArrayNode messages;
    private final ResponseTools tools;
    private final ReasoningCipher cipher;
    private final HistoryRepairs repairs = new HistoryRepairs();
    private final ChatReader reader = new ChatReader(repairs);

    /** Reasoning that belongs to the next assistant text or tool call. */
    private final List<String> pendingReasoning = new ArrayList<>();

    /**
     * Creates a translator.
     *
     * @param messages the earlier messages, to append to
     * @param tools maps the caller's tool names to the chat's
     */
    ResponseInput(ArrayNode messages, ResponseTools tools, ReasoningCipher cipher) {
        this.cipher = cipher;
        this.messages = messages;
        this.tools = tools;
    }

    /**
     * Reads the {@code input} field.
     *
     * @return whether anything was repaired or dropped
     * @throws InvalidRequestException for the first error in the latest turn
     */
    boolean read(@Nullable JsonNode input) {
        if (input == null || (input.isArray() && input.isEmpty())) {
            throw new InvalidRequestException(
                    "input", "input is missing; give a text or messages.");
        }
        if (input.isArray()) {
            repairs.forEach(input, "input", this::readItem);
            flushReasoning();
        } else {
            messages.addObject()
                    .put("role", "user")
                    .put("content", JsonFields.text(input, "input"));
        }
        return repairs.anyRepaired();
    }

    private void readItem(JsonNode node, String path) {
        String type = node.path("type").asString("message");
        if (!(node instanceof ObjectNode item)) {
            unsupported(path);
        } else if (type.equals("message") && (item.has("role") || item.has("content"))) {
            String role = reader.role(item, path);
            MessageContent content = reader.content(item.get("content"), path + ".content", role);
            ChatReader.copyOtherFields(item, addMessage(role).set("content", content.toJson()));
        } else if (type.endsWith(CALL_SUFFIX + "_output")) {
            addToolResult(item, path);
        } else if (type.equals(FUNCTION_CALL)
                || (type.endsWith(CALL_SUFFIX) && item.has("call_id"))) {
            addToolCall(item, type);
        } else if (type.endsWith(CALL_SUFFIX) || type.startsWith("mcp_")) {
            repairs.markRepaired();
        } else if (type.equals("reasoning")) {
            readReasoning(item);
        } else {
            unsupported(path);
        }
    }

    /** Clients send back the text, its encrypted form or a summary. */
    private void readReasoning(ObjectNode item) {
        String encrypted = item.path("encrypted_content").asString("");
        String text = ReasoningFields.text(item.path("content"));
        if (text.isEmpty()) {
            text = cipher.decrypt(encrypted);
        }
        if (text.isEmpty()) {
            text = ReasoningFields.text(item.path("summary"));
        }
        if (!text.isEmpty()) {
            pendingReasoning.add(text);
        } else if (!encrypted.isEmpty()) {
            repairs.markRepaired();
        }
    }

    private ObjectNode addMessage(String role) {
        if (!role.equals(ASSISTANT)) {
            flushReasoning();
        }
        return takeReasoning(messages.addObject().put("role", role));
    }

    /** A response that reached its token limit may consist of reasoning alone. */
    private void flushReasoning() {
        if (!pendingReasoning.isEmpty()) {
            addMessage(ASSISTANT);
        }
    }

    private ObjectNode takeReasoning(ObjectNode message) {
        if (!pendingReasoning.isEmpty()) {
            message.put(REASONING_FIELD, String.join("\n\n", pendingReasoning));
            pendingReasoning.clear();
        }
        return message;
    }

    private void unsupported(String path) {
        repairs.refuseIfLatest(
                path,
                "must be a message, a tool call, a tool output or reasoning; other items are not supported.");
    }

    private void addToolCall(ObjectNode item, String type) {
        boolean hasName = type.equals(FUNCTION_CALL) || item.has("name");
        String name =
                hasName
                        ? tools.chatName(item)
                        : type.substring(0, type.length() - CALL_SUFFIX.length());
        ObjectNode call = Json.object().set("id", item.get("call_id"));
        call.putObject("function").put("name", name).set("arguments", arguments(item));
        JsonNode last = messages.isEmpty() ? Json.object() : messages.get(messages.size() - 1);
        boolean appendToLast =
                last.path("role").asString("").equals(ASSISTANT)
                        && (pendingReasoning.isEmpty() || !last.has(REASONING_FIELD));
        ObjectNode message =
                appendToLast ? takeReasoning((ObjectNode) last) : addMessage(ASSISTANT);
        message.withArray("/tool_calls", JsonNode.OverwriteMode.ALL, true).add(call);
    }

    /** Function arguments are JSON already; other tools take a string or their own object. */
    private static JsonNode arguments(ObjectNode item) {
        if (item.hasNonNull("arguments")) {
            return item.get("arguments");
        }
        ObjectNode arguments = Json.object();
        new JsonFields(item).copy(List.of("input", "action", "operation"), arguments);
        return arguments;
    }

    private void addToolResult(ObjectNode item, String path) {
        JsonNode output = item.path("output");
        boolean isJson = output.isObject() && !output.has("type");
        addMessage("tool")
                .set(
                        "content",
                        isJson
                                ? Json.stringNode(Json.write(output))
                                : reader.content(output, path, "tool").toJson())
                .set("tool_call_id", item.get("call_id"));
    }
}
