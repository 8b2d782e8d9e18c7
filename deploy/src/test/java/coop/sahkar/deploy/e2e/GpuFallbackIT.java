package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.LlamaArchive;
import coop.sahkar.deploy.e2e.StandInGpu.Backend;
import coop.sahkar.deploy.e2e.StandInGpu.Fault;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.proto.Sha256;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.llama.BundledRelease;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** One card has a CUDA backend that aborts in its first graph, and a Vulkan backend. */
@SystemStage
class GpuFallbackIT {
    private static final String CUDA_CRASHED =
            "libggml-cuda.so is not used: it crashed in a test batch \\(.*told to abort\\).*\\. Vulkan is used instead";

    /** Makes the machine look as if it had a GPU. */
    private static final String GPU_VARIABLE = "GGML_VK_VISIBLE_DEVICES";

    @TempDir private Path scratch = Path.of("");

    @Test
    void aWorkerFallsBackToVulkanAndThenToTheCpuAndRemembersWhy() throws Exception {
        install(Backend.CUDA, Fault.ABORT_IN_GRAPH);
        install(Backend.VULKAN, Fault.NONE);
        try (TestPool pool = TestPool.start(scratch)) {
            assertThat(startAndKill(pool))
                    .containsPattern(CUDA_CRASHED)
                    .contains("Testing the cuda", "Testing the vulkan", "(Vulkan0): lending");
            assertThat(startAndKill(pool))
                    .containsPattern(CUDA_CRASHED)
                    .contains("(Vulkan0): lending")
                    .doesNotContain("Testing the");

            install(Backend.VULKAN, Fault.FAIL_IN_GRAPH);
            assertThat(startAndKill(pool))
                    .containsPattern("vulkan.so is not used: it failed .* The CPU is used instead")
                    .doesNotContain("Testing the cuda", "of GPU memory");
        }
    }

    @Test
    void aCrashAfterTheProbeRestartsTheWorkerWithTheNextBackend() throws Exception {
        Path cuda = install(Backend.CUDA, Fault.NONE);
        install(Backend.VULKAN, Fault.NONE);
        try (TestPool pool = TestPool.start(scratch)) {
            assertThat(startAndKill(pool))
                    .contains("Testing the cuda", "(CUDA0): lending")
                    .doesNotContain("Testing the vulkan");
            // The verdict stays valid for a file of the same size and time.
            FileTime modified = Files.getLastModifiedTime(cuda);
            Files.setLastModifiedTime(install(Backend.CUDA, Fault.ABORT_IN_GRAPH), modified);

            Node worker = startWorker(pool);
            pool.publish(Distribution.bundledModel(), 1);
            worker.awaitOutput("Serving ");
            assertThat(worker.output())
                    .containsSubsequence(
                            "llama.cpp crashed",
                            "libggml-cuda.so is not used: its driver just crashed",
                            "(Vulkan0): lending",
                            "Serving ");
        }
    }

    /** The stand-in computes nothing, and its results read back as zeros, noise or NaN. */
    @ParameterizedTest
    @CsvSource({
        "WRONG_VALUES, NONE, a difference of",
        "NAN_IN_LAYERS, WRONG_VALUES, NaN or infinite values"
    })
    void backendsThatComputeWrongValuesServeNoRequest(Fault cuda, Fault vulkan, String finding)
            throws Exception {
        install(Backend.CUDA, cuda);
        install(Backend.VULKAN, vulkan);
        try (TestPool pool = TestPool.start(scratch)) {
            Node worker = startWorker(pool);
            pool.publish(Distribution.bundledModel(), 1);
            assertThat(pool.client().complete(Questions.steady(pool.model())).text())
                    .isEqualTo(Questions.steadyText(scratch));
            assertThat(worker.output().substring(0, worker.output().indexOf("Serving ")))
                    .containsSubsequence(
                            "(CUDA0): lending",
                            "libggml-cuda.so is not used: a self-test against the CPU found "
                                    + finding,
                            "Update the GPU's driver",
                            "(Vulkan0): lending",
                            "libggml-vulkan.so is not used: a self-test against the CPU found a difference of");
        }
    }

    @Test
    void aWorkerWithoutAGpuStartsNoProbe() throws Exception {
        try (TestPool pool = TestPool.start(scratch)) {
            // The bundled Vulkan backend loads, and finds no driver.
            Node worker =
                    pool.startWorkerIn(
                            command ->
                                    withEnvironment(
                                            "VK_ICD_FILENAMES=" + scratch.resolve("none"), command),
                            "cpu",
                            "--gpu",
                            "999");
            worker.awaitOutput("is ready at");
            assertThat(worker.output()).contains("found no GPU").doesNotContain("Testing the");
        }
    }

    @Test
    void sahkarLlamaTestsEachBackend() throws Exception {
        install(Backend.CUDA, Fault.ABORT_IN_GRAPH);
        install(Backend.VULKAN, Fault.NONE);
        Path home = scratch.resolve("home");
        Files.createDirectories(home.resolve("lib"));
        Files.write(
                home.resolve(LlamaArchive.LIST),
                List.of(
                        downloaded(
                                home,
                                "vulkan",
                                "libllama.so.1 libggml.so.1 libggml-base.so.1 libggml-cpu.so"),
                        downloaded(home, "cuda12", "")));
        Path programs = Files.createDirectory(scratch.resolve("bin"));
        writeProgram(programs.resolve("nvidia-smi"), "580.65.06, 7.5");
        writeProgram(programs.resolve("getconf"), "glibc 2.39");
        ProcessBuilder command =
                new ProcessBuilder(
                        Distribution.folder().resolve("bin/sahkar").toString(),
                        "llama",
                        "--mirror",
                        scratch.toUri().toString());
        command.environment().put("PATH", programs + ":" + System.getenv("PATH"));
        command.environment().put("SAHKAR_JAVA_OPTS", "-Dsahkar.home=" + home);
        command.environment().put(GPU_VARIABLE, "0");

        assertThat(LlamaVision.run(command.redirectErrorStream(true), scratch.resolve("log")))
                .contains("for CUDA 12 is installed", "Workers can use Stand-in GPU (Vulkan0)")
                .containsPattern(CUDA_CRASHED);
    }

    private static void writeProgram(Path file, String output) throws IOException {
        Files.writeString(file, "#!/bin/sh\necho '" + output + "'\n");
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwx------"));
    }

    /**
     * Packs a backend as an archive that is already downloaded, and returns its line in the list.
     */
    private String downloaded(Path home, String backend, String libraries) throws Exception {
        Path file = scratch.resolve(backend + ".tar.gz");
        List<String> tar =
                new ArrayList<>(List.of("tar", "-I", "gzip -1", "-chf", file.toString()));
        tar.add("cards/libggml-" + backend.replace("12", "") + ".so");
        Stream.of(libraries.split(" ", -1)).filter(name -> !name.isEmpty()).forEach(tar::add);
        var _ =
                LlamaVision.run(
                        new ProcessBuilder(tar).directory(release().toFile()),
                        scratch.resolve("log"));
        byte[] bytes = Files.readAllBytes(file);
        String digest = Sha256.hexOf(bytes);
        Files.move(file, Files.createDirectories(home.resolve("llama/downloads")).resolve(digest));
        return "%s %s %d %s b1/%s"
                .formatted(
                        BundledRelease.currentPlatform(),
                        backend,
                        bytes.length,
                        digest,
                        file.getFileName());
    }

    private Path release() {
        return scratch.resolve("llama");
    }

    private Path install(Backend backend, Fault fault) throws Exception {
        return StandInGpu.install(release(), backend, 8192, fault).plugin();
    }

    private Node startWorker(TestPool pool) throws IOException {
        Files.deleteIfExists(scratch.resolve("gpu.log")); // so that the output is this start's
        Node worker =
                pool.startWorkerIn(
                        command -> withEnvironment(GPU_VARIABLE + "=0", command),
                        "gpu",
                        "--llama",
                        release().toString());
        worker.awaitOutput("is ready at");
        return worker;
    }

    private String startAndKill(TestPool pool) throws Exception {
        Node worker = startWorker(pool);
        worker.kill();
        return worker.output();
    }

    private static List<String> withEnvironment(String variable, List<String> command) {
        return Stream.concat(Stream.of("env", variable), command.stream()).toList();
    }
}
