package coop.sahkar.worker.agent;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.proto.Span;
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
    void asManyLayersAsFitGoToTheCard(@TempDir Path folder) throws Exception {
        Path file = folder.resolve("model.gguf");
        RandomModel.small(Architecture.LLAMA, TensorType.Q8_0, 1)
                .write(file, ProgressListener.NONE);
        long bytes = Files.size(file);
        GpuMemoryEstimate room = GpuMemoryEstimate.of(file, WHOLE, true, 256);
        assertThat(room.layersThatFit(0)).isZero();
        assertThat(room.layersThatFit(1L << 40)).isEqualTo(WHOLE.length() + 1);
        int before = 0;
        for (long free = 0; free < (64L << 20) + 4 * bytes; free += bytes / 20) {
            int layers = room.layersThatFit(free);
            assertThat(layers).isBetween(before, WHOLE.length() + 1);
            before = layers;
        }
        assertThat(before).isEqualTo(WHOLE.length() + 1);
        // Keys and values of 2 heads of 32 each for 6 blocks, in F16.
        long kv = 100_000L * 6 * 2 * 2 * 32 * 2;
        assertThat(GpuMemoryEstimate.of(file, WHOLE, true, 100_000).layersThatFit(kv))
                .isLessThan(7);
        assertThat(room.hostBytes(0)).isGreaterThan(bytes * 9 / 10);
        for (int layers = 0; layers < WHOLE.length() + 1; layers++) {
            assertThat(room.hostBytes(layers + 1)).isLessThanOrEqualTo(room.hostBytes(layers));
        }
    }

    @Test
    void whatACardIsToDoIsOffAutoOrANumber() {
        assertThat(GpuOffload.parse("off")).isEqualTo(GpuOffload.OFF);
        assertThat(GpuOffload.parse("auto")).isEqualTo(GpuOffload.AUTO);
        assertThat(GpuOffload.parse("20")).isEqualTo(new GpuOffload(20, true));
        assertThat(GpuOffload.parse("0")).isEqualTo(GpuOffload.OFF);
        for (String wrong : new String[] {"on", "-1", "2.5", ""}) {
            assertThatThrownBy(() -> GpuOffload.parse(wrong))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining("off, auto, or a number of layers");
        }
    }
}
