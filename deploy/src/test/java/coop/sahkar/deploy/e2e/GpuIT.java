package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.TokenStream;
import coop.sahkar.deploy.demo.Distribution;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * A GPU computes one of three stages. The GPU is real, or emulated on the CPU by Debian's {@code
 * mesa-vulkan-drivers}. Skipped if neither is available.
 */
@SystemStage
class GpuIT {
    private static final int TOKENS_BEFORE_FAULT = 8;

    @TempDir private static Path scratch = Path.of("");

    @Test
    void aGpuWorkerServesAStageAndCanBeKilledDuringGeneration() throws Exception {
        try (TestPool pool = TestPool.start(scratch)) {
            Node gpuWorker = pool.startWorkerIn(GpuIT::withGpu, "card", "--gpu", "999");
            pool.awaitPresent(1);
            if (gpuWorker.output().contains("found no GPU")) {
                Assumptions.abort("no GPU; install mesa-vulkan-drivers, and build where npm works");
            }
            pool.startWorker("worker-1", "--gpu", "off");
            pool.startWorker("worker-2", "--gpu", "off");
            pool.awaitPresent(3);
            pool.publish(Distribution.bundledModel(), 3);
            await("the GPU worker to serve a shard").until(() -> pool.chain().contains("card"));
            gpuWorker.awaitOutput("offloading 999 layers");
            assertThat(gpuWorker.output()).doesNotContain("GPU disabled, falling back to the CPU");

            Completion baseline = pool.client().complete(question(pool));
            assertThat(baseline.text()).isNotBlank();
            String text =
                    completeWithFault(
                            pool,
                            () -> {
                                gpuWorker.kill();
                                return gpuWorker;
                            });
            assertThat(text).isNotBlank();
            assertThat(gpuWorker.alive()).isFalse();
        }
    }

    /** The driver throws an exception that cannot be caught, and the worker restarts on the CPU. */
    @Test
    @CampaignOnly
    void aDriverCrashOnlyPausesGeneration() throws Exception {
        Path lost = scratch.resolve("lost");
        Path driver = compileFailingDriver();
        try (TestPool pool = TestPool.start(scratch)) {
            Node gpuWorker =
                    pool.startWorkerIn(
                            command ->
                                    withGpu(
                                            command,
                                            "LD_PRELOAD=" + driver,
                                            "CARD_LOST_FILE=" + lost),
                            "lent-card");
            pool.awaitPresent(1);
            Assumptions.assumeTrue(gpuWorker.output().contains("iB of GPU memory"), "no GPU");
            pool.publish(Distribution.bundledModel(), 1);
            pool.awaitOneShardEach(1);
            gpuWorker.awaitOutput("layers of span");

            assertThat(completeWithFault(pool, () -> Files.createFile(lost))).isNotBlank();
            gpuWorker.awaitOutput("its driver just crashed");
            assertThat(gpuWorker.alive()).as("the same process").isTrue();
            assertThat(pool.client().complete(question(pool)).text()).isNotBlank();
        }
    }

    private static Path compileFailingDriver() throws InterruptedException {
        try {
            return Preload.compile("cards/lost.c", scratch.resolve("lost.so"));
        } catch (IOException e) {
            return Assumptions.abort("the failing driver needs a C compiler: " + e);
        }
    }

    /** Makes llama.cpp accept an emulated GPU. */
    private static List<String> withGpu(List<String> command, String... environment) {
        List<String> all = new ArrayList<>(List.of("env", "GGML_VK_VISIBLE_DEVICES=0"));
        all.addAll(List.of(environment));
        all.addAll(command);
        return all;
    }

    private static InferenceRequest question(TestPool pool) {
        return InferenceRequest.ask(pool.model(), "What is a worker?")
                .with(GenerationOptions.builder().temperature(0).maxTokens(32).build());
    }

    /** Injects a fault during generation, and returns the generated text. */
    private static String completeWithFault(TestPool pool, Callable<?> fault) throws Exception {
        int tokens = 0;
        boolean done = false;
        try (TokenStream stream = pool.client().stream(question(pool))) {
            while (stream.hasNext()) {
                tokens += stream.next().tokens();
                if (tokens >= TOKENS_BEFORE_FAULT && !done) {
                    fault.call();
                    done = true;
                }
            }
            assertThat(done).as("the completion is long enough").isTrue();
            return stream.completion().text();
        }
    }
}
