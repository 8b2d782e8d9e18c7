package coop.sahkar.worker.llama;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.llama.binding.StageOptions.KvType;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.StageException;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Compares wide batches with what llama.cpp computes by itself. */
class TiledAttentionTest {
    private static final int CELLS = 1024;
    private static final int SEQUENCES = 2;
    private static final int WIDE_ROWS = 160;
    private static final int NARROW_ROWS = 32;

    /** Equal widths reuse a graph, and the others end in a partial tile. */
    private static final List<Integer> WIDTHS = List.of(64, 64, 150, 1, 127, 64);

    /** Grouped queries, sinks, a softcap, sliding windows, MLA and a hybrid. */
    @ParameterizedTest
    @CsvSource({"llama, 1", "llama, 9", "gpt-oss, 2", "gemma2, 2", "deepseek2, 3", "qwen35, 2"})
    void anEightBitCacheGivesTheLogitsOfNarrowBatches(
            Architecture architecture, int threads, @TempDir Path folder) throws Exception {
        RandomModel weights = RandomModel.small(architecture, TensorType.F32, 1).withBlocks(4);
        try (LlamaModel model = load(weights, folder);
                LlamaStage wide =
                        model.openUnsplit(
                                new StageOptions(
                                        threads, CELLS, SEQUENCES, WIDE_ROWS, KvType.Q8_0));
                LlamaStage narrow =
                        model.openUnsplit(
                                new StageOptions(1, CELLS, SEQUENCES, NARROW_ROWS, KvType.Q8_0))) {
            Random random = new Random(1);
            int first = 0;
            for (int width : WIDTHS) {
                for (int sequence = 0; sequence < SEQUENCES; sequence++) {
                    int[] tokens = random.ints(width, 3, 200).toArray();
                    List<float[]> expected = logits(narrow, sequence, first, tokens);
                    List<float[]> actual = logits(wide, sequence, first, tokens);
                    // Rounding switches the experts of a few rows.
                    double[] errors =
                            IntStream.range(0, width)
                                    .mapToDouble(row -> error(expected.get(row), actual.get(row)))
                                    .sorted()
                                    .toArray();
                    assertThat(errors[weights.experts() > 0 ? width * 3 / 4 : width - 1])
                            .as("%d rows at %d", width, first)
                            .isLessThan(0.03);
                }
                first += width;
            }
            assertThat(narrow.tiledNodes()).isZero();
            assertThat(wide.tiledNodes()).isPositive();
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"llama", "gpt-oss", "deepseek2"})
    void aLongF16CacheGivesTheSameBits(Architecture architecture, @TempDir Path folder)
            throws Exception {
        try (LlamaModel model =
                        load(
                                RandomModel.small(architecture, TensorType.Q8_0, 1).withBlocks(2),
                                folder);
                LlamaStage tiled =
                        model.openUnsplit(
                                new StageOptions(3, 3 * CELLS, SEQUENCES, WIDE_ROWS, KvType.F16));
                LlamaStage plain =
                        model.openUnsplit(
                                new StageOptions(1, 3 * CELLS, SEQUENCES, WIDE_ROWS, KvType.F16))) {
            Random random = new Random(1);
            int[] other = random.ints(100, 3, 200).toArray();
            assertThat(logits(tiled, 0, 0, other))
                    .containsExactlyElementsOf(logits(plain, 0, 0, other));
            assertThat(tiled.tiledNodes()).isZero();

            int[] tokens = random.ints(2 * CELLS + 100, 3, 200).toArray();

            assertThat(
                            Arrays.deepEquals(
                                    logits(tiled, 1, 0, tokens).toArray(),
                                    logits(plain, 1, 0, tokens).toArray()))
                    .isTrue();
            assertThat(tiled.tiledNodes()).isPositive();
        }
    }

    /** ggml gets one thread, since more than the machine's cores would spin. */
    private static LlamaModel load(RandomModel weights, Path folder) throws Exception {
        assumeTrue(TestModels.preferred().hasFlashAttention(), "needs llama.cpp v0.5 or later");
        Path file = folder.resolve("model.gguf");
        weights.write(file, ProgressListener.NONE);
        LlamaModel model = LlamaModel.load(TestModels.preferred(), file, 0);
        model.computeOn(new ComputeThreads(TestModels.preferred(), 1, false));
        return model;
    }

    private static double error(float[] expected, float[] actual) {
        double difference = 0;
        double norm = 0;
        for (int i = 0; i < expected.length; i++) {
            difference += Math.pow(expected[i] - actual[i], 2);
            norm += Math.pow(expected[i], 2);
        }
        return Math.sqrt(difference / norm);
    }

    private static List<float[]> logits(LlamaStage stage, int sequence, int first, int[] tokens)
            throws StageException {
        List<float[]> logits = new ArrayList<>();
        try (Arena arena = Arena.ofConfined()) {
            BatchInput rows = new BatchInput(arena, stage.shape().maxRows(), stage.shape().width());
            while (logits.size() < tokens.length) {
                rows.clear();
                for (int i = logits.size();
                        i < tokens.length && rows.count() < rows.capacity();
                        i++) {
                    rows.add(tokens[i], first + i, sequence, true);
                }
                stage.compute(rows);
                IntStream.range(0, rows.count())
                        .forEach(row ->
                                logits.add(stage.logits(row).toArray(ValueLayout.JAVA_FLOAT)));
            }
        }
        return logits;
    }
}
