package coop.sahkar.coordinator.gateway.responses;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.core.MessageContent;
import coop.sahkar.coordinator.gateway.request.ChatReader;
import coop.sahkar.coordinator.gateway.request.HistoryRepairs;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Translates the {@code input} of a {@code /v1/responses} request into chat messages. Consecutive
 * tool calls, and the assistant text before them, become one message.
 *
 * <p>A conversation may have started at another provider, with tools that this gateway lacks. Their
 * calls and results are kept as function calls; items internal to that provider are dropped.
 */
final class ResponseInput {
    private static final String CALL_SUFFIX = "_call";
    private static final String FUNCTION_CALL = "function" + CALL_SUFFIX;

    private final ArrayNode messages;
    private final ResponseTools tools;
    private final HistoryRepairs repairs = new HistoryRepairs();
    private final ChatReader reader = new ChatReader(repairs);

    /**
     * Creates a translator.
     *
     * @param messages the earlier messages, to append to
     * @param tools maps the caller's tool names to the chat's
     */
    ResponseInput(ArrayNode messages, ResponseTools tools) {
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
            messages.addObject().put("role", role).set("content", content.toJson());
        } else if (type.endsWith(CALL_SUFFIX + "_output")) {
            addToolResult(item, path);
        } else if (type.equals(FUNCTION_CALL)
                || (type.endsWith(CALL_SUFFIX) && item.has("call_id"))) {
            addToolCall(item, type);
        } else if (type.endsWith(CALL_SUFFIX) || type.startsWith("mcp_")) {
            repairs.markRepaired();
        } else if (!type.equals("reasoning")) { // reasoning from earlier responses is dropped
            unsupported(path);
        }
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
        boolean appendToLast = last.path("role").asString("").equals("assistant");
        ObjectNode message =
                appendToLast ? (ObjectNode) last : messages.addObject().put("role", "assistant");
        message.withArray("/tool_calls").add(call);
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
        messages.addObject()
                .put("role", "tool")
                .set(
                        "content",
                        isJson
                                ? Json.stringNode(Json.write(output))
                                : reader.content(output, path, "tool").toJson())
                .set("tool_call_id", item.get("call_id"));
    }
}
