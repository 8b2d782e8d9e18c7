package coop.sahkar.worker.llama;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;

class GpuCrashRestartTest {
    @Test
    void theRestartCommandKeepsTheArgumentsAndAddsAMarker() {
        assertThat(
                        GpuCrashRestart.restartCommand(
                                "/usr/bin/java\0-Xmx60m\0\0--data\0my data\0", "cuda"))
                .containsExactly(
                        "/usr/bin/java",
                        "-Dsahkar.cards.cuda=failed",
                        "-Xmx60m",
                        "",
                        "--data",
                        "my data");
        assertThat(GpuCrashRestart.hasCrashed(new GpuBackend("cuda", Path.of("libggml-cuda.so"))))
                .isFalse();
    }
}
