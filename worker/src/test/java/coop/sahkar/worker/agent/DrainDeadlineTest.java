package coop.sahkar.worker.agent;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.PoolNotice;
import java.util.function.LongFunction;
import java.util.function.LongToIntFunction;
import org.junit.jupiter.api.Test;

/** How long a drain lasts at the size of a large model. */
class DrainDeadlineTest {
    private static final int MAX = WorkerDrain.MAX_DRAIN_SECONDS;
    private static final PoolNotice QUIET = PoolNotice.getDefaultInstance();

    /** Returns the second at which the drain gives up; both functions take the elapsed seconds. */
    private static long endSecond(
            long maxSeconds, LongFunction<PoolNotice> notice, LongToIntFunction sessions) {
        DrainDeadline deadline = new DrainDeadline(0, 60_000, 1000 * maxSeconds);
        long second = 0;
        for (; 1000 * second < deadline.millis(); second++) {
            deadline.observe(notice.apply(second), sessions.applyAsInt(second), 1000 * second);
        }
        return second;
    }

    private static PoolNotice downloading(long second) {
        return PoolNotice.newBuilder()
                .setReplacementBytes(81_000_000_000L - 2_500_000 * second)
                .build();
    }

    @Test
    void itEndsAMinuteAfterTheLastProgress() {
        PoolNotice loading = PoolNotice.newBuilder().setReplacementLoading(true).build();
        assertThat(endSecond(MAX, _ -> QUIET, _ -> 0)).isEqualTo(60);
        assertThat(endSecond(MAX, s -> downloading(Math.min(s, 1200)), _ -> 0)).isEqualTo(1260);
        assertThat(endSecond(MAX, s -> s <= 300 ? loading : QUIET, _ -> 0)).isEqualTo(360);
        assertThat(endSecond(MAX, _ -> QUIET, s -> s <= 3000 ? 1 : 0)).isEqualTo(3060);
    }

    @Test
    void progressDoesNotExtendTheUpperLimit() {
        assertThat(endSecond(MAX, DrainDeadlineTest::downloading, _ -> 1)).isEqualTo(MAX);
        assertThat(endSecond(60, DrainDeadlineTest::downloading, _ -> 1)).isEqualTo(60);
    }

    @Test
    void theHandoverEstimateGrowsWithPositionsAndShardSize() {
        assertThat(WorkerDrain.handoverSeconds(0, 28_000_000_000L)).isZero();
        assertThat(WorkerDrain.handoverSeconds(40_000, 13_000_000_000L)).isEqualTo(1570);
        assertThat(WorkerDrain.handoverSeconds(40_000, 28_000_000_000L)).isEqualTo(3070);
    }
}
