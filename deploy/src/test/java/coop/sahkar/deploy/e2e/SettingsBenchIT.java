package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.e2e.StandInGpu.Backend;
import coop.sahkar.deploy.e2e.StandInGpu.Fault;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The benchmarks that compare a worker's settings. */
@SystemStage
class SettingsBenchIT {
    private static final String FIGURE = " +\\d+\\.\\d";

    @TempDir private Path scratch = Path.of("");

    @Test
    void depthPrintsEveryCacheAndWidth() throws Exception {
        assertThat(bench("--depth", "200"))
                .containsPattern("F16 cache(" + FIGURE + "){5}")
                .containsPattern("8-bit cache(" + FIGURE + "){5}")
                .containsPattern("no flash attention(" + FIGURE + "){5}");
    }

    @Test
    void bothExpertLayoutsServeOnAGpuThatIsTooSmall() throws Exception {
        Path release = scratch.resolve("llama");
        var _ = StandInGpu.install(release, Backend.CUDA, 300, Fault.FP4_ROUNDING);
        Path model = scratch.resolve("moe.gguf");
        RandomModel.small(Architecture.of("qwen3moe"), TensorType.F16, 1)
                .withBlocks(8)
                .withExperts(64, 2)
                .write(model, ProgressListener.NONE);

        String table =
                bench(
                        "--expert-layouts",
                        "--model",
                        model.toString(),
                        "--llama",
                        release.toString(),
                        "--tokens",
                        "8",
                        "--prompt",
                        "100",
                        "--sessions",
                        "2");

        assertThat(table)
                .containsPattern("cache +layers")
                .containsPattern("one completion, tokens/s(" + FIGURE + "){2}");
        assertThat(scratch.resolve("bench.log"))
                .content()
                .containsPattern("cache: .*the experts of 8 stay in RAM.* a GPU cache of")
                .containsPattern("layers: .*the experts of [1-7] stay in RAM");
    }

    private String bench(String... arguments) throws Exception {
        ProcessBuilder command =
                new ProcessBuilder(
                        Distribution.folder().resolve("bin/sahkar").toString(),
                        "bench",
                        "--threads",
                        "1",
                        "--rounds",
                        "1");
        command.command().addAll(List.of(arguments));
        // Makes the worker look for GPUs on a machine without any.
        command.environment().put("GGML_VK_VISIBLE_DEVICES", "0");
        return LlamaVision.run(command, scratch.resolve("bench.log"));
    }
}
