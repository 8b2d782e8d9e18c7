package coop.sahkar.deploy.lab.common;

import java.util.Arrays;
import java.util.List;

/** Computes the median of a few measurements. */
public final class Medians {
    private Medians() {}

    public static double of(List<Double> values) {
        return of(values.stream().mapToDouble(Double::doubleValue).toArray());
    }

    /** Returns the median; for an even count, the mean of the two middle values. */
    public static double of(double... values) {
        if (values.length == 0) {
            throw new IllegalArgumentException("no measurements");
        }
        double[] sorted = values.clone();
        Arrays.sort(sorted);
        int middle = sorted.length / 2;
        return sorted.length % 2 == 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2;
    }
}
