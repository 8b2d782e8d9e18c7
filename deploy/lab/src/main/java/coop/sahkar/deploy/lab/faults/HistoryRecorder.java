package coop.sahkar.deploy.lab.faults;

import coop.sahkar.deploy.lab.history.HistoryShrinker;
import coop.sahkar.deploy.lab.history.Linearizability;
import coop.sahkar.deploy.lab.history.Linearizability.Verdict;
import coop.sahkar.deploy.lab.history.Operation;
import coop.sahkar.deploy.lab.history.RegisterAction;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/** Records the operations of all clients on all registers, with their results. Thread-safe. */
final class HistoryRecorder {
    private static final long MAX_STEPS = 20_000_000;

    private final SortedMap<String, History> registers = new TreeMap<>(); // guarded by this
    private long calls; // guarded by this
    private long acknowledged; // guarded by this
    private long unknown; // guarded by this
    private long refused; // guarded by this
    private long lastAcknowledgedCallNanos; // guarded by this

    /** The initial value and the operations of one register. */
    private record History(String initial, List<Operation> operations) {}

    /** The outcome of one call. */
    enum Outcome {
        /** The call succeeded. */
        ACKNOWLEDGED,
        /** The call may have taken effect, or may still do so. */
        UNKNOWN,
        /** The call had no effect. */
        REFUSED
    }

    HistoryRecorder() {
        this.lastAcknowledgedCallNanos = System.nanoTime();
    }

    /** Starts the history of a register with its initial value. */
    synchronized void addRegister(String register, String initial) {
        registers.putIfAbsent(register, new History(initial, new ArrayList<>()));
    }

    synchronized void add(String register, Operation operation) {
        History history = registers.get(register);
        if (history == null) {
            throw new IllegalArgumentException("unknown register " + register);
        }
        history.operations().add(operation);
        if (operation.acknowledged() && !(operation.action() instanceof RegisterAction.Read)) {
            lastAcknowledgedCallNanos =
                    Math.max(lastAcknowledgedCallNanos, operation.calledNanos());
        }
    }

    /** Counts one call, which may comprise several operations. */
    synchronized void count(Outcome outcome) {
        calls++;
        switch (outcome) {
            case ACKNOWLEDGED -> acknowledged++;
            case UNKNOWN -> unknown++;
            case REFUSED -> refused++;
        }
    }

    /** True if a write that was sent after the given time has been acknowledged. */
    synchronized boolean wroteSince(long nanos) {
        return lastAcknowledgedCallNanos - nanos > 0;
    }

    /** The call counts so far. */
    synchronized PartitionReport.Calls calls() {
        long operations =
                registers.values().stream().mapToLong(history -> history.operations().size()).sum();
        return new PartitionReport.Calls(
                calls, acknowledged, unknown, refused, registers.size(), operations);
    }

    /** Checks every register's history for linearizability. */
    PartitionReport.CheckResult checkLinearizability() {
        SortedMap<String, History> snapshot;
        synchronized (this) {
            snapshot = new TreeMap<>(registers);
        }
        List<String> violations = new ArrayList<>();
        int undecided = 0;
        for (Map.Entry<String, History> register : snapshot.entrySet()) {
            String initial = register.getValue().initial();
            List<Operation> operations = register.getValue().operations();
            Verdict verdict = Linearizability.check(initial, operations, MAX_STEPS);
            if (verdict == Verdict.UNDECIDED) {
                undecided++;
            } else if (verdict == Verdict.NO) {
                violations.add(
                        "%s, initially %s:%n%s"
                                .formatted(
                                        register.getKey(),
                                        initial.isEmpty() ? "unset" : initial,
                                        HistoryShrinker.format(
                                                HistoryShrinker.shrink(
                                                        initial, operations, MAX_STEPS))));
            }
        }
        return new PartitionReport.CheckResult(violations, undecided);
    }
}
