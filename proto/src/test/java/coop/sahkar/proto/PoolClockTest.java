package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PoolClockTest {
    private static final long START = 1_800_000_000_000L;
    private static final long HOUR = 3_600_000;

    private final AtomicLong wallMillis = new AtomicLong(START);
    private final AtomicLong elapsedMillis = new AtomicLong(17);
    private final PoolClock clock = new PoolClock(wallMillis::get, elapsedMillis::get);

    private void advance(long millis) {
        wallMillis.addAndGet(millis);
        elapsedMillis.addAndGet(millis);
    }

    @Test
    void withoutJumpsAllReadingsAgree() {
        advance(5_000);
        assertThat(clock.earliestUnixMillis()).isEqualTo(START + 5_000);
        assertThat(clock.latestUnixMillis()).isEqualTo(START + 5_000);
        assertThat(clock.monotonicMillis()).isEqualTo(START + 5_000);
    }

    @ParameterizedTest
    @ValueSource(longs = {HOUR, -HOUR})
    void aJumpWidensTheTimeBoundsButLeavesMonotonicTimeAlone(long jump) {
        advance(1_000);
        wallMillis.addAndGet(jump);
        advance(1_000);
        assertThat(clock.monotonicMillis()).isEqualTo(START + 2_000);
        assertThat(clock.earliestUnixMillis()).isEqualTo(START + 2_000 + Math.min(0, jump));
        assertThat(clock.latestUnixMillis()).isEqualTo(START + 2_000 + Math.max(0, jump));
        wallMillis.addAndGet(-jump);
        assertThat(clock.earliestUnixMillis()).isEqualTo(clock.latestUnixMillis());
    }

    @ParameterizedTest
    @ValueSource(longs = {HOUR, -HOUR})
    void aPersistentJumpIsAccepted(long jump) {
        wallMillis.addAndGet(jump);
        assertThat(clock.latestUnixMillis() - clock.earliestUnixMillis()).isEqualTo(HOUR);
        advance(PoolClock.ACCEPT_JUMP_MILLIS);
        assertThat(clock.earliestUnixMillis()).isEqualTo(wallMillis.get());
        assertThat(clock.latestUnixMillis()).isEqualTo(wallMillis.get());
        assertThat(clock.monotonicMillis()).isEqualTo(START + PoolClock.ACCEPT_JUMP_MILLIS);
    }

    @Test
    void gradualAdjustmentsAreFollowed() {
        for (int i = 0; i < 100; i++) {
            advance(10_000);
            wallMillis.addAndGet(500);
            assertThat(clock.earliestUnixMillis()).isEqualTo(wallMillis.get());
        }
    }
}
