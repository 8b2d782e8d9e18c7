package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatCall;
import coop.sahkar.proto.v1.ChatMessage;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Reads the messages of an OpenAI chat. Faults in the latest turn are refused by their path, such
 * as {@code messages[2].role}; earlier ones are repaired (see {@link HistoryRepairs}).
 */
final class ChatReader {
    /** Replaces an image, audio or any other part that is not text. */
    static final String NO_TEXT = "[Something that is no text. You can read text only.]";

    private static final String ASSISTANT = "assistant";
    private static final String TOOL = "tool";

    /** What other APIs and services call a part that is text. */
    private static final Set<String> TEXTS = Set.of("text", "input_text", "output_text");

    /** What a model thought is not said again. */
    private static final Set<String> THOUGHTS =
            Set.of("thinking", "redacted_thinking", "reasoning");

    private final HistoryRepairs repairs;

    ChatReader(HistoryRepairs repairs) {
        this.repairs = repairs;
    }

    /** Reads the field {@code messages}. {@link RequestRules} checks the size. */
    Chat read(@Nullable JsonNode messages) {
        List<ToolCallHistory.Entry> entries = new ArrayList<>();
        repairs.forEach(
                required(messages),
                "messages",
                (node, at) -> {
                    if (node instanceof ObjectNode message) {
                        String toolName =
                                message.path("tool_name")
                                        .asString(message.path("name").asString(""));
                        entries.add(new ToolCallHistory.Entry(message(message, at), toolName));
                    } else {
                        repairs.refuseIfLatest(at, "must be an object with role and content.");
                    }
                });
        return Chat.newBuilder().addAllMessages(ToolCallHistory.paired(entries, repairs)).build();
    }

    /** The field {@code messages} of any API; refused unless it is an array with a message. */
    static JsonNode required(@Nullable JsonNode messages) {
        if (messages == null || !messages.isArray() || messages.isEmpty()) {
            throw new InvalidRequestException("messages", "messages must be an array of messages.");
        }
        return messages;
    }

    private ChatMessage message(ObjectNode object, String at) {
        JsonFields fields = new JsonFields(object);
        String role = role(object, at);
        ChatMessage.Builder message = ChatMessage.newBuilder().setRole(role);
        if (fields.has("audio")) {
            repairs.refuseIfLatest(at + ".audio", "is not supported; leave it out.");
        }
        List<ChatCall> calls = calls(fields, at);
        if (role.equals(ASSISTANT)) {
            message.addAllCalls(calls).setThought(reasoning(fields, at));
        } else if (!object.path("tool_calls").isEmpty() || fields.has("function_call")) {
            repairs.refuseIfLatest(at + ".tool_calls", "is for the assistant's messages.");
        }
        if (role.equals(TOOL)) {
            message.setCallId(object.path("tool_call_id").asString(""));
        }
        // Typed clients leave out the empty content of a tool or of the assistant.
        if (fields.has("content") || !(role.equals(TOOL) || role.equals(ASSISTANT))) {
            message.setContent(content(fields.get("content"), at + ".content", role));
        }
        return message.build();
    }

    /** The role of a message in any API. A role that no API has becomes the nearest known one. */
    String role(JsonNode message, String at) {
        String given = message.path("role").asString("");
        String role =
                switch (given.toLowerCase(Locale.ROOT)) {
                    case "system", "developer" -> "system";
                    case ASSISTANT, "model", "ai", "bot" -> ASSISTANT;
                    case TOOL, "function", "ipython" -> TOOL;
                    default -> "user";
                };
        if (!given.equals(role) && !given.equals("developer") && !given.equals("function")) {
            repairs.refuseIfLatest(at + ".role", "must be system, user, assistant or tool.");
        }
        return role;
    }

    /** Services call it by one of two names; some put more than text into the second. */
    private String reasoning(JsonFields fields, String at) {
        JsonNode content = fields.get("reasoning_content");
        if (content != null && !content.isString()) {
            repairs.refuseIfLatest(at + ".reasoning_content", "must be a string.");
        }
        JsonNode reasoning = content != null ? content : fields.get("reasoning");
        return reasoning != null && reasoning.isString() ? reasoning.stringValue() : "";
    }

    private List<ChatCall> calls(JsonFields message, String at) {
        List<ChatCall> calls = new ArrayList<>();
        if (message.get("function_call") instanceof ObjectNode legacy) {
            calls.add(call("", legacy, arguments(legacy.path("arguments"))));
        }
        JsonNode given = message.object().path("tool_calls");
        if (!given.isArray() && !given.isEmpty()) {
            repairs.refuseIfLatest(at + ".tool_calls", "must be an array of calls.");
        }
        for (int i = 0; given.isArray() && i < given.size(); i++) {
            String id = given.get(i).path("id").asString("");
            if (given.get(i).get("custom") instanceof ObjectNode custom) {
                calls.add(
                        call(
                                id,
                                custom,
                                Json.written(Json.object().set("input", custom.get("input")))));
            } else if (given.get(i).get("function") instanceof ObjectNode function) {
                calls.add(call(id, function, arguments(function.path("arguments"))));
            } else if (message.object().path("role").asString("").equals(ASSISTANT)) {
                repairs.refuseIfLatest(
                        at + ".tool_calls[" + i + "]",
                        "must be a call of a function, with id and type.");
            }
        }
        return calls;
    }

    private static ChatCall call(String id, ObjectNode function, String arguments) {
        return ChatCall.newBuilder()
                .setId(id.isBlank() ? "" : id)
                .setName(function.path("name").asString(""))
                .setArguments(arguments)
                .build();
    }

    /** Accepts JSON text or a JSON value. The head wraps anything but an object in one. */
    private String arguments(JsonNode given) {
        String text = given.isContainer() ? Json.written(given) : given.asString("");
        if (text.isBlank()) {
            return "{}";
        }
        if (!given.isObject() && !Json.isObject(text)) {
            repairs.repaired();
        }
        return text;
    }

    /** A text, or parts that are text; anything else is refused. */
    static String content(@Nullable JsonNode node, String at) {
        return new ChatReader(new HistoryRepairs()).content(node, at, "user");
    }

    /**
     * The text of a message's content in any API. Refuses only the latest user or system message.
     */
    String content(@Nullable JsonNode node, String at, String role) {
        if (node == null || node.isNull() || node.isMissingNode()) {
            fault(role, at, "is missing; give the message's text.");
            return "";
        }
        if (node.isString()) {
            return node.stringValue();
        }
        if (!node.isArray()) {
            fault(role, at, "must be a string or an array of text parts.");
        }
        List<String> texts = new ArrayList<>();
        JsonNode parts = node.isArray() ? node : Json.array().add(node);
        for (int i = 0; i < parts.size(); i++) {
            String text = part(parts.get(i), at + "[" + i + "]", role);
            if (text != null) {
                texts.add(text);
            }
        }
        return String.join("\n", texts);
    }

    private @Nullable String part(JsonNode node, String at, String role) {
        if (!(node instanceof ObjectNode object) || !object.has("type")) {
            fault(
                    role,
                    node.isObject() ? at + ".type" : at,
                    "must be a part such as {\"type\":\"text\"}.");
            JsonNode text = node.has("text") ? node.get("text") : node;
            return text.isContainer() ? Json.written(text) : text.asString("");
        }
        String type = object.path("type").asString("");
        boolean assistant = role.equals(ASSISTANT);
        if (assistant && THOUGHTS.contains(type)) {
            return null;
        }
        String file = FilePart.TYPES.contains(type) ? FilePart.text(object) : null;
        if (file != null) {
            return file;
        }
        String field = assistant && type.equals("refusal") ? type : "text";
        if (!TEXTS.contains(type) && field.equals("text")) {
            fault(
                    role,
                    at + ".type",
                    "must be text, or a file of text; the models here read nothing else.");
            return NO_TEXT;
        }
        JsonNode text = object.path(field);
        if (!text.isString()) {
            fault(role, at + "." + field, "must be a string.");
        }
        return text.isContainer() ? Json.written(text) : text.asString("");
    }

    /** What a tool or a model produced is not the user's to correct, even in the latest turn. */
    private void fault(String role, String field, String problem) {
        if (role.equals(TOOL) || role.equals(ASSISTANT)) {
            repairs.repaired();
        } else {
            repairs.refuseIfLatest(field, problem);
        }
    }
}
