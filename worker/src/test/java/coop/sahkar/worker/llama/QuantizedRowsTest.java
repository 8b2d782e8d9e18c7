package coop.sahkar.worker.llama;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.llama.binding.StageOptions;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Measures how far 8-bit rows between three stages move the logits of a real model. */
@SystemStage
class QuantizedRowsTest {
    private static final int STAGES = 3;
    private static final int ROWS = 128;
    private static final int POSITIONS = 2 * ROWS;

    @TempDir private Path folder = Path.of("");

    @Test
    void theNextTokensDistributionBarelyChanges() throws Exception {
        List<Path> shards = LocalRoute.split(TestModels.real(), STAGES, folder);
        List<float[]> reference = logits(shards, HiddenCodec.F32);
        LogitDistance f16 = LogitDistance.of(reference, logits(shards, HiddenCodec.F16));
        LogitDistance q8 = LogitDistance.of(reference, logits(shards, HiddenCodec.Q8));

        System.out.printf(
                "against F32 rows, over %d positions: F16 %s, Q8 %s%n", POSITIONS, f16, q8);
        assertThat(q8.divergence()).isPositive().isLessThan(0.01);
        assertThat(q8.changedTopTokens()).isLessThan(POSITIONS / 10);
    }

    private static List<float[]> logits(List<Path> shards, HiddenCodec codec) throws Exception {
        StageOptions options = new StageOptions(2, POSITIONS, 1, ROWS, StageOptions.KvType.F16);
        List<float[]> logits = new ArrayList<>();
        try (LocalRoute route = new LocalRoute(TestModels.preferred(), shards, 0, options, codec)) {
            int[] tokens = LogitDistance.sampleText(route.head());
            for (int first = 0; first < POSITIONS; first += ROWS) {
                route.rows.clear();
                for (int position = first; position < first + ROWS; position++) {
                    route.rows.add(tokens[position], position, 0, true);
                }
                route.compute();
                for (int row = 0; row < ROWS; row++) {
                    logits.add(route.tail().logits(row).toArray(ValueLayout.JAVA_FLOAT));
                }
            }
        }
        return logits;
    }
}
