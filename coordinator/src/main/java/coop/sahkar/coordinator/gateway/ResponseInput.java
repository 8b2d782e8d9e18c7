package coop.sahkar.coordinator.gateway;

import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Writes the {@code input} of a request to {@code /v1/responses} anew as messages of a chat. Calls
 * that follow each other, or what the assistant said, are one message there. A conversation may
 * have begun at another service, with tools that this one lacks: what was called and what came of
 * it is told like any function; what that service alone did and knows is left out.
 */
final class ResponseInput {
    private static final String CALL = "_call";
    private static final String FUNCTION_CALL = "function" + CALL;

    private final ArrayNode said;
    private final ResponseTools tools;
    private final HistoryRepairs repairs = new HistoryRepairs();
    private final ChatReader reader = new ChatReader(repairs);

    /**
     * @param said what was said before; what is read is added
     * @param tools what the caller calls the functions
     */
    ResponseInput(ArrayNode said, ResponseTools tools) {
        this.said = said;
        this.tools = tools;
    }

    /**
     * Reads the field.
     *
     * @return whether some of it was repaired or dropped
     * @throws InvalidRequestException for the first fault in the latest turn
     */
    boolean read(@Nullable JsonNode input) {
        if (input == null || (input.isArray() && input.isEmpty())) {
            throw new InvalidRequestException(
                    "input", "input is missing; give a text or messages.");
        }
        if (input.isArray()) {
            repairs.forEach(input, "input", this::item);
        } else {
            said.addObject().put("role", "user").put("content", JsonFields.text(input, "input"));
        }
        return repairs.any();
    }

    private void item(JsonNode node, String at) {
        String type = node.path("type").asString("message");
        if (!(node instanceof ObjectNode item)) {
            unsupported(at);
        } else if (type.equals("message") && (item.has("role") || item.has("content"))) {
            String role = reader.role(item, at);
            String content = reader.content(item.get("content"), at + ".content", role);
            said.addObject().put("role", role).put("content", content);
        } else if (type.endsWith(CALL + "_output")) {
            answered(item, at);
        } else if (type.equals(FUNCTION_CALL) || (type.endsWith(CALL) && item.has("call_id"))) {
            called(item, type);
        } else if (type.endsWith(CALL) || type.startsWith("mcp_")) {
            repairs.repaired();
        } else if (!type.equals("reasoning")) { // what another answer thought is not said again
            unsupported(at);
        }
    }

    private void unsupported(String at) {
        repairs.refuseIfLatest(
                at, "must be a message, a call, its output or reasoning; nothing else is read.");
    }

    private void called(ObjectNode item, String type) {
        boolean named = type.equals(FUNCTION_CALL) || item.has("name");
        String name = named ? tools.inChat(item) : type.substring(0, type.length() - CALL.length());
        ObjectNode call = Json.object().set("id", item.get("call_id"));
        call.putObject("function").put("name", name).set("arguments", arguments(item));
        JsonNode last = said.isEmpty() ? Json.object() : said.get(said.size() - 1);
        boolean goesOn = last.path("role").asString("").equals("assistant");
        ObjectNode message = goesOn ? (ObjectNode) last : said.addObject().put("role", "assistant");
        message.withArray("/tool_calls").add(call);
    }

    /** A function's are JSON already; other tools take a text, or an object of their own. */
    private static JsonNode arguments(ObjectNode item) {
        if (item.hasNonNull("arguments")) {
            return item.get("arguments");
        }
        ObjectNode written = Json.object();
        new JsonFields(item).copy(List.of("input", "action", "operation"), written);
        return written;
    }

    private void answered(ObjectNode item, String at) {
        JsonNode output = item.path("output");
        boolean json = output.isObject() && !output.has("type");
        said.addObject()
                .put("role", "tool")
                .put("content", json ? Json.written(output) : reader.content(output, at, "tool"))
                .set("tool_call_id", item.get("call_id"));
    }
}
