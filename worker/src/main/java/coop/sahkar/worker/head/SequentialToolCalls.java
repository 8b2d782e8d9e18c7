package coop.sahkar.worker.head;

import java.util.ArrayList;
import java.util.List;

/**
 * Conversations in which the assistant calls one function after the other, for templates that
 * refuse several calls at once. Nothing is left out.
 */
final class SequentialToolCalls {
    private SequentialToolCalls() {}

    static List<ChatTurn> of(List<ChatTurn> turns) {
        List<ChatTurn> single = new ArrayList<>();
        for (int i = 0; i < turns.size(); i++) {
            ChatTurn turn = turns.get(i);
            if (turn.calls().size() < 2) {
                single.add(turn);
                continue;
            }
            List<ChatTurn> results = new ArrayList<>();
            while (i + 1 < turns.size() && turns.get(i + 1).role().equals("tool")) {
                results.add(turns.get(++i));
            }
            add(single, turn, results);
        }
        return single;
    }

    private static void add(List<ChatTurn> single, ChatTurn turn, List<ChatTurn> results) {
        ChatTurn before = turn;
        for (ChatTurn.Call call : turn.calls()) {
            single.add(
                    new ChatTurn(
                            turn.role(), before.content(), List.of(call), "", before.thought()));
            before = new ChatTurn(turn.role(), "");
            List<ChatTurn> its =
                    results.stream().filter(result -> result.callId().equals(call.id())).toList();
            single.addAll(its);
            results.removeAll(its);
        }
        single.addAll(results);
    }
}
