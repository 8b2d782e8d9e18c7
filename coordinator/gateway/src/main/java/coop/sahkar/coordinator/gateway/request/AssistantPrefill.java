package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.proto.CallSyntax;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import java.util.List;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Assistant prefill: the caller supplies the start of the response as a final assistant message.
 * Anthropic and Ollama requests always continue such a message. OpenAI requests must opt in,
 * because multi-agent chats may also end with an assistant message.
 */
public final class AssistantPrefill {
    /** vLLM's request field. */
    private static final String FIELD = "continue_final_message";

    /** The per-message flag of Mistral and DeepSeek. */
    private static final String MESSAGE_FIELD = "prefix";

    private static final String GENERATION_PROMPT = "add_generation_prompt";

    /** The fields that other API dialects pass on. */
    static final List<String> NAMES = List.of(FIELD, GENERATION_PROMPT);

    private AssistantPrefill() {}

    /**
     * Enables prefill for a chat translated from an API that continues a final assistant message by
     * default.
     */
    public static void enableIfPresent(ObjectNode chat) {
        JsonNode messages = chat.path("messages");
        JsonNode last = messages.path(messages.size() - 1);
        JsonNode content = last.path("content");
        boolean isPrefill =
                last.path("role").asString("").equals("assistant")
                        && !(content.isString()
                                ? content.stringValue().isEmpty()
                                : content.isEmpty())
                        && last.path("tool_calls").isEmpty();
        boolean toolCallOptional =
                !chat.has("tool_choice")
                        || chat.path("tool_choice").asString("").matches("auto|none");
        if (isPrefill && messages.size() > 1 && toolCallOptional && !chat.has("response_format")) {
            chat.put(FIELD, true);
        }
    }

    /** Returns true if the request asks to continue its last message. */
    public static boolean isRequested(JsonFields fields) {
        JsonNode messages = fields.object().path("messages");
        // llama-server also takes the name of the part to continue.
        return Json.stringNode("content").equals(fields.get(FIELD))
                || fields.flag(FIELD)
                || messages.path(messages.size() - 1).path(MESSAGE_FIELD).asBoolean(false);
    }

    /**
     * Returns true if the generation continues the request's last message.
     *
     * @param grammar the grammar that constrains the response
     * @throws InvalidRequestException if the message cannot be continued
     */
    static boolean read(JsonFields fields, Chat chat, String grammar) {
        if (!isRequested(fields)) {
            if (!fields.flag(GENERATION_PROMPT, true)) {
                throw new InvalidRequestException(
                        GENERATION_PROMPT,
                        "%s can be false only with %s; set that, or leave it out."
                                .formatted(GENERATION_PROMPT, FIELD));
            }
            return false;
        }
        ChatMessage last = chat.getMessages(chat.getMessagesCount() - 1);
        boolean isPrefill = last.getRole().equals("assistant") && last.getCallsCount() == 0;
        if (!isPrefill || chat.getMessagesCount() == 1) {
            throw new InvalidRequestException(
                    FIELD,
                    "Only an assistant text message that follows other messages can be continued.");
        }
        if (!grammar.isEmpty() && !CallSyntax.allowsText(grammar)) {
            throw new InvalidRequestException(
                    FIELD,
                    "A continued message cannot have a response format or a required tool call; choose one.");
        }
        return true;
    }
}
