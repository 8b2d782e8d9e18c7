package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A donor's worker, under its watchdog, gets a model at which llama.cpp aborts. */
@SystemStage
class LoadCrashIT {
    private static final String ABORT = "GGML_ASSERT";

    @TempDir private Path scratch = Path.of("");

    @Test
    void theAbortIsNamedEverywhereAndNotRepeated() throws Exception {
        // So many active experts exceed the size of a graph with any settings.
        Path file = scratch.resolve("crowded.gguf");
        new RandomModel(
                        Architecture.of("granitemoe"),
                        12,
                        64,
                        2,
                        1,
                        32,
                        32,
                        512,
                        512,
                        32,
                        30,
                        TensorType.Q8_0,
                        false,
                        1)
                .write(file, ProgressListener.NONE);
        try (TestPool pool = TestPool.start(scratch).withDonorCopy()) {
            Node worker = pool.startWorkerIn(TestPool::withWatchdog, "worker-1");
            pool.awaitPresent(1);

            assertThat(pool.fails("publish", file.toString()))
                    .contains("crashes whenever it loads", ABORT);

            await().untilAsserted(() -> assertThat(pool.run("status")).contains(ABORT));
            await().untilAsserted(
                            () -> assertThat(pool.asOperator("doctor").out()).contains(ABORT));
            assertThat(new Http(pool.address()).get("/health/ready").statusCode()).isEqualTo(503);
            Path data = scratch.resolve("worker-1");
            await().untilAsserted(() ->
                    assertThat(data.resolve("worker/state")).content().contains(ABORT));
            assertThat(data.resolve("logs/worker.log"))
                    .content()
                    .contains("llama.cpp crashed: ", "safer settings");

            pool.publish(Distribution.bundledModel(), 1);
            assertThat(pool.client().complete(Questions.steady(pool.model())).text()).isNotEmpty();
            assertThat(new Http(pool.address()).get("/health/ready").statusCode()).isEqualTo(200);
            assertThat(worker.output().lines().filter(line -> line.contains("restarts in")))
                    .hasSize(2);
        }
    }
}
