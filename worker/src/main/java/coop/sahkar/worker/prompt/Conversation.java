package coop.sahkar.worker.prompt;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.ChatTool;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The messages and tools of a chat request, parsed from the wire and validated against the limits.
 *
 * @param turns oldest first
 * @param values additional chat template variables
 */
public record Conversation(List<ChatTurn> turns, List<Tool> tools, Map<String, Object> values) {
    private static final int MAX_VALUES = 32;
    private static final int MAX_VALUE_BYTES = 16 * 1024;

    /** Parses and validates a chat. */
    public static Conversation of(Chat chat) throws RejectedRequestException {
        int count = chat.getMessagesCount();
        if (count == 0 || count > Limits.MAX_CHAT_MESSAGES) {
            throw rejected(
                    "messages",
                    "messages must hold 1 to %d messages, not %d."
                            .formatted(Limits.MAX_CHAT_MESSAGES, count));
        }
        List<ChatTurn> turns = new ArrayList<>(count);
        long bytes = 0;
        for (int i = 0; i < count; i++) {
            ChatTurn turn = turn(chat.getMessages(i), i);
            bytes += bytes(turn);
            turns.add(turn);
        }
        if (chat.getContinuesLast() && (count == 1 || !isContinuable(turns.getLast()))) {
            throw rejected(
                    "messages",
                    "Only an assistant text message that follows other messages can be continued.");
        }
        RejectedRequestException.checkSize(bytes, "messages");
        checkToolLimits(chat.getToolsList());
        return new Conversation(turns, tools(chat), values(chat.getTemplateValuesMap()));
    }

    private static boolean isContinuable(ChatTurn last) {
        return last.role().equals("assistant") && last.calls().isEmpty();
    }

    private static ChatTurn turn(ChatMessage message, int index) throws RejectedRequestException {
        switch (message.getRole()) {
            case "system", "user", "assistant", "tool" -> {}
            default ->
                    throw rejected(
                            "messages[" + index + "].role",
                            "messages[%d].role must be system, user, assistant or tool."
                                    .formatted(index));
        }
        if (message.getCallsCount() > Limits.MAX_CALLS) {
            throw rejected(
                    "messages[" + index + "].tool_calls",
                    "messages[%d].tool_calls may hold at most %d calls."
                            .formatted(index, Limits.MAX_CALLS));
        }
        return new ChatTurn(
                message.getRole(),
                message.getContent(),
                message.getCallsList().stream()
                        .map(call ->
                                new ChatTurn.Call(
                                        call.getId(), call.getName(), call.getArguments()))
                        .toList(),
                message.getCallId(),
                message.getThought());
    }

    private static long bytes(ChatTurn turn) {
        long bytes =
                utf8Length(turn.content())
                        + utf8Length(turn.callId())
                        + utf8Length(turn.reasoning());
        for (ChatTurn.Call call : turn.calls()) {
            bytes += utf8Length(call.id()) + utf8Length(call.name()) + utf8Length(call.arguments());
        }
        return bytes;
    }

    /** The tools that a chat offers. */
    public static List<Tool> tools(Chat chat) {
        return chat.getToolsList().stream()
                .map(tool -> new Tool(tool.getName(), tool.getDescription(), tool.getParameters()))
                .toList();
    }

    private static void checkToolLimits(List<ChatTool> tools) throws RejectedRequestException {
        long bytes = tools.stream().mapToLong(ChatTool::getSerializedSize).sum();
        if (tools.size() > Limits.MAX_TOOLS || bytes > Limits.MAX_TOOLS_BYTES) {
            throw rejected(
                    "tools",
                    "tools may hold at most %d functions with a total of %d bytes."
                            .formatted(Limits.MAX_TOOLS, Limits.MAX_TOOLS_BYTES));
        }
    }

    private static Map<String, Object> values(Map<String, String> wire)
            throws RejectedRequestException {
        long bytes = 0;
        Map<String, Object> values = new HashMap<>();
        for (Map.Entry<String, String> value : wire.entrySet()) {
            bytes += utf8Length(value.getKey()) + utf8Length(value.getValue());
            values.put(value.getKey(), TemplateValues.parse(value.getValue()));
        }
        if (values.size() > MAX_VALUES || bytes > MAX_VALUE_BYTES) {
            throw rejected(
                    "chat_template_kwargs",
                    "chat_template_kwargs may hold at most %d values with a total of %d bytes."
                            .formatted(MAX_VALUES, MAX_VALUE_BYTES));
        }
        return values;
    }

    private static long utf8Length(String text) {
        return text.getBytes(StandardCharsets.UTF_8).length;
    }

    private static RejectedRequestException rejected(String field, String message) {
        return new RejectedRequestException(Problem.inField(field, message));
    }
}
