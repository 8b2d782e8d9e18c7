package coop.sahkar.testing;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ScheduledFuture;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

class ManualTimeTest {
    @AutoClose private final ManualTime time = new ManualTime();
    private final List<Long> runs = new CopyOnWriteArrayList<>();

    private void recordRun() {
        runs.add(time.unixMillis() - ManualTime.START.toEpochMilli());
    }

    @Test
    void tasksRunAtTheirDeadlinesUntilCancelled() {
        ScheduledFuture<?> periodic =
                time.timer().scheduleWithFixedDelay(this::recordRun, 100, 200, MILLISECONDS);
        ScheduledFuture<?> once = time.timer().schedule(this::recordRun, 400, MILLISECONDS);
        time.advance(Duration.ofMillis(399));
        assertThat(once.isDone()).isFalse();
        time.advance(Duration.ofMillis(101));
        periodic.cancel(false);
        time.advance(Duration.ofSeconds(1));
        assertThat(runs).containsExactly(100L, 300L, 400L, 500L);
    }

    @Test
    void aJumpRunsAPeriodicTaskOnce() {
        ScheduledFuture<?> periodic =
                time.timer().scheduleWithFixedDelay(this::recordRun, 1, 1, SECONDS);
        time.jump(Duration.ofHours(1));
        assertThat(runs).containsExactly(3_600_000L);
        assertThat(periodic.getDelay(SECONDS)).isEqualTo(1);
    }

    @Test
    void aTaskThatSleepsDoesNotBlockTheClock() throws Exception {
        Runnable sleeper =
                () -> {
                    time.park(5, SECONDS);
                    recordRun();
                };
        ScheduledFuture<?> task = time.timer().schedule(sleeper, 1, SECONDS);
        time.advance(Duration.ofMillis(5_999));
        assertThat(runs).isEmpty();
        time.advance(Duration.ofMillis(1));
        task.get(TestDefaults.HANG_SECONDS, SECONDS);
        assertThat(runs).containsExactly(6_000L);
    }

    @Test
    void aResumedClockRunsTasksUntilItIsPaused() throws Exception {
        ScheduledFuture<?> task = time.timer().schedule(this::recordRun, 10, MILLISECONDS);
        time.resume();
        task.get(TestDefaults.HANG_SECONDS, SECONDS);
        time.pause();
        long paused = time.nanoTime();
        time.advance(Duration.ofNanos(7));
        assertThat(time.nanoTime()).isEqualTo(paused + 7);
        assertThat(runs).singleElement().matches(at -> at >= 10);
    }
}
