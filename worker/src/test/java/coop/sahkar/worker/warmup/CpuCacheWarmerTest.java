package coop.sahkar.worker.warmup;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.RejectedExecutionException;
import org.junit.jupiter.api.Test;

/**
 * The code path between two batches is warmed once it is prepared, and warming never fails the
 * caller.
 */
class CpuCacheWarmerTest {
    private final Queue<Runnable> later = new ArrayDeque<>();

    @Test
    void isPreparedOnceInTheBackgroundAndThenRuns() {
        CpuCacheWarmer warmer = new CpuCacheWarmer(later::add, () -> 0);

        assertThat(warmer.warm()).isZero();
        assertThat(warmer.warm()).isZero();
        assertThat(later).hasSize(1);
        later.remove().run();

        int first = warmer.warm();
        assertThat(first).isPositive();
        assertThat(warmer.warm()).isEqualTo(2 * first - 1);
    }

    @Test
    void aClosingWorkerSkipsTheWarmUp() {
        CpuCacheWarmer warmer =
                new CpuCacheWarmer(
                        _ -> {
                            throw new RejectedExecutionException();
                        },
                        () -> 0);

        assertThat(warmer.warm()).isZero();
        assertThat(warmer.warm()).isZero();
    }
}
