package coop.sahkar.worker.engine.batch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.withinPercentage;

import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class BatchCostTest {
    private static final double MILLIS = 1e6;

    private final BatchCost cost = new BatchCost(512, false);
    private final Random noise = new Random(1);

    /** As on a CPU, attention costs a narrow batch far more per row. */
    private static double nanos(int rows, int depth) {
        return MILLIS * (30 + rows + rows * depth * (rows < 64 ? 0.003 : 0.0005));
    }

    private void run(int batches, int rows, int depth, double slowdown) {
        for (int i = 0; i < batches; i++) {
            cost.record(
                    rows,
                    depth,
                    (long) (slowdown * nanos(rows, depth) * noise.nextDouble(0.98, 1.02)));
        }
    }

    private void assertPredicts(int rows, int depth, double slowdown) {
        assertThat(cost.times().nanos(rows, depth))
                .isCloseTo(slowdown * nanos(rows, depth), withinPercentage(15));
    }

    @Test
    void oneShortPromptStillShowsWhatARowCostsAfterAThousandTokens() {
        run(1, 20, 0, 1);
        run(1_000, 1, 0, 1);

        assertPredicts(1, 0, 1);
        assertPredicts(256, 0, 1);
    }

    @Test
    void singleTokensAndChunksOfOneSizeShowWhatAWideBatchCosts() {
        run(20, 1, 0, 1);
        run(20, 100, 0, 1);

        assertThat(cost.times().wide().batchNanos()).isCloseTo(30.0 * MILLIS, withinPercentage(10));
    }

    @Test
    void narrowAndWideBatchesGrowDifferentlyWithDepth() {
        run(4, 20, 0, 1);
        for (int depth = 0; depth < 20_000; depth += 1_000) {
            run(4, 128, depth, 1);
            run(20, 1, depth, 1);
        }

        assertPredicts(16, 40_000, 1);
        assertPredicts(512, 40_000, 1);
        assertPredicts(64, 0, 1);
    }

    @Test
    void aDelayedBatchChangesLittleWhetherItIsTheFirstOrTheLast() {
        run(1, 128, 0, 50);
        run(8, 128, 0, 1);
        run(1, 128, 0, 50);

        assertPredicts(128, 0, 1);
    }

    @ParameterizedTest
    @ValueSource(doubles = {0.1, 10})
    void aNewSpeedAlsoAppliesToSizesThatHaveNotRunSince(double slowdown) {
        List.of(1, 8, 20, 128, 256).forEach(rows -> run(8, rows, 0, 1));

        run(1, 20, 0, slowdown);
        run(8, 1, 0, slowdown);

        assertPredicts(256, 0, slowdown);
    }
}
