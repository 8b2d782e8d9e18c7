package coop.sahkar.base;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.testing.ManualTime;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class PeriodicTaskTest {
    @Test
    void aFailedRunDoesNotEndTheScheduleButClosingDoes() {
        AtomicInteger runs = new AtomicInteger();
        try (ManualTime time = new ManualTime()) {
            try (PeriodicTask task = new PeriodicTask("failing", time)) {
                task.start(
                        () -> {
                            throw new IllegalStateException("run " + runs.incrementAndGet());
                        },
                        1_000);
                time.advance(Duration.ofSeconds(3));
                assertThat(runs).hasValue(3);
            }
            time.advance(Duration.ofSeconds(3));
            assertThat(runs).hasValue(3);
        }
    }
}
