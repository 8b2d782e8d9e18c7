package coop.sahkar.coordinator.gateway.responses;

import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.request.ReasoningCipher;
import coop.sahkar.proto.CallReader;
import coop.sahkar.proto.OutputParser;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Builds the output items of a {@code /v1/responses} response (reasoning, messages and function
 * calls) as the generation proceeds. Confined to the writer of the response.
 */
final class ResponseItems {
    /**
     * A stream event about an item.
     *
     * @param type the event's name
     */
    record Event(String type, ObjectNode fields) {}

    private static final String REASONING = "reasoning";

    private final String idBase;
    private final ResponseTools tools;
    private final boolean hidesReasoning;
    private final @Nullable ReasoningCipher cipher;
    private final ArrayNode output = Json.array();
    private final StringBuilder fullReasoning = new StringBuilder();
    private final StringBuilder fullText = new StringBuilder();
    private final ArrayNode toolCalls = Json.array();
    private final StringBuilder itemText = new StringBuilder();

    /** The last output item, while it is still in progress. */
    private @Nullable ObjectNode openItem;

    /**
     * Creates an empty output.
     *
     * @param idBase the random part of item ids
     * @param tools maps the chat's tool names back to the caller's
     * @param cipher produces {@code encrypted_content}; null for none
     */
    ResponseItems(
            String idBase,
            ResponseTools tools,
            boolean hidesReasoning,
            @Nullable ReasoningCipher cipher) {
        this.hidesReasoning = hidesReasoning;
        this.cipher = cipher;
        this.idBase = idBase;
        this.tools = tools;
    }

    /** Appends parsed output and returns its stream events. */
    List<Event> append(OutputParser.Chunk chunk) {
        List<Event> events = new ArrayList<>();
        if (!chunk.reasoning().isEmpty()) {
            appendReasoning(chunk.reasoning(), events);
        }
        for (CallReader.Part part : chunk.parts()) {
            switch (part) {
                case CallReader.Part.Text(String text) -> appendText(text, events);
                case CallReader.Part.Begun(_, String toolName) -> beginToolCall(toolName, events);
                case CallReader.Part.Arguments(_, String fragment) ->
                        appendArguments(fragment, events);
                case CallReader.Part.Ended _ -> closeItem(false, events);
            }
        }
        return events;
    }

    /**
     * Ends the output, which always has at least one item, and returns the final events.
     *
     * @param truncated whether generation stopped at the token limit
     */
    List<Event> end(boolean truncated) {
        List<Event> events = new ArrayList<>();
        if (output.isEmpty() || (!truncated && openItem != null && isReasoning(openItem))) {
            closeItem(truncated, events);
            beginMessage(events);
        }
        closeItem(truncated, events);
        return events;
    }

    /** Returns all items. Call {@link #end} first. */
    ArrayNode output() {
        return output.deepCopy();
    }

    ObjectNode toChatMessage() {
        ObjectNode message = Json.object().put("role", "assistant");
        if (toolCalls.isEmpty() || !fullText.isEmpty()) {
            message.put("content", fullText.toString());
        }
        if (!fullReasoning.isEmpty()) {
            message.put(ResponseInput.REASONING_FIELD, fullReasoning.toString());
        }
        if (!toolCalls.isEmpty()) {
            message.set("tool_calls", toolCalls);
        }
        return message;
    }

    private void appendReasoning(String fragment, List<Event> events) {
        if (openItem == null) {
            ObjectNode item = Json.object().put("id", "rs_" + idSuffix());
            item.put("type", REASONING);
            item.put("status", "in_progress");
            item.putArray("summary");
            item.putArray("content");
            addItem(item, events);
        }
        itemText.append(fragment);
        fullReasoning.append(fragment);
        if (!hidesReasoning) {
            events.add(
                    new Event(
                            "response.reasoning_text.delta",
                            contentFields().put("delta", fragment)));
        }
    }

    private void closeReasoning(ObjectNode item, String text, List<Event> events) {
        if (cipher != null) {
            item.put("encrypted_content", cipher.encrypt(text));
        }
        if (!hidesReasoning) {
            item.withArray("/content").addObject().put("type", "reasoning_text").put("text", text);
            events.add(
                    new Event("response.reasoning_text.done", contentFields().put("text", text)));
        }
    }

    private void appendText(String fragment, List<Event> events) {
        if (openItem != null && isReasoning(openItem)) {
            closeItem(false, events);
        }
        if (openItem == null && !output.isEmpty() && fragment.isBlank()) {
            return; // whitespace after a tool call
        }
        if (openItem == null) {
            beginMessage(events);
        }
        fullText.append(fragment);
        itemText.append(fragment);
        ObjectNode delta = contentFields().put("delta", fragment);
        delta.putArray("logprobs");
        events.add(new Event("response.output_text.delta", delta));
    }

    private void beginMessage(List<Event> events) {
        ObjectNode item = Json.object();
        item.put("id", "msg_" + idSuffix());
        item.put("type", "message");
        item.put("status", "in_progress");
        item.put("role", "assistant");
        item.putArray("content");
        addItem(item, events);
        events.add(
                new Event(
                        "response.content_part.added", contentFields().set("part", textPart(""))));
    }

    private void beginToolCall(String toolName, List<Event> events) {
        closeItem(false, events);
        ObjectNode item = Json.object();
        item.put("id", "fc_" + idSuffix());
        item.put("type", "function_call");
        item.put("status", "in_progress");
        item.put("call_id", "call_" + idSuffix());
        tools.putName(toolName, item);
        item.put("arguments", "");
        addItem(item, events);
    }

    private String idSuffix() {
        return output.isEmpty() ? idBase : idBase + "_" + output.size();
    }

    private void appendArguments(String fragment, List<Event> events) {
        itemText.append(fragment);
        events.add(
                new Event(
                        "response.function_call_arguments.delta",
                        itemFields().put("delta", fragment)));
    }

    private void addItem(ObjectNode item, List<Event> events) {
        output.add(item);
        openItem = item;
        itemText.setLength(0);
        events.add(
                new Event(
                        "response.output_item.added", outputFields().set("item", item.deepCopy())));
    }

    private void closeItem(boolean truncated, List<Event> events) {
        ObjectNode item = openItem;
        if (item == null) {
            return;
        }
        String content = itemText.toString();
        if (item.has("call_id")) {
            item.put("arguments", content);
            toolCalls.add(toChatToolCall(item));
            ObjectNode done = itemFields().put("name", item.get("name").stringValue());
            events.add(
                    new Event(
                            "response.function_call_arguments.done",
                            done.put("arguments", content)));
        } else if (isReasoning(item)) {
            closeReasoning(item, content, events);
        } else {
            item.withArray("/content").add(textPart(content));
            ObjectNode done = contentFields().put("text", content);
            done.putArray("logprobs");
            events.add(new Event("response.output_text.done", done));
            events.add(
                    new Event(
                            "response.content_part.done",
                            contentFields().set("part", textPart(content))));
        }
        item.put("status", truncated ? "incomplete" : "completed");
        events.add(
                new Event(
                        "response.output_item.done", outputFields().set("item", item.deepCopy())));
        openItem = null;
    }

    private static boolean isReasoning(JsonNode item) {
        return item.path("type").asString("").equals(REASONING);
    }

    private ObjectNode toChatToolCall(ObjectNode item) {
        ObjectNode call = Json.object();
        call.set("id", item.get("call_id"));
        call.put("type", "function");
        ObjectNode functionJson = call.putObject("function");
        functionJson.put("name", tools.chatName(item));
        String arguments = item.get("arguments").stringValue();
        functionJson.put("arguments", arguments.isEmpty() ? "{}" : arguments);
        return call;
    }

    private static ObjectNode textPart(String text) {
        ObjectNode part = Json.object();
        part.put("type", "output_text");
        part.put("text", text);
        part.putArray("annotations");
        part.putArray("logprobs");
        return part;
    }

    private ObjectNode contentFields() {
        return itemFields().put("content_index", 0);
    }

    private ObjectNode itemFields() {
        ObjectNode fields = outputFields();
        ObjectNode item = openItem;
        return item == null ? fields : fields.set("item_id", item.get("id"));
    }

    private ObjectNode outputFields() {
        return Json.object().put("output_index", output.size() - 1);
    }
}
