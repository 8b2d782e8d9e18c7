package coop.sahkar.worker.cpu;

import static coop.sahkar.worker.cpu.ThreadTuner.MAX_RETRY_NANOS;
import static coop.sahkar.worker.cpu.ThreadTuner.WINDOW_NANOS;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ThreadTunerTest {
    private static final long BATCH_NANOS = WINDOW_NANOS / 5;

    private double free;
    private long now;

    @ParameterizedTest(name = "{0}")
    @CsvSource({
        "an idle machine, 8, 7.9, 8, 8",
        "an owner with one busy thread, 2, 1.3, 1, 1",
        "an owner with one busy thread of many, 8, 7.5, 7, 7",
        "other workers that compile their code, 2, 1.5, 0.5, 2",
        "an owner who takes half, 8, 4.2, 4, 4",
        "an owner who takes nearly all, 8, 0.3, 0.1, 1",
        "threads that wait for a GPU, 8, 3, 7.8, 8",
        "workers that take turns, 2, 1.9, 0.7, 2"
    })
    void keepsTheThreadsThatGetACore(
            String description, int max, double obtained, double freeProcessors, int expected) {
        ThreadTuner tuner = new ThreadTuner(max, () -> freeProcessors);
        tuner.onBatch(WINDOW_NANOS, (long) (obtained * WINDOW_NANOS), WINDOW_NANOS);
        assertThat(tuner.threads(WINDOW_NANOS)).as(description).isEqualTo(expected);
    }

    @Test
    void rarelyTriesAllThreadsBesideABusyOwnerAndReturnsToThemAfterwards() {
        ThreadTuner tuner = new ThreadTuner(4, () -> free);
        free = 2;
        int batches = (int) (10 * MAX_RETRY_NANOS / BATCH_NANOS);
        assertThat(countWithAllThreads(tuner, batches)).isBetween(10, batches / 25);

        free = 4;
        countWithAllThreads(tuner, (int) (WINDOW_NANOS / BATCH_NANOS));
        assertThat(countWithAllThreads(tuner, batches)).isEqualTo(batches);
    }

    private int countWithAllThreads(ThreadTuner tuner, int batches) {
        int count = 0;
        for (int i = 0; i < batches; i++) {
            int threads = tuner.threads(now);
            count += threads == 4 ? 1 : 0;
            now += BATCH_NANOS;
            tuner.onBatch(BATCH_NANOS, (long) (Math.min(threads, free) * BATCH_NANOS), now);
        }
        return count;
    }
}
