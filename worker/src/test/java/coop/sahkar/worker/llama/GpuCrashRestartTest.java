package coop.sahkar.worker.llama;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class GpuCrashRestartTest {
    @Test
    void theRestartCommandKeepsTheArgumentsAndAddsAMarker() {
        assertThat(GpuCrashRestart.restartCommand("/usr/bin/java\0-Xmx60m\0\0--data\0my data\0"))
                .containsExactly(
                        "/usr/bin/java",
                        "-Dsahkar.cards=failed",
                        "-Xmx60m",
                        "",
                        "--data",
                        "my data");
        assertThat(GpuCrashRestart.wasRestarted()).isFalse();
    }
}
