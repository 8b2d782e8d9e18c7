package coop.sahkar.worker.llama.kv;

import static coop.sahkar.worker.llama.TestModels.feed;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.synthetic.GenericModel;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.boundarylog.FakeDisk;
import coop.sahkar.worker.llama.LlamaModel;
import coop.sahkar.worker.llama.LlamaStage;
import coop.sahkar.worker.llama.TestModels;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.OffloadedKv;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Path;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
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
                        GenericModel.described()
                                .filter(one -> library.isAtLeast(one.oldestRelease()))
                                .map(one -> Arguments.of(library, one)));
    }

    static Stream<Arguments> commonArchitectures() {
        return architectures().filter(one -> TestModels.isCommon((Architecture) one.get()[1]));
    }

    static Stream<Arguments> otherArchitectures() {
        return architectures().filter(one -> !TestModels.isCommon((Architecture) one.get()[1]));
    }

    @ParameterizedTest(allowZeroInvocations = true)
    @MethodSource("otherArchitectures")
    @SystemStage
    void otherArchitecturesRollBack(LlamaLibrary library, Architecture architecture)
            throws Exception {
        sequencesHoldThePositionsThatTheyReport(library, architecture);
    }

    @ParameterizedTest(allowZeroInvocations = true)
    @MethodSource("commonArchitectures")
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
                            default -> offloadAndRestore(stage, one, wanted, random.nextBoolean());
                        };
                assertThat(held).isBetween(stage.recurrent() ? 0 : wanted, wanted);
                assertThat(feed(stage, rows, one, held, POSITIONS))
                        .as("step %d, from position %d", step, held)
                        .containsExactly(expected, within(0.02f));
            }
        }
    }

    @ParameterizedTest(allowZeroInvocations = true)
    @MethodSource("hybrids")
    void aHybridsDecodeStepsRollBackToTheStartOfTheirInterval(
            LlamaLibrary library, Architecture architecture) throws Exception {
        int interval = RecurrentCheckpoints.INTERVAL;
        int length = interval + 9;
        try (Arena arena = Arena.ofConfined();
                LlamaModel model = load(library, architecture);
                LlamaStage stage = open(model)) {
            BatchInput rows = new BatchInput(arena, POSITIONS, model.width());
            float[] expected = feed(stage, rows, 0, 0, interval - 4);
            for (int position = interval - 4; position < length; position++) {
                expected = feed(stage, rows, 0, position, position + 1);
            }

            assertThat(stage.truncate(0, length - 1)).isEqualTo(interval);
            assertThat(feed(stage, rows, 0, interval, length))
                    .containsExactly(expected, within(0.02f));
            assertThat(stage.truncate(0, length - 1)).as("a second repair").isEqualTo(interval);
        }
    }

    @ParameterizedTest(allowZeroInvocations = true)
    @MethodSource("deepseekV4")
    void draftsInPlaceLeaveNoTrace(LlamaLibrary library, Architecture architecture)
            throws Exception {
        int interval = RecurrentCheckpoints.INTERVAL;
        int length = 2 * interval + 9;
        try (Arena arena = Arena.ofConfined();
                LlamaModel model = load(library, architecture);
                LlamaStage stage = open(model)) {
            BatchInput rows = new BatchInput(arena, POSITIONS, model.width());
            feed(stage, rows, 0, 0, interval - 20);
            feed(stage, rows, 1, 0, interval - 20);
            assertThat(stage.draftsInPlace()).isTrue();
            for (int position = interval - 20; position < length; position++) {
                assertThat(stage.beginDrafts(0)).isTrue();
                for (int draft = position; draft < position + 1 + position % 31; ) {
                    rows.clear();
                    rows.add(7, draft++, 0, true);
                    rows.add(9, draft++, 0, true);
                    stage.compute(rows);
                }

                assertThat(stage.truncate(0, position)).isEqualTo(position);
                assertThat(feed(stage, rows, 0, position, position + 1))
                        .as("position %d", position)
                        .containsExactly(
                                feed(stage, rows, 1, position, position + 1), within(0.001f));
            }
            assertThat(stage.truncate(0, length - 1)).as("a repair").isEqualTo(2 * interval);
        }
    }

    static Stream<Arguments> deepseekV4() {
        return architectures()
                .filter(one -> ((Architecture) one.get()[1]).id().startsWith("deepseek4"));
    }

    static Stream<Arguments> hybrids() {
        Set<Architecture> kinds =
                Set.of(
                        Architecture.of("qwen35"),
                        Architecture.of("lfm2"),
                        Architecture.of("deepseek4"));
        return architectures().filter(one -> kinds.contains((Architecture) one.get()[1]));
    }

    /** One model with each kind of KV cache that is saved in parts; the campaign takes all. */
    static Stream<Arguments> longSequences() {
        Set<String> kinds = Set.of("llama", "gpt-oss", "deepseek2", "glm-dsa", "qwen3vl");
        return architectures()
                .filter(one ->
                        Boolean.getBoolean("sahkar.campaign")
                                || kinds.contains(((Architecture) one.get()[1]).id()));
    }

    @ParameterizedTest(allowZeroInvocations = true)
    @MethodSource("longSequences")
    @SystemStage
    void aLongSequenceGoesToDiskInParts(LlamaLibrary library, Architecture architecture)
            throws Exception {
        int part = KvSerializer.MAX_PART_POSITIONS;
        int length = part + POSITIONS;
        FakeDisk disk = new FakeDisk(0, 1);
        try (Arena arena = Arena.ofConfined();
                LlamaModel model = load(library, architecture);
                LlamaStage stage =
                        model.openUnsplit(TestModels.options(2 * length, 2, POSITIONS))) {
            assumeFalse(stage.recurrent());
            BatchInput rows = new BatchInput(arena, POSITIONS, model.width());
            float[] expected = feedInBatches(stage, rows, 0, 0, length);
            stage.truncate(0, length - 1);
            disk.full = true;
            assertThat(stage.offload(0, disk.kvDisk())).isNull();
            assertThat(feed(stage, rows, 0, length - 1, length))
                    .containsExactly(expected, within(0.02f));
            disk.full = false;
            try (OffloadedKv kv = Objects.requireNonNull(stage.offload(0, disk.kvDisk()))) {
                for (int wanted : new int[] {length - 1, part - 3}) {
                    assertThat(stage.restore(kv, 1, wanted)).isTrue();
                    // Whole parts return, and a separate cache is one part.
                    int needed = model.needsSeparateCaches() ? length : wanted;
                    assertThat(stage.truncate(1, length)).isBetween(needed, needed + 3);
                    stage.truncate(1, wanted);
                    assertThat(feedInBatches(stage, rows, 1, wanted, length))
                            .containsExactly(expected, within(0.02f));
                    stage.truncate(1, 0);
                }
                disk.truncateFiles();
                assertThat(stage.restore(kv, 1, length)).isFalse();
            }
            // No cell has leaked: the whole cache is free.
            feedInBatches(stage, rows, 0, 0, length);
            assertThat(feedInBatches(stage, rows, 1, 0, length))
                    .containsExactly(expected, within(0.02f));
        }
    }

    private static float[] feedInBatches(
            LlamaStage stage, BatchInput rows, int sequence, int from, int to)
            throws StageException {
        float[] logits = {};
        for (int first = from; first < to; first += POSITIONS) {
            logits = feed(stage, rows, sequence, first, Math.min(to, first + POSITIONS));
        }
        return logits;
    }

    private static int copySharedPrefix(LlamaStage stage, int sequence, int wanted) {
        stage.truncate(sequence, 0);
        return stage.copyPrefix((sequence + 1) % SEQUENCES, sequence, wanted) ? wanted : 0;
    }

    private static int offloadAndRestore(
            LlamaStage stage, int sequence, int wanted, boolean viaDisk) {
        if (!stage.recurrent()) {
            try (OffloadedKv kv = Objects.requireNonNull(stage.offload(sequence, Long.MAX_VALUE))) {
                assertThat(!viaDisk || kv.moveTo(new FakeDisk(0, 1).kvDisk())).isTrue();
                assertThat(stage.restore(kv, sequence, wanted)).isTrue();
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
        return model.openUnsplit(TestModels.options(SEQUENCES * POSITIONS, SEQUENCES, POSITIONS));
    }
}
