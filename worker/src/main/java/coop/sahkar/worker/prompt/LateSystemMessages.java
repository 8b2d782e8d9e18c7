package coop.sahkar.worker.prompt;

import java.util.ArrayList;
import java.util.List;

/**
 * Rewrites a conversation for templates that support only one leading system message. A later one
 * keeps its place, so that the prompt before it, and its cached prefix, stay the same.
 *
 * <p>Its text joins the user or tool message before it. A user message of its own would end a round
 * of tool calls, and templates such as Qwen's would then drop that round's reasoning.
 */
final class LateSystemMessages {
    private static final String SEPARATOR = "\n\n";

    private LateSystemMessages() {}

    /** Returns the conversation with at most a leading system message. No content is dropped. */
    static List<ChatTurn> inline(List<ChatTurn> turns) {
        List<ChatTurn> result = new ArrayList<>();
        int start = 0;
        while (start < turns.size()) {
            ChatTurn first = turns.get(start);
            boolean leading = start == 0 && isSystem(first);
            boolean late = start > 0 && isSystem(first);
            int end = first.role().equals("assistant") ? start + 1 : skipSystem(turns, start + 1);
            // After a response, it begins the next user message, if there is one.
            if (late && end < turns.size() && turns.get(end).role().equals("user")) {
                end = skipSystem(turns, end + 1);
            }
            List<String> texts =
                    turns.subList(start, end).stream().map(turn -> text(turn, leading)).toList();
            result.add(
                    new ChatTurn(
                            late ? "user" : first.role(),
                            String.join(SEPARATOR, texts),
                            first.calls(),
                            first.callId(),
                            first.reasoning()));
            start = end;
        }
        return result;
    }

    private static int skipSystem(List<ChatTurn> turns, int from) {
        int end = from;
        while (end < turns.size() && isSystem(turns.get(end))) {
            end++;
        }
        return end;
    }

    private static String text(ChatTurn turn, boolean leading) {
        return isSystem(turn) && !leading
                ? "<system-message>\n" + turn.content() + "\n</system-message>"
                : turn.content();
    }

    private static boolean isSystem(ChatTurn turn) {
        return turn.role().equals("system");
    }
}
