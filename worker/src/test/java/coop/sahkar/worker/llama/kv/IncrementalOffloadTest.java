package coop.sahkar.worker.llama.kv;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.worker.boundarylog.FakeDisk;
import coop.sahkar.worker.diskcache.DiskCache;
import coop.sahkar.worker.engine.session.ShardCache;
import coop.sahkar.worker.llama.LlamaModel;
import coop.sahkar.worker.llama.LlamaStage;
import coop.sahkar.worker.llama.TestModels;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.DiskCopy;
import coop.sahkar.worker.stage.KvDisk;
import coop.sahkar.worker.stage.OffloadedKv;
import coop.sahkar.worker.stage.StageException;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.Objects;
import java.util.Random;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Chats take turns in one stage, and go to disk after every turn. */
class IncrementalOffloadTest {
    private static final int CHATS = 2;
    private static final int TURNS = 60;
    private static final int ROWS = 16;
    private static final int CELLS = 2048;

    private final Random random = new Random(1);
    private final DiskCache cache = new FakeDisk(0, 1).cache(1L << 30);
    private KvDisk disk = new ShardCache(cache);

    /** A hybrid cannot be truncated here, and writes its recurrent state in every turn. */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "llama",
                "gemma3",
                "gpt-oss",
                "deepseek2",
                "qwen35",
                "qwen35moe",
                "qwen3next",
                "granitehybrid",
                "nemotron_h",
                "nemotron_h_moe"
            })
    void onlyNewPositionsAreWrittenAndTheLogitsStayTheSame(
            Architecture architecture, @TempDir Path folder) throws Exception {
        assumeTrue(TestModels.preferred().isAtLeast(architecture.oldestRelease()));
        Path file = folder.resolve("model.gguf");
        RandomModel.small(architecture, TensorType.F32, 1).write(file, ProgressListener.NONE);
        try (LlamaModel model = LlamaModel.load(TestModels.preferred(), file, 0);
                LlamaStage stage = model.openUnsplit(TestModels.options(CELLS, CHATS, ROWS));
                LlamaStage resident = model.openUnsplit(TestModels.options(CELLS, CHATS, ROWS))) {
            OffloadedKv[] saved = new OffloadedKv[CHATS];
            for (int turn = 0; turn < TURNS; turn++) {
                saved[turn % CHATS] = turn(stage, resident, turn % CHATS, saved[turn % CHATS]);
            }
            long stateBytes =
                    stage.recurrent() ? sizeOf(resident.checkpoint(0, Long.MAX_VALUE)) : 0;
            resident.truncate(0, 0);
            compute(resident, 0, 0, new int[] {1, 2, 3, 4});
            long rowBytes = (sizeOf(resident.offload(0, Long.MAX_VALUE)) - stateBytes) / 4;
            assertThat(cache.stats().writtenBytes() - TURNS * stateBytes)
                    .isBetween(TURNS * ROWS * rowBytes / 2, 2 * TURNS * ROWS * rowBytes);
            Stream.of(saved).forEach(OffloadedKv::close);
            assertThat(cache.stats().usedBytes()).isZero();
        }
    }

    /**
     * llama.cpp serializes these only as a whole. With an F32 cache it transposes the values, which
     * DeepSeek V4 does not have; with F16, that model's restored window rounds differently.
     */
    @ParameterizedTest
    @CsvSource({
        "qwen4exp, F16",
        "glm5-next, F16",
        "minimax-m3, F16",
        "lfm2, F16",
        "deepseek4, F32",
        "deepseek41, F32"
    })
    void aWholeStateWritesOnlyItsChangedPages(
            Architecture architecture, StageOptions.KvType cache, @TempDir Path folder)
            throws Exception {
        assumeTrue(TestModels.preferred().isAtLeast(architecture.oldestRelease()));
        SmallPageDisk pages = new SmallPageDisk();
        disk = pages;
        StageOptions options = new StageOptions(1, CELLS / 2, CHATS, ROWS, cache);
        Path file = folder.resolve("model.gguf");
        RandomModel.small(architecture, TensorType.F32, 1).write(file, ProgressListener.NONE);
        try (LlamaModel model = LlamaModel.load(TestModels.preferred(), file, 0);
                LlamaStage stage = model.openUnsplit(options);
                LlamaStage resident = model.openUnsplit(options)) {
            OffloadedKv[] saved = new OffloadedKv[CHATS];
            long beforeLastTurns = 0;
            for (int turn = 0; turn < TURNS; turn++) {
                beforeLastTurns = turn == TURNS - CHATS ? pages.writtenBytes : beforeLastTurns;
                saved[turn % CHATS] = turn(stage, resident, turn % CHATS, saved[turn % CHATS]);
                assertThat(saved[turn % CHATS].moveTo(disk)).isTrue();
            }
            long stateBytes =
                    stage.recurrent() ? CHATS * sizeOf(resident.checkpoint(0, Long.MAX_VALUE)) : 0;
            assertThat(pages.writtenBytes - beforeLastTurns - stateBytes)
                    .isLessThan((pages.usedBytes - stateBytes) / 4);
            Stream.of(saved).forEach(OffloadedKv::close);
            assertThat(pages.usedBytes).isZero();
        }
    }

    private static long sizeOf(@Nullable OffloadedKv state) {
        try (state) {
            return Objects.requireNonNull(state).memoryBytes();
        }
    }

    private OffloadedKv turn(
            LlamaStage stage, LlamaStage resident, int chat, @Nullable OffloadedKv saved)
            throws StageException {
        int sequence = random.nextInt(CHATS);
        int kept = 0;
        DiskCopy copy = null;
        if (saved != null) {
            try (saved) {
                kept =
                        saved.positions()
                                - (stage.recurrent()
                                        ? 0
                                        : random.nextInt(
                                                random.nextInt(8) == 0
                                                        ? Math.min(saved.positions(), 2 * ROWS)
                                                        : 3));
                assertThat(stage.restore(saved, sequence, kept)).isTrue();
                assertThat(stage.truncate(sequence, kept))
                        .isEqualTo(resident.truncate(chat, kept))
                        .isEqualTo(kept);
                copy = Objects.requireNonNull(saved.takeDiskCopy());
                copy.truncate(kept);
            }
        }
        int[] tokens = random.ints(ROWS, 3, 200).toArray();
        assertThat(compute(stage, sequence, kept, tokens))
                .containsExactly(compute(resident, chat, kept, tokens), within(2e-3f));
        OffloadedKv next =
                Objects.requireNonNull(
                        random.nextBoolean()
                                ? stage.offload(sequence, disk, copy)
                                : stage.offload(sequence, Long.MAX_VALUE, copy));
        if (random.nextInt(4) > 0 || stage.recurrent()) {
            assertThat(next.moveTo(disk)).isTrue();
        }
        return next;
    }

    private static float[] compute(LlamaStage stage, int sequence, int first, int[] tokens)
            throws StageException {
        try (Arena arena = Arena.ofConfined()) {
            BatchInput rows = new BatchInput(arena, ROWS, stage.shape().width());
            for (int i = 0; i < tokens.length; i++) {
                rows.add(tokens[i], first + i, sequence, i == tokens.length - 1);
            }
            stage.compute(rows);
            return stage.logits(tokens.length - 1).toArray(ValueLayout.JAVA_FLOAT);
        }
    }
}
