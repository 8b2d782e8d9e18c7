package coop.sahkar.worker.agent.config;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.testing.ManualTime;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class PoolTimeTest {
    @Test
    void followsTheCoordinatorsTimeOnceItIsKnown() {
        try (ManualTime local = new ManualTime()) {
            PoolTime time = new PoolTime(local);
            long poolMillis = local.unixMillis() - Duration.ofHours(1).toMillis();
            time.synchronize("a", 0);
            assertThat(time.unixMillis())
                    .as("with an older coordinator")
                    .isEqualTo(local.unixMillis());

            time.synchronize("a", poolMillis);
            time.synchronize("fast", poolMillis + Duration.ofHours(3).toMillis());
            local.advance(Duration.ofSeconds(5));
            assertThat(time.unixMillis()).isEqualTo(poolMillis + 5_000);

            time.onDetached("a");
            time.onDetached("fast");
            assertThat(time.unixMillis()).isEqualTo(poolMillis + 5_000);
            time.reset();
            assertThat(time.unixMillis()).isEqualTo(local.unixMillis());
        }
    }
}
