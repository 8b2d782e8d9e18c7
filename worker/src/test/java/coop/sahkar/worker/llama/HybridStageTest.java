package coop.sahkar.worker.llama;

import static coop.sahkar.worker.llama.TestModels.feed;
import static coop.sahkar.worker.llama.TestModels.token;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import coop.sahkar.worker.engine.BatchInput;
import coop.sahkar.worker.engine.StageException;
import coop.sahkar.worker.gguf.Architecture;
import coop.sahkar.worker.gguf.ProgressListener;
import coop.sahkar.worker.gguf.TensorType;
import coop.sahkar.worker.gguf.synthetic.RandomModel;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.Random;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** A model that keeps a running state beside its KV. */
class HybridStageTest {
    private static final int ROWS = 16;
    private static final int SEQUENCES = 3;
    private static final int MOST = 100;
    private static final int STEPS = Boolean.getBoolean("sahkar.campaign") ? 20_000 : 400;

    @TempDir private Path folder;
    private Path file = Path.of("");

    @BeforeEach
    void writeModel() throws IOException {
        file = folder.resolve("model.gguf");
        RandomModel.small(Architecture.QWEN35, TensorType.F32, 1)
                .write(file, ProgressListener.NONE);
    }

    @ParameterizedTest(allowZeroInvocations = true)
    @MethodSource("coop.sahkar.worker.llama.TestModels#currentLibraries")
    void goesBackToWhereItsLastRowOrChunkBeganAndElseToTheBeginning(LlamaLibrary library)
            throws StageException {
        try (Arena arena = Arena.ofConfined();
                LlamaModel model = LlamaModel.load(library, file, 0);
                LlamaStage stage = model.openUnsplit(TestModels.options(128, 2, ROWS))) {
            BatchInput rows = new BatchInput(arena, ROWS, stage.shape().width());
            feed(stage, rows, 0, 0, 10);
            float[] once = feed(stage, rows, 0, 10, 11);
            for (int again = 0; again < 3; again++) {
                assertThat(stage.truncate(0, 10)).isEqualTo(10);
                assertThat(feed(stage, rows, 0, 10, 11)).isEqualTo(once);
            }
            assertThat(stage.truncate(0, 9)).isZero();
            feed(stage, rows, 0, 0, 10);
            assertThat(feed(stage, rows, 0, 10, 11)).isEqualTo(once);
            feed(stage, rows, 0, 11, 15);
            feed(stage, rows, 0, 15, 16);
            feed(stage, rows, 0, 16, 17);
            assertThat(stage.truncate(0, 14)).isEqualTo(11);
            assertThat(stage.truncate(0, 10)).isZero();
            feed(stage, rows, 0, 0, 10);
            feed(stage, rows, 0, 10, 11);
            assertThat(stage.offload(0, Long.MAX_VALUE)).isNull();
            assertThat(stage.copyPrefix(0, 1, 10)).isFalse();
            assertThat(stage.copyPrefix(0, 1, 11)).isTrue();
            assertSame(feed(stage, rows, 1, 11, 12), feed(stage, rows, 0, 11, 12));
        }
    }

    /** What sequences hold after any number of steps is what one alone has of the same tokens. */
    @ParameterizedTest(allowZeroInvocations = true)
    @MethodSource("coop.sahkar.worker.llama.TestModels#currentLibraries")
    void sequencesThatGoBackAndForthHoldWhatTheyShould(LlamaLibrary library) throws StageException {
        Random random = new Random(7);
        try (Arena arena = Arena.ofConfined();
                LlamaModel model = LlamaModel.load(library, file, 0);
                LlamaStage alone = model.openUnsplit(TestModels.options(MOST, 1, MOST));
                LlamaStage stage =
                        model.openUnsplit(TestModels.options(SEQUENCES * MOST, SEQUENCES, ROWS))) {
            BatchInput rows = new BatchInput(arena, MOST, stage.shape().width());
            float[][] right = new float[MOST][];
            for (int at = 0; at < MOST; at++) {
                right[at] = feed(alone, rows, 0, at, at + 1);
            }
            int[] held = new int[SEQUENCES];
            for (int step = 0; step < STEPS; step++) {
                int one = random.nextInt(SEQUENCES);
                switch (random.nextInt(5)) {
                    case 0 -> {
                        int end = Math.min(MOST, held[one] + 2 + random.nextInt(ROWS - 1));
                        if (end > held[one]) {
                            assertSame(feed(stage, rows, one, held[one], end), right[end - 1]);
                            held[one] = end;
                        }
                    }
                    case 1 -> {
                        int to = Math.max(0, held[one] - random.nextInt(4));
                        held[one] = stage.truncate(one, to);
                        assertThat(held[one]).isLessThanOrEqualTo(to);
                    }
                    case 2 -> {
                        int other = (one + 1) % SEQUENCES;
                        held[other] = stage.truncate(other, 0);
                        assertThat(stage.copyPrefix(one, other, held[one])).isTrue();
                        held[other] = held[one];
                    }
                    default -> together(stage, rows, held, right);
                }
            }
        }
    }

    /** One more position of every sequence that has room. */
    private static void together(LlamaStage stage, BatchInput rows, int[] held, float[][] right)
            throws StageException {
        rows.clear();
        for (int sequence = SEQUENCES - 1; sequence >= 0; sequence--) {
            if (held[sequence] < MOST) {
                rows.add(token(held[sequence]), held[sequence]++, sequence, true);
            }
        }
        if (rows.count() > 0) {
            stage.compute(rows);
        }
        for (int row = 0; row < rows.count(); row++) {
            float[] logits = stage.logits(row).toArray(ValueLayout.JAVA_FLOAT);
            assertSame(logits, right[rows.position[row]]);
        }
    }

    private static void assertSame(float[] logits, float[] right) {
        assertThat(logits).containsExactly(right, within(1e-2f));
    }
}
