package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.contentOf;

import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs an external API conformance script against a pool. */
@SystemStage
class OutsideChecksIT extends WithPool {
    @Test
    void theExternalScriptPasses(@TempDir Path scratch) throws Exception {
        Path script =
                ConfiguredPath.orSkip(
                        "sahkar.test.checks",
                        "a Python script that takes the pool's address",
                        "the API, with external checks");
        Path output = scratch.resolve("output.txt");
        Process run =
                new ProcessBuilder("python3", script.toString(), "http://" + pool().address())
                        .redirectErrorStream(true)
                        .redirectOutput(output.toFile())
                        .start();
        try {
            assertThat(run.waitFor()).as(() -> contentOf(output.toFile())).isZero();
        } finally {
            run.destroyForcibly();
        }
    }
}
