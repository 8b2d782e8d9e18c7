package coop.sahkar.worker.engine.batch;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.function.IntToLongFunction;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class BatchWidthTunerTest {
    private static final int SESSIONS = 16;
    private static final int NARROW = 4;
    private static final int WIDE = 8;
    private static final int BATCHES = 4_000;

    private final BatchWidthTuner tuner = new BatchWidthTuner();
    private long now = 1;

    /**
     * Runs batches whose duration depends on their width, and returns the fraction of rows that
     * were in wide batches.
     */
    private double wideShare(IntToLongFunction nanos) {
        long wide = 0;
        long all = 0;
        for (int i = 0; i < BATCHES; i++) {
            int rows = tuner.choose(NARROW, WIDE);
            now += nanos.applyAsLong(rows);
            tuner.onBatch(rows, SESSIONS, now);
            all += rows;
            wide += rows == WIDE ? rows : 0;
        }
        return (double) wide / all;
    }

    @ParameterizedTest
    @CsvSource({"1000, 1500, 0.9, 1", "1000, 2500, 0, 0.1", "10, 10, 0.9, 1"})
    void theFasterWidthIsUsedForNearlyAllRows(
            long narrowNanos, long wideNanos, double minShare, double maxShare) {
        assertThat(wideShare(rows -> rows == WIDE ? wideNanos : narrowNanos))
                .isBetween(minShare, maxShare);
    }

    @Test
    void adaptsWhenTheOtherWidthBecomesFaster() {
        assertThat(wideShare(rows -> rows == WIDE ? 3_000 : 1_000)).isLessThan(0.1);
        assertThat(wideShare(_ -> 1_000)).isGreaterThan(0.7);
    }

    @Test
    void toleratesAStoppedClock() {
        wideShare(_ -> 0);
        assertThat(tuner.choose(NARROW, WIDE)).isIn(NARROW, WIDE);
    }

    @Test
    void equalWidthsNeedNoTuning() {
        for (int i = 0; i < BATCHES; i++) {
            assertThat(tuner.choose(2, 2)).isEqualTo(2);
            tuner.onBatch(2, 4, ++now);
        }
    }
}
