package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class HeadMonitorTest {
    private final HeadMonitor watch = new HeadMonitor();

    @ParameterizedTest
    @CsvSource({"0, 2000", "10, 300", "70, 420", "3000, 10000"})
    void theDeadlineIsLearntFromThePauses(long pause, long deadline) {
        watch.onNewHead(0);
        if (pause > 0) {
            watch.onEvent(pause, 0);
        }
        assertThat(watch.tryStartProbe(0, deadline - 1)).isFalse();
        assertThat(watch.tryStartProbe(0, deadline)).isTrue();
        assertThat(watch.tryStartProbe(0, deadline + 1)).as("only one probe at a time").isFalse();
    }

    @Test
    void aReaderThatDidNotWaitIsNoReasonToSuspect() {
        watch.onNewHead(0);
        watch.onEvent(10, 100);
        assertThat(watch.tryStartProbe(5_000, 5_299)).isFalse();
        assertThat(watch.tryStartProbe(5_000, 5_300)).isTrue();
    }

    @Test
    void aHeadThatAnswersIsAskedAgainLater() {
        watch.onNewHead(0);
        watch.onEvent(10, 0);
        assertThat(watch.tryStartProbe(0, 300)).isTrue();
        watch.onProbeSucceeded(320);
        assertThat(watch.tryStartProbe(0, 919)).isFalse();
        assertThat(watch.tryStartProbe(0, 920)).isTrue();
        watch.onProbeSucceeded(920);
        watch.onEvent(10, 1_000);
        assertThat(watch.silenceThresholdMillis()).isEqualTo(300);
    }

    @Test
    void withEachHeadLostTheNextIsGivenMoreTime() {
        assertThat(watch.probeTimeoutMillis()).isEqualTo(400);
        watch.onProbeFailed();
        assertThat(watch.probeTimeoutMillis()).isEqualTo(800);
        for (int i = 0; i < 10; i++) {
            watch.onProbeFailed();
        }
        assertThat(watch.probeTimeoutMillis()).isEqualTo(6_400);
    }
}
