package coop.sahkar.worker.warmup;

import static org.assertj.core.api.Assertions.assertThat;

import java.security.GeneralSecurityException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/**
 * The warm-up generates the configured number of tokens, unless it reaches its time limit first.
 */
class RingWarmupTest {
    @Test
    void generationsRunToCompletion() throws GeneralSecurityException {
        assertThat(RingWarmup.run(() -> 0)).isBetween(1_500, 1_700);
    }

    @Test
    void aSlowMachineWarmsUpLess() throws GeneralSecurityException {
        long[] now = {0};

        int tokens = RingWarmup.run(() -> now[0] += TimeUnit.MICROSECONDS.toNanos(200));

        assertThat(tokens).isBetween(1, 1_500);
    }
}
