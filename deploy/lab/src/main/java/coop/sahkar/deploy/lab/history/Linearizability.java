package coop.sahkar.deploy.lab.history;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Checks whether a register's history is linearizable: whether some sequential order explains all
 * operations, each taking effect between its call and its response. Uses the Wing and Gong search
 * with Lowe's memoization, which visits each combination of linearized set and value once.
 *
 * <p>Linearizability is compositional, so each register is checked separately. An operation without
 * a response may take effect at any time after its call, or never. If its value was never observed,
 * it is dropped, since omitting it cannot change the result.
 */
public final class Linearizability {
    /** The result of a check. */
    public enum Verdict {
        /** The history is linearizable. */
        YES,
        /** The history is not linearizable. */
        NO,
        /** The search reached its step limit. */
        UNDECIDED
    }

    /** The initial capacity for concurrent operations. */
    private static final int INITIAL_CANDIDATES = 16;

    private final Operation[] completed; // sorted by call time
    private final Operation[] pending; // without a response
    private final BitSet linearized = new BitSet();
    private final BitSet usedPending = new BitSet();
    private final Set<State> visited = new HashSet<>();
    private String value;
    private int first; // all earlier completed operations are linearized
    private int remaining;

    /** The memoization key: equal states have the same possible continuations. */
    private record State(int first, BitSet linearized, BitSet usedPending, String value) {}

    /**
     * A backtracking point: the candidates, the next one to try, and the value before the choice.
     */
    private static final class Node {
        final int[] candidates;
        final String valueBefore;
        int next;

        Node(int[] candidates, String valueBefore) {
            this.candidates = candidates;
            this.valueBefore = valueBefore;
        }
    }

    private Linearizability(String initial, List<Operation> operations) {
        Comparator<Operation> byCall = Comparator.comparingLong(Operation::calledNanos);
        this.completed =
                operations.stream()
                        .filter(Operation::acknowledged)
                        .sorted(byCall)
                        .toArray(Operation[]::new);
        this.pending = observedPending(operations);
        this.value = initial;
        this.remaining = completed.length;
    }

    /**
     * Checks the history of one register.
     *
     * @param initial the register's initial value
     * @param operations in any order
     * @param maxSteps the step limit of the search
     */
    public static Verdict check(String initial, List<Operation> operations, long maxSteps) {
        return new Linearizability(initial, operations).search(maxSteps);
    }

    /**
     * The operations without a response whose value was observed, directly or through other such
     * operations.
     */
    private static Operation[] observedPending(List<Operation> operations) {
        List<Operation> needed =
                new ArrayList<>(operations.stream().filter(Operation::acknowledged).toList());
        List<Operation> unanswered =
                new ArrayList<>(
                        operations.stream()
                                .filter(operation -> !operation.acknowledged())
                                .toList());
        List<Operation> pending = new ArrayList<>();
        boolean more = true;
        while (more) {
            Set<String> values = observedValues(needed);
            List<Operation> found =
                    unanswered.stream()
                            .filter(operation -> values.contains(writtenValue(operation.action())))
                            .toList();
            unanswered.removeAll(found);
            needed.addAll(found);
            pending.addAll(found);
            more = !found.isEmpty();
        }
        return pending.toArray(Operation[]::new);
    }

    /** The values that these operations observed. */
    static Set<String> observedValues(List<Operation> operations) {
        Set<String> values = new HashSet<>();
        for (Operation operation : operations) {
            switch (operation.action()) {
                case RegisterAction.Read(String value) -> values.add(value);
                case RegisterAction.Swap(String expected, _) -> values.add(expected);
                case RegisterAction.Write _ -> {}
            }
        }
        return values;
    }

    /** The value that the action writes; null for a read. */
    static @Nullable String writtenValue(RegisterAction action) {
        return switch (action) {
            case RegisterAction.Read _ -> null;
            case RegisterAction.Write(String value) -> value;
            case RegisterAction.Swap(_, String value) -> value;
        };
    }

    private Verdict search(long maxSteps) {
        Deque<Node> path = new ArrayDeque<>();
        path.push(new Node(candidates(), value));
        for (long step = 0; remaining > 0; step++) {
            if (step >= maxSteps) {
                return Verdict.UNDECIDED;
            }
            Node node = path.element();
            if (node.next == node.candidates.length) {
                path.pop();
                if (path.isEmpty()) {
                    return Verdict.NO;
                }
                undo(path.element());
            } else if (tryApply(node.candidates[node.next++])) {
                path.push(new Node(candidates(), value));
            }
        }
        return Verdict.YES;
    }

    /** Resolves a candidate index; negative indexes ({@code ~i}) denote pending operations. */
    private Operation operationAt(int candidate) {
        return candidate >= 0 ? completed[candidate] : pending[~candidate];
    }

    /**
     * The operations that may be linearized next: those called before the earliest outstanding
     * response. A read of the current value changes nothing, so it is returned as the only
     * candidate.
     */
    private int[] candidates() {
        long bound = Operation.NEVER;
        for (int i = first; i < completed.length && completed[i].calledNanos() <= bound; i++) {
            if (!linearized.get(i)) {
                bound = Math.min(bound, completed[i].returnedNanos());
            }
        }
        int[] result = new int[pending.length + INITIAL_CANDIDATES];
        int count = 0;
        for (int i = first; i < completed.length && completed[i].calledNanos() <= bound; i++) {
            if (!linearized.get(i)) {
                if (completed[i].action().equals(new RegisterAction.Read(value))) {
                    return new int[] {i};
                }
                if (count == result.length - pending.length) {
                    result = Arrays.copyOf(result, count * 2 + pending.length);
                }
                result[count++] = i;
            }
        }
        for (int i = 0; i < pending.length; i++) {
            if (!usedPending.get(i) && pending[i].calledNanos() <= bound) {
                result[count++] = ~i;
            }
        }
        return Arrays.copyOf(result, count);
    }

    /** Linearizes a candidate if it is legal and leads to an unvisited state. */
    private boolean tryApply(int candidate) {
        String next = valueAfter(operationAt(candidate).action());
        if (next == null) {
            return false;
        }
        int firstBefore = first;
        String valueBefore = value;
        mark(candidate, true);
        while (linearized.get(first)) {
            first++;
        }
        value = next;
        BitSet rest = linearized.get(first, completed.length);
        if (visited.add(new State(first, rest, (BitSet) usedPending.clone(), value))) {
            return true;
        }
        mark(candidate, false);
        first = firstBefore;
        value = valueBefore;
        return false;
    }

    private void undo(Node node) {
        int candidate = node.candidates[node.next - 1];
        mark(candidate, false);
        if (candidate >= 0) {
            first = Math.min(first, candidate);
        }
        value = node.valueBefore;
    }

    private void mark(int candidate, boolean applied) {
        if (candidate >= 0) {
            linearized.set(candidate, applied);
            remaining += applied ? -1 : 1;
        } else {
            usedPending.set(~candidate, applied);
        }
    }

    /** The value after the action; null if the action contradicts the current value. */
    private @Nullable String valueAfter(RegisterAction action) {
        return switch (action) {
            case RegisterAction.Read(String read) -> read.equals(value) ? value : null;
            case RegisterAction.Write(String written) -> written;
            case RegisterAction.Swap(String expected, String written) ->
                    expected.equals(value) ? written : null;
        };
    }
}
