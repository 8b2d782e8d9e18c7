package coop.sahkar.worker.agent.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.agent.config.GpuOffload;
import coop.sahkar.worker.llama.WeightPlacement;
import java.util.Collections;
import java.util.List;
import org.junit.jupiter.api.Test;

class GpuPlanTest {
    private static final long MB = 1_000_000;
    private static final long AMPLE = 1L << 40;
    private static final int LAYERS = 24;
    private static final int CELLS = 4096;
    private static final Span WHOLE = new Span(0, LAYERS);

    /** About gpt-oss-20b: 450 MB per layer, of which 420 MB are experts. */
    private static final ModelFootprint MODEL =
            new ModelFootprint(
                    Collections.nCopies(LAYERS, 450 * MB),
                    600 * MB,
                    600 * MB,
                    false,
                    0,
                    2048,
                    new ShardBuffers(2880, 201_088, 64));

    private static GpuPlan.Shard shard(Span span, long expertBytes) {
        return new GpuPlan.Shard(
                MODEL,
                span,
                CELLS,
                KvMode.F16,
                LayerBytes.uniform(span.length(), expertBytes),
                span.isTail(LAYERS));
    }

    @Test
    void aShardThatFitsGoesToTheGpuWithWideBatches() {
        GpuPlan plan = shard(WHOLE, 420 * MB).fit(AMPLE, AMPLE);

        assertThat(plan.weights()).isEqualTo(new WeightPlacement(LAYERS + 1, 0, true));
        assertThat(plan.rows()).isEqualTo(512);
    }

    @Test
    void expertsLeaveTheGpuBeforeAnyLayerDoes() {
        GpuPlan plan = shard(WHOLE, 420 * MB).fit(7_000 * MB, AMPLE);

        assertThat(plan.weights()).isEqualTo(new WeightPlacement(LAYERS + 1, 13, true));
        assertThat(plan.hostBytes()).isGreaterThan(13 * 420 * MB);
    }

    @Test
    void aDenseModelOffloadsWholeLayers() {
        assertThat(shard(WHOLE, 0).fit(7_000 * MB, AMPLE).weights())
                .isEqualTo(new WeightPlacement(13 + 1, 0, true));
    }

    @Test
    void aHeadKeepsItsUnusedOutputMatrixOffTheGpu() {
        GpuPlan plan = shard(new Span(0, 2), 0).fit(AMPLE, AMPLE);

        assertThat(plan.weights().outputOnGpu()).isFalse();
        assertThat(plan.gpuBytes()).isBetween(900 * MB, 1_100 * MB);
    }

    @Test
    void batchesStayNarrowIfTheHostHasNoRoomForWideOnes() {
        assertThat(shard(WHOLE, 0).fit(AMPLE, 800 * MB).rows()).isEqualTo(ShardBuffers.MAX_ROWS);
    }

    @Test
    void everyPlanObeysItsBudgetAndAccountsForTheWholeShard() {
        for (long expertBytes : List.of(0L, 420 * MB)) {
            for (Span span : List.of(WHOLE, new Span(0, 8), new Span(8, 16), new Span(16, 24))) {
                for (long budget = 0; budget < 14_000 * MB; budget += 97 * MB) {
                    GpuPlan plan = shard(span, expertBytes).fit(budget, AMPLE);

                    assertThat(plan.gpuBytes()).isLessThanOrEqualTo(budget);
                    assertThat(plan.gpuBytes() + plan.hostBytes())
                            .isGreaterThanOrEqualTo(MODEL.memoryBytes(span, CELLS, KvMode.F16));
                }
            }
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
