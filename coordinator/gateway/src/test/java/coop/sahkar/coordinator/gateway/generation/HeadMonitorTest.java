package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.HeadMonitor;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class HeadMonitorTest {
    private final HeadMonitor monitor = new HeadMonitor();

    @ParameterizedTest
    @CsvSource({"0, 2000", "10, 300", "70, 420", "3000, 10000"})
    void silenceThresholdAdaptsToEventGaps(long pause, long deadline) {
        monitor.onNewHead(0);
        if (pause > 0) {
            monitor.onEvent(pause, 0);
        }
        assertThat(monitor.tryStartProbe(0, deadline - 1)).isFalse();
        assertThat(monitor.tryStartProbe(0, deadline)).isTrue();
        assertThat(monitor.tryStartProbe(0, deadline + 1)).as("only one probe at a time").isFalse();
    }

    @Test
    void silenceCountsOnlyWhileTheClientWaits() {
        monitor.onNewHead(0);
        monitor.onEvent(10, 100);
        assertThat(monitor.tryStartProbe(5_000, 5_299)).isFalse();
        assertThat(monitor.tryStartProbe(5_000, 5_300)).isTrue();
    }

    @Test
    void responsiveHeadIsProbedAgainLater() {
        monitor.onNewHead(0);
        monitor.onEvent(10, 0);
        assertThat(monitor.tryStartProbe(0, 300)).isTrue();
        monitor.onProbeSucceeded(320);
        assertThat(monitor.tryStartProbe(0, 919)).isFalse();
        assertThat(monitor.tryStartProbe(0, 920)).isTrue();
        monitor.onProbeSucceeded(920);
        monitor.onEvent(10, 1_000);
        assertThat(monitor.silenceThresholdMillis()).isEqualTo(300);
    }

    @Test
    void probeTimeoutDoublesAfterEachFailure() {
        assertThat(monitor.probeTimeoutMillis()).isEqualTo(400);
        monitor.onProbeFailed();
        assertThat(monitor.probeTimeoutMillis()).isEqualTo(800);
        for (int i = 0; i < 10; i++) {
            monitor.onProbeFailed();
        }
        assertThat(monitor.probeTimeoutMillis()).isEqualTo(6_400);
    }
}
