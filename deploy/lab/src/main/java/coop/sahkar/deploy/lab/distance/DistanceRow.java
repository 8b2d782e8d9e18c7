package coop.sahkar.deploy.lab.distance;

import coop.sahkar.deploy.terminal.Table;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/**
 * The results for one kind of text at one temperature. The component names are JSON keys.
 *
 * @param tokens how many were generated with drafts
 * @param plain tokens per second without drafts
 * @param drafted tokens per second with drafts; of the slowest client, if there are several
 * @param acceptance the share of tokens that had been sent as drafts
 * @param rowsPerToken the rows sent, drafts included
 * @param bytesPerToken on all links together
 * @param others tokens per second of what else was measured, by name
 */
public record DistanceRow(
        String text,
        double temperature,
        int tokens,
        double plain,
        double drafted,
        double acceptance,
        double tokensPerRoundTrip,
        double rowsPerToken,
        double bytesPerToken,
        Map<String, Double> others) {
    static final List<Double> TEMPERATURES = List.of(0.0, 0.7);

    /** Adds up generations. The first token of each belongs to its prompt and is not counted. */
    static final class Totals {
        private int tokens;
        private int drafts;
        private int accepted;
        private long micros;
        private long bytes;

        void add(int completionTokens, int sentDrafts, int acceptedDrafts, long decodeMicros) {
            tokens += completionTokens - 1;
            drafts += sentDrafts;
            accepted += acceptedDrafts;
            micros += decodeMicros;
        }

        void addBytes(long count) {
            bytes += count;
        }

        double tokensPerSecond() {
            return tokens * 1e6 / Math.max(1, micros);
        }

        DistanceRow toRow(
                TextKind kind, double temperature, Totals plain, Map<String, Double> others) {
            double count = Math.max(1, tokens);
            int roundTrips = Math.max(1, tokens - accepted);
            return new DistanceRow(
                    kind.label(),
                    temperature,
                    tokens,
                    plain.tokensPerSecond(),
                    tokensPerSecond(),
                    accepted / count,
                    count / roundTrips,
                    (drafts + roundTrips) / count,
                    bytes / count,
                    others);
        }
    }

    /** Formats rows as a table. */
    public static String table(List<DistanceRow> rows) {
        List<String> headings =
                new ArrayList<>(
                        List.of(
                                "text",
                                "temp.",
                                "tokens",
                                "accepted",
                                "tok/trip",
                                "rows/tok",
                                "kB/tok",
                                "plain",
                                "drafts",
                                "ratio"));
        headings.addAll(rows.getFirst().others.keySet());
        Table table = new Table(headings.toArray(String[]::new));
        for (DistanceRow row : rows) {
            List<Object> cells =
                    new ArrayList<>(
                            List.of(
                                    row.text,
                                    format("%.1f", row.temperature),
                                    row.tokens,
                                    format("%.0f %%", 100 * row.acceptance),
                                    format("%.1f", row.tokensPerRoundTrip),
                                    format("%.1f", row.rowsPerToken),
                                    format("%.0f", row.bytesPerToken / 1_000),
                                    format("%.1f", row.plain),
                                    format("%.1f", row.drafted),
                                    format("%.2f", row.drafted / row.plain)));
            row.others.values().forEach(speed -> cells.add(format("%.1f", speed)));
            table.row(cells.toArray());
        }
        return table
                + "\nThe columns from 'plain' on are tokens per second, except for the ratio.\n";
    }

    private static String format(String pattern, double value) {
        return String.format(Locale.ROOT, pattern, value);
    }
}
