package coop.sahkar.worker.llama;

import static coop.sahkar.worker.llama.TestModels.feed;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.worker.gguf.Architecture;
import coop.sahkar.worker.gguf.ProgressListener;
import coop.sahkar.worker.gguf.TensorType;
import coop.sahkar.worker.gguf.synthetic.RandomModel;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.OffloadedKv;
import coop.sahkar.worker.stage.StageException;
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
 * Tests the KV operations that draft tokens, repairs and the prefix cache need: rollback, prefix
 * sharing, offload and restore. The texts are four times as long as the sliding attention window.
 */
@Order(1)
@StricterInCampaign
class KvRollbackTest {
    private static final int POSITIONS = 64;

    /**
     * Together, the sequences fill llama.cpp's smallest cache, so any leaked cell fails the test.
     */
    private static final int SEQUENCES = 4;

    private static final int STEPS = Boolean.getBoolean("sahkar.campaign") ? 400 : 8;

    @TempDir private Path folder;

    static Stream<Arguments> architectures() {
        return TestModels.currentLibraries()
                .flatMap(library ->
                        Stream.of(Architecture.values())
                                .filter(one -> library.isAtLeast(one.oldestRelease()))
                                .map(one -> Arguments.of(library, one)));
    }

    @ParameterizedTest(allowZeroInvocations = true)
    @MethodSource("architectures")
    void sequencesHoldThePositionsThatTheyReport(LlamaLibrary library, Architecture architecture)
            throws Exception {
        Random random = new Random(architecture.id().hashCode());
        try (Arena arena = Arena.ofConfined();
                LlamaModel model = load(library, architecture);
                LlamaStage stage = open(model)) {
            BatchInput rows = new BatchInput(arena, POSITIONS, model.width());
            float[] expected = feed(stage, rows, 0, 0, POSITIONS);
            for (int sequence = 1; sequence < SEQUENCES; sequence++) {
                feed(stage, rows, sequence, 0, POSITIONS);
            }
            for (int step = 0; step < STEPS; step++) {
                int one = random.nextInt(SEQUENCES);
                int wanted = POSITIONS - 1 - random.nextInt(POSITIONS / 2);
                int held =
                        switch (step % 4) {
                            case 0 -> stage.truncate(one, wanted);
                            case 1 -> copySharedPrefix(stage, one, wanted);
                            default ->
                                    offloadAndRestore(
                                            stage,
                                            one,
                                            wanted,
                                            random.nextBoolean()
                                                    && supportsKvTransfer(architecture)
                                                    && !model.hasIndexer());
                        };
                assertThat(held).isBetween(stage.recurrent() ? 0 : wanted, wanted);
                assertThat(feed(stage, rows, one, held, POSITIONS))
                        .as("step %d, from position %d", step, held)
                        .containsExactly(expected, within(0.02f));
            }
        }
    }

    @ParameterizedTest(allowZeroInvocations = true)
    @MethodSource("coop.sahkar.worker.llama.TestModels#currentLibraries")
    void aSlidingWindowCacheIsImportedOnlyIfComplete(LlamaLibrary library) throws Exception {
        try (Arena arena = Arena.ofConfined();
                LlamaModel model = load(library, Architecture.GPT_OSS);
                LlamaStage stage = open(model)) {
            feed(stage, new BatchInput(arena, POSITIONS, model.width()), 0, 0, 40);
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

    /** The KV cells of vision models carry extra data that the receiving stage cannot validate. */
    private static boolean supportsKvTransfer(Architecture architecture) {
        return !architecture.id().matches("qwen[23]vl.*");
    }

    private static int copySharedPrefix(LlamaStage stage, int sequence, int wanted) {
        stage.truncate(sequence, 0);
        return stage.copyPrefix((sequence + 1) % SEQUENCES, sequence, wanted) ? wanted : 0;
    }

    private static int offloadAndRestore(
            LlamaStage stage, int sequence, int wanted, boolean transferred) {
        if (!stage.recurrent()) {
            try (OffloadedKv kv = Objects.requireNonNull(stage.offload(sequence, Long.MAX_VALUE));
                    OffloadedKv sent =
                            stage.importKv(POSITIONS, List.of(kv.read(0, (int) kv.bytes())))) {
                assertThat(stage.restore(transferred ? Objects.requireNonNull(sent) : kv, sequence))
                        .isTrue();
            }
        }
        return stage.truncate(sequence, wanted);
    }

    private LlamaModel load(LlamaLibrary library, Architecture architecture)
            throws IOException, StageException {
        Path file = folder.resolve("model.gguf");
        RandomModel small = RandomModel.small(architecture, TensorType.F32, 1);
        // With all experts, an indexer selects all positions, so that rounding changes no
        // selection.
        boolean selectsAll = architecture.oldestRelease() == LlamaRelease.V0_9;
        (selectsAll ? small.withExperts(small.experts(), small.experts()) : small)
                .write(file, ProgressListener.NONE);
        return LlamaModel.load(library, file, 0);
    }

    private static LlamaStage open(LlamaModel model) throws StageException {
        return model.openUnsplit(TestModels.options(SEQUENCES * POSITIONS, SEQUENCES, POSITIONS));
    }
}
