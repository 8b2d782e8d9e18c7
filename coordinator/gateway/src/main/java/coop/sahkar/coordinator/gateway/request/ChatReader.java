package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.core.MessageContent;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatCall;
import coop.sahkar.proto.v1.ChatImage;
import coop.sahkar.proto.v1.ChatMessage;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Parses the messages of an OpenAI chat. Errors in the latest turn are rejected with their path,
 * such as {@code messages[2].role}; earlier ones are repaired (see {@link HistoryRepairs}).
 */
public final class ChatReader {
    private static final String ASSISTANT = "assistant";
    private static final String TOOL = "tool";

    /** The names that various APIs use for a text part. */
    private static final Set<String> TEXT_PART_TYPES = Set.of("text", "input_text", "output_text");

    /** The fields in which other APIs attach what no model here can read. */
    private static final List<String> ATTACHMENTS =
            List.of(
                    "audio",
                    "audios",
                    "video",
                    "videos",
                    "image",
                    "image_url",
                    "files",
                    "documents",
                    "attachments",
                    "experimental_attachments");

    /** What a message may hold beside its role and its content. */
    private static final List<String> OTHER_FIELDS =
            Stream.concat(
                            ATTACHMENTS.stream(),
                            Stream.of(
                                    "name",
                                    "images",
                                    "parts",
                                    "refusal",
                                    "reasoning_content",
                                    "tool_calls",
                                    "tool_call_id"))
                    .toList();

    private final HistoryRepairs repairs;

    public ChatReader(HistoryRepairs repairs) {
        this.repairs = repairs;
    }

    /** Reads the field {@code messages}. {@code RequestRules} checks the size. */
    public Chat read(@Nullable JsonNode messages) {
        List<ToolCallHistory.Entry> entries = new ArrayList<>();
        SpeakerNames speakers = new SpeakerNames();
        repairs.forEach(
                requireMessages(messages),
                "messages",
                (node, path) -> {
                    if (node instanceof ObjectNode message) {
                        String name = message.path("name").asString("");
                        String toolName = message.path("tool_name").asString(name);
                        BillingHeader.removeFrom(readMessage(message, path)).stream()
                                .flatMap(read -> speakers.apply(read, name).stream())
                                .forEach(read ->
                                        entries.add(new ToolCallHistory.Entry(read, toolName)));
                    } else {
                        repairs.refuseIfLatest(path, "must be an object with role and content.");
                    }
                });
        return Chat.newBuilder().addAllMessages(ToolCallHistory.pair(entries, repairs)).build();
    }

    /** Returns the {@code messages} field of any API; rejects it unless it is a non-empty array. */
    public static JsonNode requireMessages(@Nullable JsonNode messages) {
        if (messages == null || !messages.isArray() || messages.isEmpty()) {
            throw new InvalidRequestException("messages", "messages must be an array of messages.");
        }
        return messages;
    }

    private ChatMessage readMessage(ObjectNode object, String path) {
        JsonFields fields = new JsonFields(object);
        String role = role(object, path);
        ChatMessage.Builder message = ChatMessage.newBuilder().setRole(role);
        List<ChatCall> calls = readToolCalls(fields, path);
        if (role.equals(ASSISTANT)) {
            message.addAllCalls(calls).setThought(reasoning(fields, path));
        } else if (!object.path("tool_calls").isEmpty() || fields.has("function_call")) {
            repairs.refuseIfLatest(path + ".tool_calls", "is allowed only in assistant messages.");
        }
        if (role.equals(TOOL)) {
            message.setCallId(object.path("tool_call_id").asString(""));
        }
        return contentOf(object, path, role).writeTo(message).build();
    }

    /**
     * Copies the other fields of a message in another API to the chat message that was made of it,
     * so that {@link #read} reads or refuses them.
     */
    public static void copyOtherFields(JsonNode message, ObjectNode translated) {
        OTHER_FIELDS.stream()
                .filter(name -> isSet(message.path(name)) && !isSet(translated.path(name)))
                .forEach(name -> translated.set(name, message.get(name)));
    }

    private static boolean isSet(JsonNode value) {
        return !value.isMissingNode() && !value.isNull() && !JsonFields.isEmpty(value);
    }

    /** Reads the text and images in all fields of a message. As in Ollama, {@code images} lead. */
    public MessageContent contentOf(JsonNode message, String path, String role) {
        String prefix = path.isEmpty() ? "" : path + ".";
        MessageContent content = new MessageContent();
        JsonNode images = message.path("images");
        if (isSet(images) && !images.isArray()) {
            images = Json.array().add(images);
        }
        for (int i = 0; i < images.size(); i++) {
            addImage(content, images.get(i), prefix + "images[" + i + "]", role);
        }
        String field =
                Stream.of("content", "parts", "refusal")
                        .filter(name -> isSet(message.path(name)))
                        .findFirst()
                        .orElse("content");
        // Typed clients leave out the empty content of a tool or of the assistant.
        boolean optional = role.equals(TOOL) || role.equals(ASSISTANT) || !content.isEmpty();
        if (!optional || isSet(message.path(field))) {
            content.addAll(content(message.get(field), prefix + field, role));
        }
        for (String name : ATTACHMENTS) {
            if (isSet(message.path(name))) {
                repairs.refuseIfLatest(
                        prefix + name,
                        "holds %s that the model cannot read; put text, images and text files into the content."
                                .formatted(name));
                // The text of an assistant's audio is its content.
                content.addUnlessEmpty(role.equals(ASSISTANT) ? "" : MessageContent.PLACEHOLDER);
            }
        }
        return content;
    }

    /** The role of a message in any API. A role that no API has becomes the nearest known one. */
    public String role(JsonNode message, String path) {
        String given = message.path("role").asString("");
        String role =
                switch (given.toLowerCase(Locale.ROOT)) {
                    case "system", "developer" -> "system";
                    case ASSISTANT, "model", "ai", "bot" -> ASSISTANT;
                    case TOOL, "function", "ipython" -> TOOL;
                    default -> "user";
                };
        if (!given.equals(role) && !given.equals("developer") && !given.equals("function")) {
            repairs.refuseIfLatest(path + ".role", "must be system, user, assistant or tool.");
        }
        return role;
    }

    private String reasoning(JsonFields fields, String path) {
        JsonNode content = fields.get("reasoning_content");
        if (content != null && !content.isString()) {
            repairs.refuseIfLatest(path + ".reasoning_content", "must be a string.");
        }
        return ReasoningFields.ofMessage(fields.object());
    }

    private List<ChatCall> readToolCalls(JsonFields message, String path) {
        List<ChatCall> calls = new ArrayList<>();
        if (message.get("function_call") instanceof ObjectNode legacy) {
            calls.add(toolCall("", legacy, arguments(legacy.path("arguments"))));
        }
        JsonNode given = message.object().path("tool_calls");
        if (!given.isArray() && !given.isEmpty()) {
            repairs.refuseIfLatest(path + ".tool_calls", "must be an array of calls.");
        }
        for (int i = 0; given.isArray() && i < given.size(); i++) {
            String id = given.get(i).path("id").asString("");
            if (given.get(i).get("custom") instanceof ObjectNode custom) {
                calls.add(
                        toolCall(
                                id,
                                custom,
                                Json.write(Json.object().set("input", custom.get("input")))));
            } else if (given.get(i).get("function") instanceof ObjectNode function) {
                calls.add(toolCall(id, function, arguments(function.path("arguments"))));
            } else if (message.object().path("role").asString("").equals(ASSISTANT)) {
                repairs.refuseIfLatest(
                        path + ".tool_calls[" + i + "]",
                        "must be a function call with id and type.");
            }
        }
        return calls;
    }

    private static ChatCall toolCall(String id, ObjectNode function, String arguments) {
        return ChatCall.newBuilder()
                .setId(id.isBlank() ? "" : id)
                .setName(function.path("name").asString(""))
                .setArguments(arguments)
                .build();
    }

    /** Accepts JSON text or a JSON value. The head wraps anything but an object in one. */
    private String arguments(JsonNode given) {
        String text = given.isContainer() ? Json.write(given) : given.asString("");
        if (text.isBlank()) {
            return "{}";
        }
        if (!given.isObject() && !Json.isObject(text)) {
            repairs.markRepaired();
        }
        return text;
    }

    /** Reads a string or an array of text parts, and rejects anything else. */
    static String content(@Nullable JsonNode node, String path) {
        return new ChatReader(new HistoryRepairs()).content(node, path, "system").text();
    }

    /** Reads a message's content in any API. Refuses only the latest user or system message. */
    public MessageContent content(@Nullable JsonNode node, String path, String role) {
        MessageContent content = new MessageContent();
        if (node == null || node.isNull() || node.isMissingNode()) {
            rejectOrRepair(role, path, "is missing; give the message's text.");
            return content;
        }
        if (node.isString()) {
            content.add(node.stringValue());
            return content;
        }
        if (!node.isArray()) {
            rejectOrRepair(role, path, "must be a string or an array of parts.");
        }
        JsonNode parts = node.isArray() ? node : Json.array().add(node);
        for (int i = 0; i < parts.size(); i++) {
            JsonNode part = parts.get(i);
            String partPath = path + "[" + i + "]";
            ChatImage parsed = MessageContent.image(part);
            if (parsed != null) {
                content.add(parsed);
            } else if (ImagePart.TYPES.contains(part.path("type").asString(""))) {
                addImage(content, part, partPath, role);
            } else {
                Optional.ofNullable(readPart(part, partPath, role)).ifPresent(content::add);
            }
        }
        return content;
    }

    /** Adds an image part of any API, or a placeholder if it has no file and is not refused. */
    public void addImage(MessageContent content, JsonNode part, String path, String role) {
        if (!MessageContent.allowsImages(role)) {
            rejectOrRepair(role, path, "is an image, which only user and tool messages may have.");
            content.add(MessageContent.PLACEHOLDER);
            return;
        }
        ImagePart.read(part, path, (field, problem) -> rejectOrRepair(role, field, problem))
                .ifPresentOrElse(content::add, () -> content.add(MessageContent.PLACEHOLDER));
    }

    private @Nullable String readPart(JsonNode node, String path, String role) {
        if (!(node instanceof ObjectNode object) || !object.has("type")) {
            rejectOrRepair(
                    role,
                    node.isObject() ? path + ".type" : path,
                    "must be a part such as {\"type\":\"text\"}.");
            JsonNode text = node.has("text") ? node.get("text") : node;
            return text.isContainer() ? Json.write(text) : text.asString("");
        }
        String type = object.path("type").asString("");
        boolean assistant = role.equals(ASSISTANT);
        if (assistant && ReasoningFields.PART_TYPES.contains(type)) {
            return null;
        }
        String file = FilePart.TYPES.contains(type) ? FilePart.text(object) : null;
        if (file != null) {
            return file;
        }
        String field = assistant && type.equals("refusal") ? type : "text";
        if (!TEXT_PART_TYPES.contains(type) && field.equals("text")) {
            rejectOrRepair(
                    role,
                    path + ".type",
                    "must be text, an image or a text file; other parts are not supported.");
            return MessageContent.PLACEHOLDER;
        }
        JsonNode text = object.path(field);
        if (!text.isString()) {
            rejectOrRepair(role, path + "." + field, "must be a string.");
        }
        return text.isContainer() ? Json.write(text) : text.asString("");
    }

    /**
     * Tool and model output is repaired even in the latest turn, because the user cannot correct
     * it.
     */
    private void rejectOrRepair(String role, String field, String problem) {
        if (role.equals(TOOL) || role.equals(ASSISTANT)) {
            repairs.markRepaired();
        } else {
            repairs.refuseIfLatest(field, problem);
        }
    }
}
