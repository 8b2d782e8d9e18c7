package coop.sahkar.worker.engine;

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

    private final BatchWidthTuner width = new BatchWidthTuner();
    private long now = 1;

    /** Feeds batches that take so long, by their width; the share of the rows that were wide. */
    private double wideShare(IntToLongFunction nanos) {
        long wide = 0;
        long all = 0;
        for (int i = 0; i < BATCHES; i++) {
            int rows = width.choose(NARROW, WIDE);
            now += nanos.applyAsLong(rows);
            width.onBatch(rows, SESSIONS, now);
            all += rows;
            wide += rows == WIDE ? rows : 0;
        }
        return (double) wide / all;
    }

    @ParameterizedTest
    @CsvSource({"1000, 1500, 0.9, 1", "1000, 2500, 0, 0.1", "10, 10, 0.9, 1"})
    void theFasterWidthIsUsedForNearlyAll(
            long narrowNanos, long wideNanos, double least, double most) {
        assertThat(wideShare(rows -> rows == WIDE ? wideNanos : narrowNanos))
                .isBetween(least, most);
    }

    @Test
    void whatBecomesFasterIsFoundOut() {
        assertThat(wideShare(rows -> rows == WIDE ? 3_000 : 1_000)).isLessThan(0.1);
        assertThat(wideShare(_ -> 1_000)).isGreaterThan(0.7);
    }

    @Test
    void aClockThatStandsStillDoesNoHarm() {
        wideShare(_ -> 0);
        assertThat(width.choose(NARROW, WIDE)).isIn(NARROW, WIDE);
    }

    @Test
    void withoutAChoiceNothingIsTried() {
        for (int i = 0; i < BATCHES; i++) {
            assertThat(width.choose(2, 2)).isEqualTo(2);
            width.onBatch(2, 4, ++now);
        }
    }
}
