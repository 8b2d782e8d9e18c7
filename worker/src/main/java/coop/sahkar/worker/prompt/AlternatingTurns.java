package coop.sahkar.worker.prompt;

import java.util.ArrayList;
import java.util.List;

/**
 * Rewrites a conversation for templates that require user and assistant messages to alternate,
 * beginning with the user. Mistral's do not count tool calls and results, so they see a user
 * message after a tool result as a second user message in a row.
 */
final class AlternatingTurns {
    // Placeholders are not empty: some templates reject empty messages.
    private static final ChatTurn USER_PLACEHOLDER = new ChatTurn("user", "Continue.");
    private static final ChatTurn ASSISTANT_PLACEHOLDER = new ChatTurn("assistant", "Understood.");

    private AlternatingTurns() {}

    /** Drops empty assistant messages, merges neighbours, and fills the gaps with placeholders. */
    static List<ChatTurn> of(List<ChatTurn> turns) {
        List<ChatTurn> result = new ArrayList<>();
        boolean userExpected = true;
        for (ChatTurn turn : MergedTurns.merge(turns.stream().filter(t -> !isEmpty(t)).toList())) {
            if (turn.role().equals("user")) {
                if (!userExpected) {
                    result.add(ASSISTANT_PLACEHOLDER);
                }
                userExpected = false;
            } else if (turn.role().equals("assistant")) {
                if (userExpected) {
                    result.add(USER_PLACEHOLDER);
                }
                userExpected = turn.calls().isEmpty();
            }
            result.add(turn);
        }
        if (result.stream().noneMatch(turn -> turn.role().equals("user"))) {
            result.add(USER_PLACEHOLDER);
        }
        return result;
    }

    private static boolean isEmpty(ChatTurn turn) {
        return turn.role().equals("assistant")
                && turn.calls().isEmpty()
                && turn.content().isBlank();
    }
}
