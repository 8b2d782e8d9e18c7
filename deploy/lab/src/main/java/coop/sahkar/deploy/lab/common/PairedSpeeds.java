package coop.sahkar.deploy.lab.common;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.IntStream;

/**
 * Two speeds measured alternately, in pairs. A shared machine slows down from time to time; both
 * halves of a pair are affected alike, so the per-pair ratio is more reliable than the ratio of the
 * medians.
 *
 * @param base the baseline speeds, in tokens per second
 * @param other the compared speeds, one per baseline
 */
public record PairedSpeeds(List<Double> base, List<Double> other) {
    private static final double FIRST_QUARTILE = 0.25;
    private static final double THIRD_QUARTILE = 0.75;

    public PairedSpeeds {
        base = List.copyOf(base);
        other = List.copyOf(other);
        if (base.size() != other.size() || base.isEmpty()) {
            throw new IllegalArgumentException(
                    "%d baseline measurements but %d others".formatted(base.size(), other.size()));
        }
    }

    double baseMedian() {
        return Medians.of(base);
    }

    public double otherMedian() {
        return Medians.of(other);
    }

    /** The median of the per-pair ratios {@code other / base}. */
    public double ratio() {
        return quantile(0.5);
    }

    /** A quantile of the per-pair ratios, linearly interpolated. */
    double quantile(double fraction) {
        double[] sorted =
                IntStream.range(0, base.size())
                        .mapToDouble(i -> other.get(i) / base.get(i))
                        .sorted()
                        .toArray();
        double rank = fraction * (sorted.length - 1);
        int below = (int) rank;
        int above = Math.min(below + 1, sorted.length - 1);
        return sorted[below] + (rank - below) * (sorted[above] - sorted[below]);
    }

    /**
     * The cells of a table row: label, both medians, the ratio, its quartiles and the number of
     * pairs.
     */
    public Object[] cells(String label) {
        return new Object[] {
            label,
            formatSpeed(baseMedian()),
            formatSpeed(otherMedian()),
            formatRatio(ratio()),
            "%s to %s"
                    .formatted(
                            formatRatio(quantile(FIRST_QUARTILE)),
                            formatRatio(quantile(THIRD_QUARTILE))),
            base.size()
        };
    }

    /** The fields for JSON output. */
    public Map<String, Object> values() {
        Map<String, Object> values = new LinkedHashMap<>();
        values.put("base", baseMedian());
        values.put("other", otherMedian());
        values.put("ratio", ratio());
        values.put("ratio_quartile_1", quantile(FIRST_QUARTILE));
        values.put("ratio_quartile_3", quantile(THIRD_QUARTILE));
        values.put("base_all", base);
        values.put("other_all", other);
        return values;
    }

    private static String formatSpeed(double value) {
        return String.format(Locale.ROOT, "%.1f", value);
    }

    private static String formatRatio(double value) {
        return String.format(Locale.ROOT, "%.2f", value);
    }
}
