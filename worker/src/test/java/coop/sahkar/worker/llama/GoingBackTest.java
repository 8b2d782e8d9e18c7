package coop.sahkar.worker.llama;

import static coop.sahkar.worker.llama.TestModels.feed;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import coop.sahkar.worker.engine.BatchInput;
import coop.sahkar.worker.engine.OffloadedKv;
import coop.sahkar.worker.engine.StageException;
import coop.sahkar.worker.gguf.Architecture;
import coop.sahkar.worker.gguf.ProgressListener;
import coop.sahkar.worker.gguf.TensorType;
import coop.sahkar.worker.gguf.synthetic.RandomModel;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * What drafts, repairs and cached chats ask of a stage: sequences go back, share a beginning, leave
 * the cache and return. Texts here are four times as long as a window of sliding attention.
 */
@Order(1)
class GoingBackTest {
    private static final int MOST = 64;

    /** Together they fill a cache of llama.cpp's smallest size: no cell may be kept too long. */
    private static final int SEQUENCES = 4;

    private static final int STEPS = Boolean.getBoolean("sahkar.campaign") ? 400 : 8;

    @TempDir private Path folder;

    static Stream<Arguments> architectures() {
        return TestModels.currentLibraries()
                .flatMap(library ->
                        Stream.of(Architecture.values()).map(one -> Arguments.of(library, one)));
    }

    @ParameterizedTest(allowZeroInvocations = true)
    @MethodSource("architectures")
    void sequencesHoldWhatTheySayTheyHold(LlamaLibrary library, Architecture architecture)
            throws Exception {
        Random random = new Random(architecture.id().hashCode());
        try (Arena arena = Arena.ofConfined();
                LlamaModel model = load(library, architecture);
                LlamaStage stage = open(model)) {
            BatchInput rows = new BatchInput(arena, MOST, model.width());
            float[] right = feed(stage, rows, 0, 0, MOST);
            for (int sequence = 1; sequence < SEQUENCES; sequence++) {
                feed(stage, rows, sequence, 0, MOST);
            }
            for (int step = 0; step < STEPS; step++) {
                int one = random.nextInt(SEQUENCES);
                int wanted = MOST - 1 - random.nextInt(MOST / 2);
                int held =
                        switch (step % 4) {
                            case 0 -> stage.truncate(one, wanted);
                            case 1 -> shared(stage, one, wanted);
                            default ->
                                    parked(
                                            stage,
                                            one,
                                            wanted,
                                            random.nextBoolean() && movesKv(architecture));
                        };
                assertThat(held).isBetween(stage.recurrent() ? 0 : wanted, wanted);
                assertThat(feed(stage, rows, one, held, MOST))
                        .as("step %d, from position %d", step, held)
                        .containsExactly(right, within(0.02f));
            }
        }
    }

    @ParameterizedTest(allowZeroInvocations = true)
    @MethodSource("coop.sahkar.worker.llama.TestModels#currentLibraries")
    void windowsFromElsewhereAreTakenOnlyIfAllAreThere(LlamaLibrary library) throws Exception {
        try (Arena arena = Arena.ofConfined();
                LlamaModel model = load(library, Architecture.GPT_OSS);
                LlamaStage stage = open(model)) {
            feed(stage, new BatchInput(arena, MOST, model.width()), 0, 0, 40);
            try (OffloadedKv kv = Objects.requireNonNull(stage.offload(0, Long.MAX_VALUE))) {
                ByteBuffer all = kv.read(0, (int) kv.bytes());
                for (int positions : new int[] {16, 32, 39, 41, 64}) {
                    assertThat(stage.importKv(positions, List.of(all))).isNull();
                }
                assertThat(stage.importKv(40, List.of(all.slice(0, all.limit() - 1)))).isNull();
                assertThat(stage.importKv(40, List.of(all.slice(8, all.limit() - 8)))).isNull();
                assertThat(stage.importKv(40, List.of(all, all))).isNull();
            }
        }
    }

    /** Cells of a model that sees pictures say more than another stage can check. */
    private static boolean movesKv(Architecture architecture) {
        return !architecture.id().startsWith("qwen3vl");
    }

    private static int shared(LlamaStage stage, int sequence, int wanted) {
        stage.truncate(sequence, 0);
        return stage.copyPrefix((sequence + 1) % SEQUENCES, sequence, wanted) ? wanted : 0;
    }

    private static int parked(LlamaStage stage, int sequence, int wanted, boolean overALink) {
        if (!stage.recurrent()) {
            try (OffloadedKv kv = Objects.requireNonNull(stage.offload(sequence, Long.MAX_VALUE));
                    OffloadedKv sent =
                            stage.importKv(MOST, List.of(kv.read(0, (int) kv.bytes())))) {
                assertThat(stage.restore(overALink ? Objects.requireNonNull(sent) : kv, sequence))
                        .isTrue();
            }
        }
        return stage.truncate(sequence, wanted);
    }

    private LlamaModel load(LlamaLibrary library, Architecture architecture)
            throws IOException, StageException {
        Path file = folder.resolve("model.gguf");
        RandomModel.small(architecture, TensorType.F32, 1).write(file, ProgressListener.NONE);
        return LlamaModel.load(library, file, 0);
    }

    private static LlamaStage open(LlamaModel model) throws StageException {
        return model.openUnsplit(TestModels.options(SEQUENCES * MOST, SEQUENCES, MOST));
    }
}
