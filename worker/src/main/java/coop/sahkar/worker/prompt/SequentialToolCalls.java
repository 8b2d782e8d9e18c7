package coop.sahkar.worker.prompt;

import java.util.ArrayList;
import java.util.List;

/**
 * Rewrites parallel tool calls as one call per assistant message, for templates that reject several
 * calls at once. No content is dropped.
 */
final class SequentialToolCalls {
    private SequentialToolCalls() {}

    static List<ChatTurn> of(List<ChatTurn> turns) {
        List<ChatTurn> rewritten = new ArrayList<>();
        for (int i = 0; i < turns.size(); i++) {
            ChatTurn turn = turns.get(i);
            if (turn.calls().size() < 2) {
                rewritten.add(turn);
                continue;
            }
            List<ChatTurn> results = new ArrayList<>();
            while (i + 1 < turns.size() && turns.get(i + 1).role().equals("tool")) {
                results.add(turns.get(++i));
            }
            addSplitCalls(rewritten, turn, results);
        }
        return rewritten;
    }

    private static void addSplitCalls(
            List<ChatTurn> rewritten, ChatTurn turn, List<ChatTurn> results) {
        ChatTurn preamble = turn;
        for (ChatTurn.Call call : turn.calls()) {
            rewritten.add(
                    new ChatTurn(
                            turn.role(),
                            preamble.content(),
                            List.of(call),
                            "",
                            preamble.reasoning()));
            preamble = new ChatTurn(turn.role(), "");
            List<ChatTurn> callResults =
                    results.stream().filter(result -> result.callId().equals(call.id())).toList();
            rewritten.addAll(callResults);
            results.removeAll(callResults);
        }
        rewritten.addAll(results);
    }
}
