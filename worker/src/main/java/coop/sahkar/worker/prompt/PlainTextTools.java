package coop.sahkar.worker.prompt;

import java.util.ArrayList;
import java.util.List;

/**
 * Expresses tool use in plain text, for models whose chat template has no tool support: definitions
 * go into the system message, calls into assistant messages, and results into user messages. Calls
 * use {@link coop.sahkar.proto.CallSyntax#TAGGED}.
 */
final class PlainTextTools {
    private PlainTextTools() {}

    /** Rewrites the conversation with tool definitions, calls and results as plain text. */
    static List<ChatTurn> rewrite(List<ChatTurn> turns, List<Tool> tools) {
        List<ChatTurn> rewritten = new ArrayList<>();
        for (int i = 0; i < turns.size(); i++) {
            ChatTurn turn = turns.get(i);
            if (!turn.calls().isEmpty()) {
                rewritten.add(new ChatTurn("assistant", formatCalls(turn)));
            } else if (turn.role().equals("tool")) {
                addResult(rewritten, turn, i > 0 && turns.get(i - 1).role().equals("tool"));
            } else {
                rewritten.add(turn);
            }
        }
        return withToolList(
                rewritten, tools, "<tool_call>\n{\"name\": NAME, \"arguments\": {}}\n</tool_call>");
    }

    /**
     * Adds the tool definitions to the system message.
     *
     * @param example a sample call
     */
    static List<ChatTurn> withToolList(List<ChatTurn> turns, List<Tool> tools, String example) {
        if (tools.isEmpty()) {
            return turns;
        }
        List<ChatTurn> result = new ArrayList<>(turns);
        boolean systemFirst = turns.getFirst().role().equals("system");
        String existing = systemFirst ? result.removeFirst().content() + "\n\n" : "";
        result.addFirst(new ChatTurn("system", existing + describeTools(tools, example)));
        return result;
    }

    private static String describeTools(List<Tool> tools, String example) {
        StringBuilder text = new StringBuilder("You may call functions:\n");
        for (Tool tool : tools) {
            text.append(TemplateValues.json(TemplateValues.function(tool))).append('\n');
        }
        return text.append("To call one, write:\n").append(example).toString();
    }

    private static String formatCalls(ChatTurn turn) {
        StringBuilder text = new StringBuilder(turn.content());
        for (ChatTurn.Call call : turn.calls()) {
            text.append(text.isEmpty() ? "" : "\n")
                    .append("<tool_call>\n{\"name\": \"")
                    .append(call.name())
                    .append("\", \"arguments\": ")
                    .append(call.arguments().isBlank() ? "{}" : call.arguments())
                    .append("}\n</tool_call>");
        }
        return text.toString();
    }

    /** Consecutive results share one message, because many templates require alternating roles. */
    private static void addResult(
            List<ChatTurn> rewritten, ChatTurn turn, boolean mergeWithPrevious) {
        String text = "<tool_response>\n" + turn.content() + "\n</tool_response>";
        if (mergeWithPrevious) {
            text = rewritten.removeLast().content() + "\n" + text;
        }
        rewritten.add(new ChatTurn("user", text));
    }
}
