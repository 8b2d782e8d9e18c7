package coop.sahkar.worker.prompt;

import java.util.List;

/**
 * One message of a conversation.
 *
 * @param role {@code system}, {@code user}, {@code assistant} or {@code tool}
 * @param content the text; for a tool message, the tool's result
 * @param calls the assistant's tool calls
 * @param callId for a tool message, the id of the call it responds to; otherwise empty
 * @param reasoning the assistant's reasoning before the content; empty if unknown
 */
public record ChatTurn(
        String role, String content, List<Call> calls, String callId, String reasoning) {

    /** A message without reasoning. */
    public ChatTurn(String role, String content, List<Call> calls, String callId) {
        this(role, content, calls, callId, "");
    }

    /** A message without calls. */
    public ChatTurn(String role, String content) {
        this(role, content, List.of(), "");
    }

    /**
     * A tool call.
     *
     * @param id unique in the conversation
     * @param name the tool's name
     * @param arguments as the model wrote them; normally a JSON object
     */
    public record Call(String id, String name, String arguments) {}

    boolean isToolCallOrResult() {
        return !calls.isEmpty() || role.equals("tool");
    }
}
