package coop.sahkar.deploy.cli.install;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.donor.install.LlamaInstaller.Result;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LlamaCommandTest {
    @Test
    void aFallbackExitsWith1OnlyAfterAnInterruptedDownload(@TempDir Path home) throws IOException {
        Path downloads = Files.createDirectories(home.resolve("llama/downloads"));
        Result fallback = new Result(Optional.of("vulkan"), true);
        assertThatCode(() -> LlamaCommand.requireSuccess(fallback, home))
                .doesNotThrowAnyException();

        Files.createFile(downloads.resolve("cuda.part"));
        assertThatThrownBy(() -> LlamaCommand.requireSuccess(fallback, home))
                .hasMessageContaining("'sahkar llama' resumes it")
                .isInstanceOfSatisfying(
                        CommandFailure.class, e -> assertThat(e.exitCode()).isEqualTo(1));
    }
}
