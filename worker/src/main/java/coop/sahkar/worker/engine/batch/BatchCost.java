package coop.sahkar.worker.engine.batch;

import coop.sahkar.worker.stage.StageTimes;
import coop.sahkar.worker.stage.StageTimes.Terms;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;

/**
 * Learns a stage's {@link StageTimes} from its batches. Batches of similar size and depth share a
 * moving average, so that thousands of decode steps do not displace the few batches that show what
 * a row costs.
 */
final class BatchCost {
    /** With fewer rows, llama.cpp computes weights in RAM on the CPU instead of uploading them. */
    private static final int MIN_UPLOAD_ROWS = 32;

    /** A row's time before any is measured. Only its ratio to a batch's time matters. */
    private static final double ASSUMED_ROW_NANOS = 250_000;

    /** Until it is measured, a batch that uploads no weights costs as much as this many rows. */
    private static final int ASSUMED_BATCH_ROWS = 16;

    /**
     * The weight of such an assumption, beside 1 for a batch. It decides what the batches leave
     * open.
     */
    private static final double PRIOR_WEIGHT = 0.003;

    /** Attention is assumed to cost about as much as the rest of a row at this depth, at most. */
    private static final int PRIOR_DEPTH = 4096;

    /** Sizes and depths within a factor of two share an average; so do all depths below this. */
    private static final int SHALLOW_DEPTH = 256;

    /** The batches in a moving average. */
    private static final int WINDOW = 4;

    /** An average weighs this much of the next more recent one. */
    private static final double DECAY = 0.85;

    /** A batch that is off by this factor is an outlier. A whole window of them is a new speed. */
    private static final double OUTLIER_FACTOR = 2;

    /** A batch counts as at most this many times as slow as those like it. */
    private static final double MAX_RISE = 1.2;

    /** While narrow batches show nothing new, the terms are fitted once in this many. */
    private static final int FIT_INTERVAL = 16;

    private record Bucket(int rows, int depth) {}

    private static final class Average {
        double rows;
        double attention;
        double nanos;
        int count;
    }

    private record Sample(int rows, double depth, double nanos) {
        Bucket bucket() {
            return new Bucket(
                    Integer.highestOneBit(rows),
                    Integer.highestOneBit((int) depth / SHALLOW_DEPTH));
        }
    }

    private final boolean uploadsWeights;

    /** The most recently used first. */
    private final SequencedMap<Bucket, Average> narrow = new LinkedHashMap<>();

    private final SequencedMap<Bucket, Average> wide = new LinkedHashMap<>();
    private final List<Sample> outliers = new ArrayList<>();
    private StageTimes times;
    private StageTimes beforeOutliers;
    private int unfitted;

    BatchCost(int maxRows, boolean uploadsWeights) {
        this.uploadsWeights = uploadsWeights;
        Terms assumed =
                new Terms(
                        ASSUMED_ROW_NANOS * (uploadsWeights ? maxRows : ASSUMED_BATCH_ROWS),
                        ASSUMED_ROW_NANOS,
                        0);
        times =
                new StageTimes(
                        assumed,
                        assumed,
                        uploadsWeights ? MIN_UPLOAD_ROWS : StageTimes.TILE_ROWS,
                        maxRows,
                        false);
        beforeOutliers = times;
    }

    StageTimes times() {
        return times;
    }

    /** True once a batch as small as a decode step's was measured. */
    boolean knowsNarrowBatches() {
        return !narrow.isEmpty();
    }

    /**
     * Records a batch.
     *
     * @param depth the mean position of its rows
     */
    void record(int rows, double depth, long nanos) {
        Sample sample = new Sample(rows, depth, (double) Math.max(1, nanos));
        beforeOutliers = outliers.isEmpty() ? times : beforeOutliers;
        double ratio = sample.nanos / beforeOutliers.nanos(rows, depth);
        // The first batch of its size may only show that an assumption was wrong.
        boolean comparable = !outliers.isEmpty() || averagesOf(rows).containsKey(sample.bucket());
        if (comparable && Math.max(ratio, 1 / ratio) > OUTLIER_FACTOR) {
            outliers.add(sample);
        } else {
            outliers.clear();
        }
        if (outliers.size() == WINDOW) {
            narrow.clear();
            wide.clear();
            outliers.forEach(this::add);
            outliers.clear();
            fit();
        } else if (add(sample).count < WINDOW
                || rows >= times.minWideRows()
                || ++unfitted >= FIT_INTERVAL) {
            fit();
        }
    }

    private SequencedMap<Bucket, Average> averagesOf(int rows) {
        return rows < times.minWideRows() ? narrow : wide;
    }

    private Average add(Sample sample) {
        Bucket bucket = sample.bucket();
        Average average = averagesOf(sample.rows).computeIfAbsent(bucket, _ -> new Average());
        averagesOf(sample.rows).putFirst(bucket, average);
        // Disturbances only slow a batch down: a far faster one is believed, a slower one is
        // capped.
        average.count =
                OUTLIER_FACTOR * sample.nanos < average.nanos
                        ? 1
                        : Math.min(WINDOW, average.count + 1);
        double nanos =
                average.count == 1
                        ? sample.nanos
                        : Math.min(
                                sample.nanos,
                                MAX_RISE * average.nanos * Math.max(1, sample.rows / average.rows));
        average.rows += (sample.rows - average.rows) / average.count;
        average.attention +=
                (StageTimes.attentionRows(sample.rows) * sample.depth - average.attention)
                        / average.count;
        average.nanos += (nanos - average.nanos) / average.count;
        return average;
    }

    private void fit() {
        unfitted = 0;
        Terms narrowTerms =
                narrow.isEmpty()
                        ? times.narrow()
                        : fit(
                                narrow,
                                times.narrow(),
                                0,
                                1,
                                wide.isEmpty() ? 0 : times.wide().attentionNanos());
        Terms wideTerms = wideTerms(narrowTerms);
        times =
                new StageTimes(
                        narrow.isEmpty() ? wideTerms : narrowTerms,
                        wideTerms,
                        times.minWideRows(),
                        times.maxRows(),
                        true);
    }

    private Terms wideTerms(Terms narrowTerms) {
        if (uploadsWeights) {
            double upload = narrowTerms.batchNanos() + MIN_UPLOAD_ROWS * narrowTerms.rowNanos();
            return wide.isEmpty()
                    ? new Terms(upload, upload / times.maxRows(), 0)
                    : fit(wide, times.wide(), 0, times.maxRows(), 0);
        }
        if (narrow.isEmpty()) {
            return fit(wide, times.wide(), 0, ASSUMED_BATCH_ROWS, 0);
        }
        // Single tokens show only the sum of the two narrow terms, so that is what a batch and one
        // row cost.
        return wide.isEmpty()
                ? new Terms(narrowTerms.batchNanos(), narrowTerms.rowNanos(), 0)
                : fit(wide, times.wide(), narrowTerms.batchNanos() + narrowTerms.rowNanos(), -1, 0);
    }

    /**
     * Minimizes the relative errors. Where the batches are too alike to tell, a batch costs {@code
     * batchNanos} plus {@code batchRows} rows, and attention {@code attentionNanos}.
     */
    private static Terms fit(
            SequencedMap<Bucket, Average> averages,
            Terms start,
            double batchNanos,
            int batchRows,
            double attentionNanos) {
        TermsFit fit = new TermsFit();
        Average smallest = averages.firstEntry().getValue();
        double recency = 1;
        for (Average each : averages.values()) {
            fit.add(
                    recency * each.count / (each.nanos * each.nanos),
                    each.nanos,
                    1,
                    each.rows,
                    each.attention);
            recency *= DECAY;
            smallest = each.rows < smallest.rows ? each : smallest;
        }
        double weight = PRIOR_WEIGHT / (smallest.nanos * smallest.nanos);
        double attention = smallest.rows * PRIOR_DEPTH;
        fit.add(weight, batchNanos, 1, -batchRows, 0);
        fit.add(weight, attention * attentionNanos, 0, 0, attention);
        return fit.solve(start);
    }
}
