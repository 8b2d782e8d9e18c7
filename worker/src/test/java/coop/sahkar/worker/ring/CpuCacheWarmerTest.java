package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.RejectedExecutionException;
import org.junit.jupiter.api.Test;

/** The way between two batches is gone through once it is prepared, and never fails its caller. */
class CpuCacheWarmerTest {
    private final Queue<Runnable> later = new ArrayDeque<>();

    @Test
    void itIsPreparedElsewhereOnceAndThenGoneThrough() {
        CpuCacheWarmer path = new CpuCacheWarmer(later::add, () -> 0);

        assertThat(path.warm()).isZero();
        assertThat(path.warm()).isZero();
        assertThat(later).hasSize(1);
        later.remove().run();

        int first = path.warm();
        assertThat(first).isPositive();
        assertThat(path.warm()).isEqualTo(2 * first - 1);
    }

    @Test
    void aWorkerThatClosesRehearsesNothing() {
        CpuCacheWarmer path =
                new CpuCacheWarmer(
                        _ -> {
                            throw new RejectedExecutionException();
                        },
                        () -> 0);

        assertThat(path.warm()).isZero();
        assertThat(path.warm()).isZero();
    }
}
