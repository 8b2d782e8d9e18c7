package coop.sahkar.deploy.server.demo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs {@code sahkar demo}, a new user's first command, with real processes. */
class DemoIT {

    private static final List<String> ONE_WORKER = List.of("demo", "--workers", "1");

    @TempDir private Path scratch = Path.of("");
    private Distribution sahkar = new Distribution(Path.of(""));

    @BeforeEach
    void useScratch() {
        sahkar = new Distribution(scratch);
    }

    @Test
    void answersAQuestionThroughThreeWorkersAndLeavesNothing() throws Exception {
        Distribution.Run run = sahkar.run("demo", "What is a worker?");

        assertThat(run.exitCode()).as(run.err()).isZero();
        assertThat(run.out()).containsIgnoringCase("worker");
        assertThat(run.out().strip().split(" ")).hasSizeGreaterThan(4);
        assertThat(run.err())
                .contains("workers use llama.cpp ", "through", "worker-1", "worker-2", "worker-3")
                .doesNotContain("WARN", "Exception");
        assertThat(sahkar.workers()).isEmpty();
        assertThat(temporaryFolders()).isEmpty();
    }

    @Test
    void generationsSurviveKilledWorkers() throws Exception {
        Distribution.Run run = sahkar.run("demo", "--chaos", "What is a worker?");

        assertThat(run.exitCode()).as(run.err()).isZero();
        assertThat(run.out().lines().distinct()).hasSize(1);
        assertThat(run.out().lines()).hasSize(3);
        assertThat(run.err()).contains("3 completions, 3 workers killed, 3 texts identical");
        assertThat(sahkar.workers()).isEmpty();
    }

    @Test
    @SystemStage
    void workersExitWhenTheDemoIsKilled() throws Exception {
        Path err = scratch.resolve("killed-err.txt");
        Process demo = sahkar.start(scratch.resolve("killed-out.txt"), err, ONE_WORKER);
        await().until(() -> Files.readString(err).contains("Running until Ctrl-C"));
        assertThat(sahkar.workers()).hasSize(1);

        demo.destroyForcibly().waitFor();

        await().until(() -> sahkar.workers().isEmpty());
    }

    @Test
    @SystemStage
    void workersExitWhenTheDemoIsInterrupted() throws Exception {
        Path err = scratch.resolve("stopped-err.txt");
        Process demo = sahkar.start(scratch.resolve("stopped-out.txt"), err, ONE_WORKER);
        await().until(() -> Files.readString(err).contains("Running until Ctrl-C"));

        demo.destroy();
        demo.waitFor();

        assertThat(sahkar.workers()).isEmpty();
        assertThat(temporaryFolders()).isEmpty();
    }

    private List<Path> temporaryFolders() throws IOException {
        try (Stream<Path> all = Files.list(sahkar.temporary())) {
            return all.filter(path -> path.toString().contains("sahkar-demo-")).toList();
        }
    }
}
