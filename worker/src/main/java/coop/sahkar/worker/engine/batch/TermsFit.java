package coop.sahkar.worker.engine.batch;

import coop.sahkar.worker.stage.StageTimes.Terms;

/** Fits the terms of a batch's time by weighted, non-negative least squares. */
final class TermsFit {
    private static final int TERMS = 3;
    private static final int MAX_ITERATIONS = 2_000;
    private static final double TOLERANCE = 1e-10;

    private final double[][] products = new double[TERMS][TERMS];
    private final double[] targets = new double[TERMS];

    /** Adds the equation that the terms, multiplied by these factors, sum to {@code nanos}. */
    void add(double weight, double nanos, double... factors) {
        for (int i = 0; i < TERMS; i++) {
            targets[i] += weight * factors[i] * nanos;
            for (int j = 0; j < TERMS; j++) {
                products[i][j] += weight * factors[i] * factors[j];
            }
        }
    }

    /** Solves by coordinate descent. Each term must occur in an equation. */
    Terms solve(Terms start) {
        double[] terms = {start.batchNanos(), start.rowNanos(), start.attentionNanos()};
        double gain = 1;
        for (int iteration = 0; iteration < MAX_ITERATIONS && gain > TOLERANCE; iteration++) {
            gain = 0;
            for (int i = 0; i < TERMS; i++) {
                double residual = targets[i];
                for (int j = 0; j < TERMS; j++) {
                    residual -= products[i][j] * terms[j];
                }
                double step = Math.max(-terms[i], residual / products[i][i]);
                terms[i] += step;
                gain += step * step * products[i][i];
            }
        }
        return new Terms(terms[0], terms[1], terms[2]);
    }
}
