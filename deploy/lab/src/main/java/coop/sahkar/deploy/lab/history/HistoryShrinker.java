package coop.sahkar.deploy.lab.history;

import coop.sahkar.deploy.lab.history.Linearizability.Verdict;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/** Shrinks a non-linearizable history to a minimal counterexample. */
public final class HistoryShrinker {
    private final String initial;
    private final long maxSteps;

    private HistoryShrinker(String initial, long maxSteps) {
        this.initial = initial;
        this.maxSteps = maxSteps;
    }

    /**
     * Truncates the history after the first response that makes it non-linearizable, then removes
     * irrelevant operations.
     *
     * @param operations the non-linearizable history of one register
     * @param maxSteps the step limit of each linearizability check
     */
    public static List<Operation> shrink(
            String initial, List<Operation> operations, long maxSteps) {
        HistoryShrinker shrinker = new HistoryShrinker(initial, maxSteps);
        return shrinker.removeIrrelevant(shrinker.shortestPrefix(operations));
    }

    /** Formats one operation per line, with times in milliseconds since the first call. */
    public static String format(List<Operation> operations) {
        long start = operations.stream().mapToLong(Operation::calledNanos).min().orElse(0);
        return operations.stream()
                .sorted(Comparator.comparingLong(Operation::calledNanos))
                .map(operation -> "  " + operation.format(start))
                .collect(Collectors.joining("\n"));
    }

    private boolean isViolation(List<Operation> operations) {
        return Linearizability.check(initial, operations, maxSteps) == Verdict.NO;
    }

    /**
     * Finds the shortest violating prefix by binary search; later operations cannot undo a
     * violation.
     */
    private List<Operation> shortestPrefix(List<Operation> operations) {
        List<Long> returnTimes =
                operations.stream()
                        .filter(Operation::acknowledged)
                        .map(Operation::returnedNanos)
                        .sorted()
                        .toList();
        int good = -1;
        int bad = returnTimes.size() - 1;
        while (bad - good > 1) {
            int middle = (good + bad) / 2;
            if (isViolation(prefixAt(operations, returnTimes.get(middle)))) {
                bad = middle;
            } else {
                good = middle;
            }
        }
        return prefixAt(operations, returnTimes.get(bad));
    }

    /** The history as it was at the given time. */
    private static List<Operation> prefixAt(List<Operation> operations, long nanos) {
        return operations.stream()
                .filter(operation -> operation.calledNanos() <= nanos)
                .filter(operation ->
                        operation.returnedNanos() <= nanos
                                || !(operation.action() instanceof RegisterAction.Read))
                .map(operation ->
                        operation.returnedNanos() <= nanos
                                ? operation
                                : operation.withoutResponse())
                .toList();
    }

    /**
     * Removes reads and unobserved writes, in large chunks first and then one by one. Such a
     * removal can make a history linearizable, but never introduces a violation.
     */
    private List<Operation> removeIrrelevant(List<Operation> operations) {
        List<Operation> kept =
                operations.stream()
                        .sorted(Comparator.comparingLong(Operation::calledNanos))
                        .toList();
        int size = Math.max(1, kept.size() / 2);
        while (true) {
            int before = kept.size();
            kept = removeChunks(kept, size);
            if (size > 1) {
                size /= 2;
            } else if (kept.size() == before) {
                return kept;
            }
        }
    }

    private List<Operation> removeChunks(List<Operation> operations, int size) {
        List<Operation> kept = operations;
        int from = 0;
        while (from < kept.size()) {
            int to = Math.min(kept.size(), from + size);
            List<Operation> remaining = new ArrayList<>(kept.subList(0, from));
            remaining.addAll(kept.subList(to, kept.size()));
            if (isUnobserved(kept.subList(from, to), remaining) && isViolation(remaining)) {
                kept = remaining;
            } else {
                from = to;
            }
        }
        return kept;
    }

    /** True if none of the other operations observed a value that these wrote. */
    private static boolean isUnobserved(List<Operation> chunk, List<Operation> others) {
        Set<String> values = Linearizability.observedValues(others);
        return chunk.stream()
                .map(operation -> Linearizability.writtenValue(operation.action()))
                .noneMatch(written -> written != null && values.contains(written));
    }
}
