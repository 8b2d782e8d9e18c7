package coop.sahkar.worker.agent.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.proto.Span;
import coop.sahkar.worker.agent.config.GpuOffload;
import coop.sahkar.worker.gguf.Architecture;
import coop.sahkar.worker.gguf.ProgressListener;
import coop.sahkar.worker.gguf.TensorType;
import coop.sahkar.worker.gguf.synthetic.RandomModel;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class GpuMemoryEstimateTest {
    private static final Span WHOLE = new Span(0, 6);

    @Test
    void offloadsAsManyLayersAsFitOnTheGpu(@TempDir Path folder) throws Exception {
        Path file = folder.resolve("model.gguf");
        RandomModel.small(Architecture.LLAMA, TensorType.Q8_0, 1)
                .write(file, ProgressListener.NONE);
        long bytes = Files.size(file);
        GpuMemoryEstimate estimate = GpuMemoryEstimate.of(file, WHOLE, true, 256);
        assertThat(estimate.layersThatFit(0)).isZero();
        assertThat(estimate.layersThatFit(1L << 40)).isEqualTo(WHOLE.length() + 1);
        int before = 0;
        for (long free = 0; free < (64L << 20) + 4 * bytes; free += bytes / 20) {
            int layers = estimate.layersThatFit(free);
            assertThat(layers).isBetween(before, WHOLE.length() + 1);
            before = layers;
        }
        assertThat(before).isEqualTo(WHOLE.length() + 1);
        // The F16 KV cache of 6 layers with 2 heads of dimension 32.
        long kv = 100_000L * 6 * 2 * 2 * 32 * 2;
        assertThat(GpuMemoryEstimate.of(file, WHOLE, true, 100_000).layersThatFit(kv))
                .isLessThan(7);
        assertThat(estimate.hostBytes(0)).isGreaterThan(bytes * 9 / 10);
        for (int layers = 0; layers < WHOLE.length() + 1; layers++) {
            assertThat(estimate.hostBytes(layers + 1))
                    .isLessThanOrEqualTo(estimate.hostBytes(layers));
        }
    }

    @Test
    void theGpuSettingIsOffAutoOrANumber() {
        assertThat(GpuOffload.parse("off")).isEqualTo(GpuOffload.OFF);
        assertThat(GpuOffload.parse("auto")).isEqualTo(GpuOffload.AUTO);
        assertThat(GpuOffload.parse("20")).isEqualTo(new GpuOffload(20, true));
        assertThat(GpuOffload.parse("0")).isEqualTo(GpuOffload.OFF);
        for (String invalid : new String[] {"on", "-1", "2.5", ""}) {
            assertThatThrownBy(() -> GpuOffload.parse(invalid))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining("off, auto, or a number of layers");
        }
    }
}
