package coop.sahkar.worker.prompt;

import java.util.ArrayList;
import java.util.List;

/**
 * Merges messages, for templates that reject consecutive messages with the same role, or system
 * messages. No content is dropped.
 */
final class MergedTurns {
    private static final String SEPARATOR = "\n\n";

    private MergedTurns() {}

    /** Inlines late system messages, and merges adjacent messages with the same role. */
    static List<ChatTurn> merge(List<ChatTurn> turns) {
        List<ChatTurn> ordered = LateSystemMessages.inline(turns);
        List<ChatTurn> merged = new ArrayList<>();
        int start = 0;
        for (int end = 1; end <= ordered.size(); end++) {
            if (end == ordered.size() || !canMerge(ordered.get(end - 1), ordered.get(end))) {
                merged.add(concatenate(ordered.subList(start, end)));
                start = end;
            }
        }
        return merged;
    }

    /** Merges messages, then prepends the system message to the first user message. */
    static List<ChatTurn> withoutSystem(List<ChatTurn> turns) {
        List<ChatTurn> merged = merge(turns);
        if (merged.size() > 1
                && isSystem(merged.getFirst())
                && merged.get(1).role().equals("user")) {
            String systemText = merged.removeFirst().content();
            ChatTurn user = merged.removeFirst();
            merged.addFirst(new ChatTurn("user", systemText + SEPARATOR + user.content()));
        }
        return merged;
    }

    private static boolean isSystem(ChatTurn turn) {
        return turn.role().equals("system");
    }

    private static boolean canMerge(ChatTurn previous, ChatTurn next) {
        return previous.role().equals(next.role())
                && !previous.isToolCallOrResult()
                && !next.isToolCallOrResult();
    }

    private static ChatTurn concatenate(List<ChatTurn> run) {
        List<String> texts = run.stream().map(ChatTurn::content).toList();
        ChatTurn first = run.getFirst();
        return run.size() == 1 ? first : new ChatTurn(first.role(), String.join(SEPARATOR, texts));
    }
}
