package coop.sahkar.deploy.terminal;

import java.util.Arrays;
import java.util.List;

/** Nearest-rank quantiles of measured values. */
public final class Quantiles {
    private Quantiles() {}

    /**
     * The smallest value that the given fraction of the values do not exceed.
     *
     * @param fraction greater than 0; 1 gives the maximum
     * @return 0 if there are no values
     */
    public static double of(double fraction, double... values) {
        double[] sorted = values.clone();
        Arrays.sort(sorted);
        return sorted.length == 0 ? 0 : sorted[(int) Math.ceil(fraction * sorted.length) - 1];
    }

    /** The same quantile for a list. */
    public static double of(double fraction, List<? extends Number> values) {
        return of(fraction, values.stream().mapToDouble(Number::doubleValue).toArray());
    }
}
