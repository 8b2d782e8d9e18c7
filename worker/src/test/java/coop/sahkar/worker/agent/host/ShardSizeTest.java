package coop.sahkar.worker.agent.host;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.testing.FootprintFixture;
import coop.sahkar.worker.llama.LoadTest;
import java.util.Collections;
import org.junit.jupiter.api.Test;

class ShardSizeTest {
    private static final int LAYERS = 24;
    private static final long KV_BYTES = LAYERS * 4096L;
    private static final int CELLS = 65_536;
    private static final ModelFootprint ESTIMATE =
            FootprintFixture.of(
                    Collections.nCopies(LAYERS, 1L << 30),
                    1L << 29,
                    1L << 29,
                    false,
                    0,
                    KV_BYTES / LAYERS,
                    ShardBuffers.of(4096, 100_000, 32));
    private static final ShardSize PLANNED =
            new ShardSize(ESTIMATE, new Span(0, LAYERS), CELLS, KvMode.F16);

    private static ShardSize measured(long kvBytes, long stateBytes) {
        return PLANNED.measured(new LoadTest.Sizes(kvBytes, stateBytes, 0).applyTo(ESTIMATE));
    }

    @Test
    void aCorrectEstimateChangesNothing() {
        assertThat(measured(KV_BYTES, 0).kvCells()).isEqualTo(CELLS);
        assertThat(measured(KV_BYTES, 0).memoryBytes()).isEqualTo(PLANNED.memoryBytes());
    }

    @Test
    void aLoopedModelGetsFewerPositionsInThePlannedMemory() {
        ShardSize size = measured(2 * KV_BYTES, 0);

        assertThat(size.memoryBytes()).isLessThanOrEqualTo(PLANNED.memoryBytes());
        assertThat(size.kvCells()).isBetween(CELLS / 2, CELLS * 5 / 8);
    }

    @Test
    void whatNoSmallerCacheOffsetsCountsAsMemory() {
        ShardSize size = measured(KV_BYTES, 8L << 30);

        assertThat(size.kvCells()).isGreaterThanOrEqualTo(ShardSize.MIN_KV_CELLS);
        assertThat(size.memoryBytes()).isGreaterThan(PLANNED.memoryBytes());
    }
}
