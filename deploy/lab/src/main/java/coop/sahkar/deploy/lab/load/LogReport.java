package coop.sahkar.deploy.lab.load;

import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.governance.ledger.UsageBatch;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/**
 * The measured throughput of the Raft log, and the share of it that a pool needs. The component
 * names are JSON keys.
 *
 * @param plan the size of the pool
 * @param fast each kind of command alone, at the maximum rate
 * @param beside all kinds concurrently, each at its required rate
 * @param neededPerSecond the required rate of each kind
 */
public record LogReport(
        LogBench.Plan plan,
        List<CommandStats> fast,
        List<CommandStats> beside,
        List<Double> neededPerSecond) {
    /** Assumed interval at which each worker restarts; each restart also removes another worker. */
    private static final int RESTART_SECONDS = 7_200;

    /** Interval at which a coordinator posts usage. */
    private static final int USAGE_SECONDS = 10;

    private static final int COORDINATORS = 3;

    /** Interval at which the leader replans under constant worker churn. */
    private static final double PLAN_SECONDS = 1.5;

    /** Other small commands: daily usage, keys and policy. */
    private static final double OTHER_COMMANDS_PER_SECOND = 0.2;

    /**
     * Results for one kind of command.
     *
     * @param name small (a worker registration), usage (a full batch) or placement (of all workers)
     * @param perSecond the rate of acknowledged commands
     * @param p50Millis the median time until acknowledgement
     * @param p99Millis the 99th percentile
     * @param worstMillis the maximum
     * @param count the number of commands
     */
    public record CommandStats(
            String name,
            double perSecond,
            double p50Millis,
            double p99Millis,
            double worstMillis,
            int count) {
        static CommandStats of(String name, double seconds, List<Double> millis) {
            double[] sorted = millis.stream().mapToDouble(Double::doubleValue).sorted().toArray();
            if (sorted.length == 0) {
                throw new BenchException(
                        "No command was acknowledged in %.0f s.".formatted(seconds));
            }
            return new CommandStats(
                    name,
                    sorted.length / seconds,
                    sorted[sorted.length / 2],
                    sorted[Math.min(sorted.length - 1, sorted.length * 99 / 100)],
                    sorted[sorted.length - 1],
                    sorted.length);
        }
    }

    /** Registrations and other small commands per second. */
    static double smallCommandRate(LogBench.Plan plan) {
        return 2.0 * plan.workers() / RESTART_SECONDS + OTHER_COMMANDS_PER_SECOND;
    }

    /**
     * Full batches per second in the worst case: at each coordinator every worker earns, and every
     * request comes from a different account.
     */
    static double usageBatchRate(LogBench.Plan plan) {
        double payers = (double) plan.requestsPerSecond() * USAGE_SECONDS / COORDINATORS;
        double batches = Math.ceil((plan.workers() + payers) / UsageBatch.MAX_ENTRIES);
        return COORDINATORS * batches / USAGE_SECONDS;
    }

    /** Placements per second. */
    static double placementRate() {
        return 1 / PLAN_SECONDS;
    }

    /**
     * The fraction of the log's capacity that the pool uses: required over maximum rate, summed
     * over all kinds.
     */
    public double utilization() {
        double share = 0;
        for (int i = 0; i < fast.size(); i++) {
            share += neededPerSecond.get(i) / fast.get(i).perSecond();
        }
        return share;
    }

    /** Formats the results for the terminal. */
    public String table() {
        Table table =
                new Table("COMMANDS", "PER SECOND", "NEEDED", "PART", "P50, MS", "P99", "SLOWEST");
        for (int i = 0; i < fast.size(); i++) {
            double needed = neededPerSecond.get(i);
            addRow(table, fast.get(i), needed, needed / fast.get(i).perSecond());
        }
        for (CommandStats kind : beside) {
            Object[] cells = {
                kind.name() + ", all at once",
                of(kind.perSecond()),
                "",
                "",
                of(kind.p50Millis()),
                of(kind.p99Millis()),
                of(kind.worstMillis())
            };
            table.row(cells);
        }
        return "%s%n%,d workers and %,d requests per second need %.3f of the log's capacity%n"
                .formatted(table, plan.workers(), plan.requestsPerSecond(), utilization());
    }

    private static void addRow(Table table, CommandStats kind, double needed, double share) {
        List<Object> cells = new ArrayList<>();
        cells.addAll(List.of(kind.name(), of(kind.perSecond()), "%.2f".formatted(needed)));
        cells.addAll(List.of("%.4f".formatted(share), of(kind.p50Millis())));
        cells.addAll(List.of(of(kind.p99Millis()), of(kind.worstMillis())));
        table.row(cells.toArray());
    }

    private static String of(double value) {
        return String.format(Locale.ROOT, "%.1f", value);
    }
}
