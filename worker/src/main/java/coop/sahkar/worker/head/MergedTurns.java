package coop.sahkar.worker.head;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/**
 * Conversations said in fewer turns, for templates that refuse two messages in a row from the same
 * side, or a system's. Nothing is left out.
 */
final class MergedTurns {
    private static final String BETWEEN = "\n\n";

    private MergedTurns() {}

    /** The system's messages in one at the beginning, and neighbours of one role in one. */
    static List<ChatTurn> joined(List<ChatTurn> turns) {
        List<ChatTurn> ordered =
                turns.stream().sorted(Comparator.comparing(turn -> !system(turn))).toList();
        List<ChatTurn> joined = new ArrayList<>();
        int start = 0;
        for (int end = 1; end <= ordered.size(); end++) {
            if (end == ordered.size() || !mayJoin(ordered.get(end - 1), ordered.get(end))) {
                joined.add(join(ordered.subList(start, end)));
                start = end;
            }
        }
        return joined;
    }

    /** The same, with what the system says at the beginning of what the user says first. */
    static List<ChatTurn> withoutSystem(List<ChatTurn> turns) {
        List<ChatTurn> joined = joined(turns);
        if (joined.size() > 1 && system(joined.getFirst()) && joined.get(1).role().equals("user")) {
            String said = joined.removeFirst().content();
            ChatTurn user = joined.removeFirst();
            joined.addFirst(new ChatTurn("user", said + BETWEEN + user.content()));
        }
        return joined;
    }

    private static boolean system(ChatTurn turn) {
        return turn.role().equals("system");
    }

    private static boolean mayJoin(ChatTurn one, ChatTurn next) {
        return one.role().equals(next.role()) && !one.callsOrAnswers() && !next.callsOrAnswers();
    }

    private static ChatTurn join(List<ChatTurn> run) {
        List<String> texts = run.stream().map(ChatTurn::content).toList();
        ChatTurn first = run.getFirst();
        return run.size() == 1 ? first : new ChatTurn(first.role(), String.join(BETWEEN, texts));
    }
}
