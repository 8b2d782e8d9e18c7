package coop.sahkar.deploy.e2e;

import coop.sahkar.deploy.e2e.StandInGpu.Backend;
import coop.sahkar.deploy.e2e.StandInGpu.Fault;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Shards of real size on a {@link StandInGpu}. The {@link StandInChecks} run in a JVM of their own,
 * because this one may have loaded another release of llama.cpp.
 */
@SystemStage
class StandInGpuIT {
    private static final int GPU_MIB = 200 << 10;

    @TempDir private Path scratch = Path.of("");

    @Test
    void memoryOnCuda() throws Exception {
        run(Backend.CUDA, "wholeModelsTakeAboutAsMuchAsInLlamaServer");
    }

    @Test
    void memoryOnMetal() throws Exception {
        run(Backend.METAL, "shardsTakeAboutAsMuchAsInLlamaServer", "unifiedMemoryIsOneBudget");
    }

    @Test
    void largestModels() throws Exception {
        run(Backend.CUDA, "shardsOfTheLargestModelsStayWithinTheirPlans");
    }

    @Test
    void otherContexts() throws Exception {
        Path folder =
                ConfiguredPath.orSkip(
                        "sahkar.test.encoders", "the folder of make_encoders.py", "real encoders");
        Files.copy(
                folder.resolve("ms-marco-MiniLM-L6-v2-F16.gguf"), scratch.resolve("encoder.gguf"));
        run(Backend.METAL, "aTailWithAnMtpBlockStaysWithinItsPlan", "anEncoderStaysWithinItsPlan");
    }

    @Test
    void hostWork() throws Exception {
        run(
                Backend.CUDA,
                "decodeStepsReuseTheirGraph",
                "aHeadCopiesLittleButItsHiddenStates",
                "aRestoreGrowsLinearly");
    }

    @Test
    void expertsInRam() throws Exception {
        run(
                Backend.CUDA,
                "aPromptUploadsExpertsNoMoreOftenThanInLlamaServer",
                "expertsBeyondALimitAreNotPinned",
                "aCacheForExpertsTakesTheMemoryThatIsLeft",
                "theCacheLayoutGivesTheCacheTheCard");
    }

    @Test
    void tightMemoryAndFailures() throws Exception {
        run(
                Backend.CUDA,
                "buffersBeyondTheEstimateAreMeasured",
                "aBadFileLeavesTheGpuInUse",
                "aFailedAllocationIsPlannedAgainWithLess",
                "aGpuThatFailsWhereTheCpuSucceedsIsDisabled");
    }

    private void run(Backend backend, String... checks) throws Exception {
        StandInGpu gpu = StandInGpu.install(scratch.resolve("llama"), backend, GPU_MIB, Fault.NONE);
        ProcessBuilder java =
                new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-XX:TieredStopAtLevel=1",
                        "-XX:+UseSerialGC",
                        "--enable-native-access=ALL-UNNAMED",
                        StandInChecks.class.getName(),
                        gpu.release().toString(),
                        backend.name());
        java.command().addAll(List.of(checks));
        java.environment().put("CLASSPATH", System.getProperty("java.class.path"));
        // Makes the worker look for GPUs on a machine without any.
        java.environment().put("GGML_VK_VISIBLE_DEVICES", "0");
        if (backend == Backend.METAL) {
            java.environment().put("LLAMA_KV_ROWS_DISABLE", "1"); // as the launcher does on a Mac
        }
        System.out.print(LlamaVision.run(gpu.skippingHoles(java), scratch.resolve("checks.log")));
    }
}
