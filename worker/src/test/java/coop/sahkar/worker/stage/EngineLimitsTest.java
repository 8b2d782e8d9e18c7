package coop.sahkar.worker.stage;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class EngineLimitsTest {
    @Test
    void aSlowStageHasALongerIdleTimeout() {
        EngineLimits limits = EngineLimits.DEFAULT;
        long usual = TimeUnit.MILLISECONDS.toNanos(limits.idleMillis());
        assertThat(limits.idleTimeoutNanos(0)).isEqualTo(usual);
        assertThat(limits.idleTimeoutNanos(TimeUnit.SECONDS.toNanos(1))).isEqualTo(usual);
        assertThat(limits.idleTimeoutNanos(TimeUnit.SECONDS.toNanos(10)))
                .isEqualTo(TimeUnit.SECONDS.toNanos(320));
    }

    @Test
    void theTimeoutFactorStretchesTheIdleTimeout() {
        assertThat(EngineLimits.DEFAULT.withTimeoutFactor(1_000).idleTimeoutNanos(0))
                .isEqualTo(TimeUnit.SECONDS.toNanos(180_000));
    }
}
