package coop.sahkar.client;

import java.util.List;

/**
 * One message of a conversation.
 *
 * @param role the author's role
 * @param content the message text
 * @param images attached images, as {@code https:} or {@code data:} URLs; a pool takes only the
 *     latter, which {@link Images} creates
 * @param toolCalls the tool calls that an assistant message requests
 * @param toolCallId for a {@link Role#TOOL} message, the id of the call whose result it carries;
 *     otherwise empty
 */
public record ChatMessage(
        Role role,
        String content,
        List<String> images,
        List<ToolCall> toolCalls,
        String toolCallId) {
    public ChatMessage {
        images = List.copyOf(images);
        toolCalls = List.copyOf(toolCalls);
    }

    /** Creates a text-only message. */
    public ChatMessage(Role role, String content) {
        this(role, content, List.of(), List.of(), "");
    }

    /** The role of a message's author. */
    public enum Role {
        /** Instructions that precede the conversation. */
        SYSTEM,
        /** The person or program that sends the request. */
        USER,
        /** The model. */
        ASSISTANT,
        /** The result of a tool call. */
        TOOL;

        /** Returns {@code system}, {@code user}, {@code assistant} or {@code tool}. */
        public String wireName() {
            return switch (this) {
                case SYSTEM -> "system";
                case USER -> "user";
                case ASSISTANT -> "assistant";
                case TOOL -> "tool";
            };
        }
    }

    public static ChatMessage system(String content) {
        return new ChatMessage(Role.SYSTEM, content);
    }

    public static ChatMessage user(String content) {
        return new ChatMessage(Role.USER, content);
    }

    /** Creates a user message with images. */
    public static ChatMessage user(String content, List<String> images) {
        return new ChatMessage(Role.USER, content, images, List.of(), "");
    }

    public static ChatMessage assistant(String content) {
        return new ChatMessage(Role.ASSISTANT, content);
    }

    /** Creates an assistant message that requests tool calls. */
    public static ChatMessage assistant(String content, List<ToolCall> toolCalls) {
        return new ChatMessage(Role.ASSISTANT, content, List.of(), toolCalls, "");
    }

    /** Creates a message that carries the result of a tool call. */
    public static ChatMessage tool(String toolCallId, String result) {
        return new ChatMessage(Role.TOOL, result, List.of(), List.of(), toolCallId);
    }

    /**
     * Creates a message that carries the result of a tool call, with images such as screenshots.
     */
    public static ChatMessage tool(String toolCallId, String result, List<String> images) {
        return new ChatMessage(Role.TOOL, result, images, List.of(), toolCallId);
    }
}
