package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.client.Completion;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.deploy.server.judge.Verdict;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * A GPU computes one of three stages. The GPU is real, or emulated on the CPU by Debian's {@code
 * mesa-vulkan-drivers}. Skipped if neither is available.
 */
@SystemStage
class GpuIT {
    /** The emulated GPU takes about a second per token. */
    private static final int TOKENS = 32;

    @TempDir private Path scratch = Path.of("");

    @Test
    void aGpuWorkerServesAStageAndCanBeKilledDuringGeneration() throws Exception {
        try (TestPool pool = TestPool.start(scratch).withProxies()) {
            Node gpuWorker = pool.startWorkerIn(GpuIT::withGpu, "gpu", "--gpu", "999");
            pool.awaitPresent(1);
            if (gpuWorker.output().contains("found no GPU")) {
                Assumptions.abort("no GPU; install mesa-vulkan-drivers, and build where npm works");
            }
            pool.startWorker("worker-1", "--gpu", "off");
            pool.startWorker("worker-2", "--gpu", "off");
            pool.awaitPresent(3);
            pool.publish(Distribution.bundledModel(), 3);
            pool.awaitTwoReplicas(3);
            gpuWorker.awaitOutput(", as requested");
            assertThat(gpuWorker.output()).doesNotContain("GPU disabled, falling back to the CPU");

            Completion onGpu = pool.client().complete(question(pool));
            assertThat(onGpu.answering().route()).extracting(RouteStage::workerId).contains("gpu");
            assertMatchesTheCpu(onGpu);
            assertSurvives(pool, gpuWorker, _ -> gpuWorker.kill());
        }
    }

    /**
     * The emulated GPU is listed twice. Each gets a share of the limit that is too small for all
     * layers.
     */
    @Test
    void twoCardsShareAShardAndVulkanStandsInForACudaThatDoesNotLoad() throws Exception {
        Path llama = scratch.resolve("llama");
        Folders.copy(Distribution.folder().resolve("lib/llama/linux-x64"), llama);
        Files.writeString(llama.resolve("cards/libggml-cuda.so"), "not a library");
        try (TestPool pool = TestPool.start(scratch)) {
            Node worker =
                    pool.startWorkerIn(
                            command -> withGpu(command, "GGML_VK_VISIBLE_DEVICES=0,0"),
                            "gpu",
                            "--llama",
                            llama.toString(),
                            "--vram",
                            "240M", // each card needs about 90 MiB of buffers
                            "--gpu-cards",
                            "vulkan0, Vulkan1, Voodoo");
            pool.awaitPresent(1);
            Assumptions.assumeTrue(worker.output().contains("iB of GPU memory"), "no GPU");
            pool.publish(Distribution.bundledModel(), 1);

            assertMatchesTheCpu(pool.client().complete(question(pool)));
            assertThat(worker.output())
                    .containsPattern(
                            "libggml-cuda.so cannot be loaded: .+\\. Vulkan is used instead")
                    .contains("no card is called 'Voodoo'")
                    .containsPattern("[1-5] on Vulkan[01], [1-5] on Vulkan[01]")
                    .doesNotContain("GPU disabled");
        }
    }

    /** The driver throws an exception that cannot be caught, and the worker restarts on the CPU. */
    @Test
    @CampaignOnly
    void aDriverCrashOnlyPausesGeneration() throws Exception {
        Path lost = scratch.resolve("lost");
        Path driver = compileFailingDriver();
        try (TestPool pool = TestPool.start(scratch).withProxies()) {
            Node gpuWorker =
                    pool.startWorkerIn(
                            command ->
                                    withGpu(
                                            TestPool.withWatchdog(command),
                                            "LD_PRELOAD=" + driver,
                                            "CARD_LOST_FILE=" + lost),
                            "gpu");
            pool.awaitPresent(1);
            Assumptions.assumeTrue(gpuWorker.output().contains("iB of GPU memory"), "no GPU");
            pool.publish(Distribution.bundledModel(), 1);
            pool.awaitOneShardEach(1);
            gpuWorker.awaitOutput("layers of span");

            assertSurvives(pool, gpuWorker, _ -> Files.createFile(lost));
            gpuWorker.awaitOutput("its driver just crashed");
            assertThat(gpuWorker.alive()).as("the watchdog").isTrue();
            assertMatchesTheCpu(pool.client().complete(question(pool)));
        }
    }

    private Path compileFailingDriver() throws InterruptedException {
        try {
            return Preload.compile("cards/lost.c", scratch.resolve("lost.so"));
        } catch (IOException e) {
            return Assumptions.abort("the failing driver needs a C compiler: " + e);
        }
    }

    private static InferenceRequest question(TestPool pool) {
        return Questions.steady(pool.model(), TOKENS);
    }

    /** Makes llama.cpp accept an emulated GPU. */
    private static List<String> withGpu(List<String> command, String... environment) {
        List<String> all = new ArrayList<>(List.of("env", "GGML_VK_VISIBLE_DEVICES=0"));
        all.addAll(List.of(environment));
        all.addAll(command);
        return all;
    }

    /** Asserts that a generation outlasts a fault of the GPU worker, with the right text. */
    private void assertSurvives(TestPool pool, Node gpuWorker, FaultedGeneration.Fault fault)
            throws Exception {
        FaultedGeneration generation =
                FaultedGeneration.runOnSlowLinks(pool, question(pool), fault);
        generation.assertRepairedWithout(gpuWorker.id());
        assertMatchesTheCpu(generation.completion());
    }

    /** A GPU rounds differently, so its text may diverge from the CPU's, but only at a near tie. */
    private void assertMatchesTheCpu(Completion completion) throws StageException {
        try (WholeModel whole = new WholeModel(Distribution.bundledModel(), scratch)) {
            Verdict verdict = whole.judge(Questions.STEADY, completion, TOKENS);
            assertThat(verdict.isPlausible()).as("%s: %s", verdict, completion.text()).isTrue();
        }
    }
}
