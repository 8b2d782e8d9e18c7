package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.CallSyntax;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * An answer whose beginning its caller gives, as the last message and in the role of the assistant.
 * Anthropic's and Ollama's callers get it continued always; OpenAI's, among them agents that hear
 * one another, only if they say so.
 */
final class AssistantPrefill {
    /** As vLLM has it. */
    private static final String FIELD = "continue_final_message";

    /** The same in the message itself, as Mistral and DeepSeek have it. */
    private static final String IN_MESSAGE = "prefix";

    private AssistantPrefill() {}

    /** Has a chat continued that was rewritten from an API where that is the rule. */
    static void expect(ObjectNode chat) {
        JsonNode messages = chat.path("messages");
        JsonNode last = messages.path(messages.size() - 1);
        JsonNode content = last.path("content");
        boolean begun =
                last.path("role").asString("").equals("assistant")
                        && !(content.isString()
                                ? content.stringValue().isEmpty()
                                : content.isEmpty())
                        && last.path("tool_calls").isEmpty();
        boolean free =
                !chat.has("tool_choice")
                        || chat.path("tool_choice").asString("").matches("auto|none");
        if (begun && messages.size() > 1 && free && !chat.has("response_format")) {
            chat.put(FIELD, true);
        }
    }

    /**
     * Reads whether the last message is to be continued.
     *
     * @param grammar what the answer is held to
     * @throws InvalidRequestException if it cannot be
     */
    static boolean read(JsonFields fields, Chat chat, String grammar) {
        JsonNode messages = fields.get("messages");
        if (!fields.flag(FIELD)
                && (messages == null
                        || !messages.path(messages.size() - 1).path(IN_MESSAGE).asBoolean(false))) {
            return false;
        }
        ChatMessage last = chat.getMessages(chat.getMessagesCount() - 1);
        boolean begun = last.getRole().equals("assistant") && last.getCallsCount() == 0;
        if (!begun || chat.getMessagesCount() == 1) {
            throw new InvalidRequestException(
                    FIELD, "Only a text of the assistant behind other messages can be continued.");
        }
        if (!grammar.isEmpty() && !CallSyntax.allowsText(grammar)) {
            throw new InvalidRequestException(
                    FIELD, "What is continued cannot have a form, nor be a call; ask for one.");
        }
        return true;
    }
}
