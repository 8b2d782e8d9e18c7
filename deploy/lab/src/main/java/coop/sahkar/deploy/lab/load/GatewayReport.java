package coop.sahkar.deploy.lab.load;

import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.proto.ByteSizes;
import java.util.List;
import java.util.Locale;

/**
 * Results of the gateway load test. The clients and the fake head run in the gateway's process, so
 * the memory figures include them. The component names are JSON keys.
 *
 * @param connections the number of concurrent clients
 * @param slow the number of stalled clients added in the last phase
 * @param perSecond tokens per second of each response
 * @param alone latencies with one client
 * @param many latencies with all clients
 * @param besideSlow latencies with all clients plus the stalled ones
 * @param heapPerStreamBytes live heap per open stream, counting both ends
 * @param heapPerSlowBytes live heap per stalled stream
 * @param heldBackBytes the most text that the head sent to one stalled client, including socket
 *     buffers
 * @param residentBytes resident memory of the process at the end; 0 if unknown
 * @param peakResidentBytes peak resident memory of the process; 0 if unknown
 * @param suspicions how often a silent head was wrongly considered lost and the generation resumed
 * @param faults the first few errors
 */
public record GatewayReport(
        int connections,
        int slow,
        int perSecond,
        Latencies alone,
        Latencies many,
        Latencies besideSlow,
        long heapPerStreamBytes,
        long heapPerSlowBytes,
        long heldBackBytes,
        long residentBytes,
        long peakResidentBytes,
        int suspicions,
        List<String> faults) {

    /**
     * Head-to-client token latencies of a set of concurrent responses.
     *
     * @param whole responses in which every token arrived exactly once
     * @param tokens the number of tokens timed
     * @param p50Micros the median latency
     * @param p99Micros the 99th percentile
     * @param worstMicros the maximum
     */
    public record Latencies(
            int whole, int tokens, double p50Micros, double p99Micros, double worstMicros) {
        /**
         * Summarizes the samples.
         *
         * @param delayNanos sorted in ascending order
         */
        static Latencies of(int whole, long[] delayNanos) {
            return new Latencies(
                    whole,
                    delayNanos.length,
                    percentileMicros(delayNanos, 50),
                    percentileMicros(delayNanos, 99),
                    percentileMicros(delayNanos, 100));
        }

        private static double percentileMicros(long[] sorted, int percent) {
            if (sorted.length == 0) {
                return Double.NaN;
            }
            int index = (int) ((long) sorted.length * percent / 100);
            return sorted[Math.min(sorted.length - 1, index)] / 1e3;
        }
    }

    /** Formats the results for the terminal. */
    public String table() {
        Table latencies =
                new Table(
                        "clients",
                        "complete responses",
                        "tokens",
                        "p50, ms",
                        "p99, ms",
                        "slowest, ms");
        addRow(latencies, "1", alone);
        addRow(latencies, "%,d".formatted(connections), many);
        addRow(latencies, "%,d plus %,d stalled".formatted(connections, slow), besideSlow);
        StringBuilder text = new StringBuilder();
        text.append(
                "Token latency from head to client, at %d tokens per second per stream:%n%n%s%n"
                        .formatted(perSecond, latencies));
        appendLine(text, "live heap per open stream", ByteSizes.format(heapPerStreamBytes));
        appendLine(text, "live heap per stalled stream", ByteSizes.format(heapPerSlowBytes));
        appendLine(text, "max text buffered per stalled stream", ByteSizes.format(heldBackBytes));
        appendLine(text, "resident memory", ByteSizes.format(residentBytes));
        appendLine(text, "peak resident memory", ByteSizes.format(peakResidentBytes));
        appendLine(text, "heads wrongly considered lost", suspicions);
        appendLine(text, "faults", faults.size());
        faults.forEach(error -> text.append("  ").append(error).append('\n'));
        return text.toString();
    }

    private static void addRow(Table table, String clients, Latencies latencies) {
        table.row(
                clients,
                "%,d".formatted(latencies.whole()),
                "%,d".formatted(latencies.tokens()),
                formatMillis(latencies.p50Micros()),
                formatMillis(latencies.p99Micros()),
                formatMillis(latencies.worstMicros()));
    }

    private static String formatMillis(double micros) {
        return String.format(Locale.ROOT, "%.2f", micros / 1e3);
    }

    private static void appendLine(StringBuilder text, String label, Object value) {
        text.append(String.format(Locale.ROOT, "%-38s %12s%n", label, value));
    }
}
