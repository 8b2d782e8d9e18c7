package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Interrupting {@code sahkar publish} too early leaves a model that no worker can download. */
@SystemStage
class InterruptedPublishIT {
    @TempDir private Path scratch = Path.of("");

    @Test
    void reportsThatWorkersAreMissingPartOfTheModel() throws Exception {
        Path output = scratch.resolve("output.txt");
        try (TestPool pool = TestPool.start(scratch)) {
            String model = Distribution.bundledModel().toString();
            Process publisher =
                    new Distribution(scratch)
                            .command(List.of("publish", model, "-c", pool.address()))
                            .redirectErrorStream(true)
                            .redirectOutput(output.toFile())
                            .start();
            try {
                await("publish to wait for workers")
                        .until(() -> Files.readString(output).contains("waits for workers"));
                publisher.destroy();
                assertThat(publisher.waitFor()).isNotZero();
            } finally {
                publisher.destroyForcibly();
            }
        }
        assertThat(output)
                .content()
                .contains(
                        "Layers served",
                        "Waiting (",
                        "Workers are still missing part of",
                        "publish it again");
    }
}
