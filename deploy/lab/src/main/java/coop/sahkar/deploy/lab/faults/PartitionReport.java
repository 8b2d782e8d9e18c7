package coop.sahkar.deploy.lab.faults;

import coop.sahkar.deploy.terminal.Table;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/**
 * The clients' results on replicated registers while the coordinators were partitioned.
 *
 * @param coordinators the number of coordinators
 * @param clients the number of concurrent clients
 * @param partitions per partition kind, the milliseconds until the first write sent after its start
 *     was acknowledged
 * @param calls the call counts
 * @param checkResult the result of the linearizability check
 */
public record PartitionReport(
        int coordinators,
        int clients,
        Map<PartitionKind, List<Double>> partitions,
        Calls calls,
        CheckResult checkResult) {

    /**
     * The clients' call counts.
     *
     * @param total all calls
     * @param acknowledged the successful calls
     * @param unknown the calls without a response, which may have taken effect
     * @param refused the calls that had no effect
     * @param registers the number of registers
     * @param operations the operations on them; one call may be several, as when all settings are
     *     read
     */
    public record Calls(
            long total,
            long acknowledged,
            long unknown,
            long refused,
            int registers,
            long operations) {}

    /**
     * The result of the linearizability check.
     *
     * @param violations a minimal counterexample for each register that is not linearizable
     * @param undecided the number of registers whose search hit the step limit
     */
    public record CheckResult(List<String> violations, int undecided) {
        /** Whether every register was linearizable. */
        public boolean linearizable() {
            return violations.isEmpty() && undecided == 0;
        }
    }

    /** Formats the report for the terminal. */
    public String table() {
        Table table =
                new Table("PARTITION", "TIMES", "MS UNTIL A WRITE: SHORTEST", "MEDIAN", "LONGEST");
        partitions.forEach((partition, millis) -> {
            List<Double> sorted = millis.stream().sorted().toList();
            if (!sorted.isEmpty()) {
                table.row(
                        partition.description(),
                        sorted.size(),
                        formatMillis(sorted.getFirst()),
                        formatMillis(sorted.get(sorted.size() / 2)),
                        formatMillis(sorted.getLast()));
            }
        });
        return ("%d coordinators, %d clients%n"
                        + "calls: %d, %d acknowledged, %d with an unknown outcome, %d refused%n"
                        + "%d operations on %d registers: %s%n%n%s")
                .formatted(
                        coordinators,
                        clients,
                        calls.total(),
                        calls.acknowledged(),
                        calls.unknown(),
                        calls.refused(),
                        calls.operations(),
                        calls.registers(),
                        verdict(),
                        table);
    }

    private String verdict() {
        if (!checkResult.violations().isEmpty()) {
            return "NOT LINEARIZABLE\n" + String.join("\n", checkResult.violations());
        }
        return checkResult.undecided() == 0
                ? "linearizable"
                : "undecided for %d".formatted(checkResult.undecided());
    }

    /** The fields for JSON output. */
    public Map<String, Object> values() {
        Map<String, Object> values = new LinkedHashMap<>();
        values.put("coordinators", coordinators);
        values.put("clients", clients);
        partitions.forEach((partition, millis) -> {
            String name = partition.name().toLowerCase(Locale.ROOT);
            values.put("cuts_" + name, millis.size());
            values.put(
                    "longest_until_write_millis_" + name,
                    millis.isEmpty() ? 0 : Collections.max(millis));
        });
        values.put("calls", calls.total());
        values.put("acknowledged", calls.acknowledged());
        values.put("unknown", calls.unknown());
        values.put("refused", calls.refused());
        values.put("registers", calls.registers());
        values.put("operations", calls.operations());
        values.put("linearizable", checkResult.linearizable());
        values.put("undecided", checkResult.undecided());
        values.put("faults", checkResult.violations());
        return values;
    }

    private static String formatMillis(double millis) {
        return String.format(Locale.ROOT, "%.0f", millis);
    }
}
