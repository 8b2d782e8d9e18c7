package coop.sahkar.worker.llama;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.ManifestBuilder;
import coop.sahkar.model.manifest.ModelSizes;
import coop.sahkar.model.shard.ShardAssembler;
import coop.sahkar.model.shard.ShardPlan;
import coop.sahkar.model.shard.TensorSource;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.llama.binding.BundledRelease;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.llama.binding.WeightLoading;
import coop.sahkar.worker.llama.binding.WeightPlacement;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Compares the planned memory of shards with what a process holds after it has loaded one and
 * computed full batches. Each shard gets its own JVM, since freed memory is not all returned.
 */
@SystemStage
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs /proc")
class ResidentMemoryTest {
    private static final int KV_CELLS = 8192;
    private static final long LARGE_BYTES = 1_000_000_000;
    private static final double MAX_UNUSED_SHARE = 0.15;
    private static final Pattern RESULT = Pattern.compile("resident (\\d+)");

    @TempDir private Path folder;

    @BeforeAll
    static void requireTheBundledLibrary() {
        Assumptions.assumeTrue(
                TestModels.preferred().omitsOutputHead(), "needs the bundled llama.cpp");
    }

    /** The layers of real models, but fewer of them. */
    static Stream<Arguments> shapes() {
        return Stream.of(
                Arguments.of(
                        "sliding window, large vocabulary",
                        shape(
                                Architecture.of("gemma3"),
                                12,
                                2560,
                                8,
                                4,
                                256,
                                10_240,
                                262_144,
                                0,
                                0)),
                Arguments.of(
                        "MLA",
                        shape(
                                Architecture.of("deepseek2"),
                                9,
                                2048,
                                16,
                                16,
                                128,
                                1408,
                                102_400,
                                64,
                                6)),
                Arguments.of(
                        "MoE with placeholders",
                        shape(
                                Architecture.of("gpt-oss"),
                                6,
                                2880,
                                64,
                                8,
                                64,
                                2880,
                                201_088,
                                32,
                                4)),
                Arguments.of(
                        "hybrid",
                        shape(
                                Architecture.of("qwen35"),
                                12,
                                4096,
                                16,
                                4,
                                256,
                                12_288,
                                248_320,
                                0,
                                0)));
    }

    private static RandomModel shape(
            Architecture architecture,
            int layers,
            int width,
            int heads,
            int kvHeads,
            int headLength,
            int feedForward,
            int vocabulary,
            int experts,
            int expertsUsed) {
        boolean tied = architecture.id().equals("gemma3");
        return new RandomModel(
                architecture,
                layers,
                width,
                heads,
                kvHeads,
                headLength,
                feedForward,
                vocabulary,
                KV_CELLS,
                experts,
                expertsUsed,
                TensorType.Q4_0,
                tied,
                1);
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("shapes")
    void shardsOfRealShapesStayWithinTheirPlan(String name, RandomModel shape) throws Exception {
        Path file = folder.resolve("model.gguf");
        shape.write(file, ProgressListener.NONE);

        assertThat(checkHalves(name, file, KvMode.F16))
                .as("the larger shard")
                .isGreaterThan(LARGE_BYTES);
    }

    @ParameterizedTest
    @EnumSource(names = {"F16", "Q8"})
    void shardsOfARealModelStayWithinTheirPlan(KvMode mode) throws Exception {
        checkHalves("real model, " + mode, TestModels.real(), mode);
    }

    /** Checks a head and a tail; returns the larger plan. */
    private long checkHalves(String name, Path model, KvMode mode) throws Exception {

        long largest = 0;
        try (GgufFile file = GgufFile.open(model)) {
            GgufManifest manifest = ManifestBuilder.build(file, "model", 2, ProgressListener.NONE);
            ModelFootprint footprint = ModelSizes.of(manifest).footprint();
            Cuts cuts = manifest.splitPoints();
            for (Span span :
                    List.of(
                            cuts.span(0, cuts.units() / 2),
                            cuts.span(cuts.units() / 2, cuts.units()))) {
                Path shard = folder.resolve("shard.gguf");
                ShardAssembler.assemble(
                        ShardPlan.of(manifest, span, file.metadata(), true),
                        TensorSource.of(file),
                        shard,
                        ProgressListener.NONE);
                long planned = footprint.memoryBytes(span, KV_CELLS, mode);
                long resident = measure(shard, span, footprint, mode);
                System.out.printf(
                        "%s, layers %s: planned %d MB, resident %d MB (%.1f %% less)%n",
                        name,
                        span,
                        planned / 1_000_000,
                        resident / 1_000_000,
                        100.0 * (planned - resident) / planned);
                assertThat(resident).isLessThanOrEqualTo(planned);
                if (planned >= LARGE_BYTES) {
                    assertThat((double) resident)
                            .isGreaterThanOrEqualTo((1 - MAX_UNUSED_SHARE) * planned);
                }
                largest = Math.max(largest, planned);
            }
        }
        return largest;
    }

    private static int cpuRows(Path shard, ModelFootprint footprint, KvMode mode)
            throws StageException {
        try (LlamaModel model =
                LlamaModel.load(
                        TestModels.preferred(),
                        shard,
                        WeightPlacement.CPU,
                        true,
                        WeightLoading.NONE,
                        () -> false)) {
            return model.cpuRows(
                    footprint,
                    new StageOptions(
                            1,
                            KV_CELLS,
                            1,
                            1,
                            mode == KvMode.Q8
                                    ? StageOptions.KvType.Q8_0
                                    : StageOptions.KvType.F16));
        }
    }

    private static long measure(Path shard, Span span, ModelFootprint model, KvMode mode)
            throws Exception {
        String output =
                ChildJvm.run(
                        Loader.class,
                        Map.of("MALLOC_ARENA_MAX", "2", "GLIBC_TUNABLES", "glibc.malloc.hugetlb=1"),
                        shard,
                        span.first(),
                        span.end(),
                        model.blockCount(),
                        model.maxSequences(KV_CELLS),
                        mode,
                        cpuRows(shard, model, mode));
        Matcher result = RESULT.matcher(output);
        assertThat(result.find()).as(output).isTrue();
        return Long.parseLong(result.group(1));
    }

    /** Loads a shard as a worker does, and prints how much the peak resident memory has grown. */
    static final class Loader {
        private Loader() {}

        static void main(String[] args) throws Exception {
            LlamaLibrary library =
                    LlamaLibrary.inDirectory(
                            TestModels.NATIVES.resolve(BundledRelease.currentPlatform()));
            // The library's code and the JVM's bindings are not part of any shard.
            run(
                    library,
                    TestModels.tiny(),
                    new Span(0, 6),
                    6,
                    new StageOptions(2, 256, 1, ShardBuffers.MAX_ROWS, StageOptions.KvType.F16));
            Files.writeString(Path.of("/proc/self/clear_refs"), "5"); // resets the peak
            long before = peakBytes();
            StageOptions options =
                    new StageOptions(
                            2,
                            KV_CELLS,
                            Integer.parseInt(args[4]),
                            Integer.parseInt(args[6]),
                            KvMode.valueOf(args[5]) == KvMode.Q8
                                    ? StageOptions.KvType.Q8_0
                                    : StageOptions.KvType.F16);
            run(
                    library,
                    Path.of(args[0]),
                    new Span(Integer.parseInt(args[1]), Integer.parseInt(args[2])),
                    Integer.parseInt(args[3]),
                    options);
            System.out.println("resident " + (peakBytes() - before));
        }

        /** Computes the largest batch, with logits for as many rows as may have them. */
        private static void run(
                LlamaLibrary library, Path file, Span span, int layers, StageOptions options)
                throws StageException {
            try (Arena arena = Arena.ofConfined();
                    LlamaModel model = LlamaModel.load(library, file, WeightPlacement.CPU, true);
                    LlamaStage stage = model.openStage(span, layers, options)) {
                BatchInput rows = new BatchInput(arena, options.maxRows(), stage.shape().width());
                SplittableRandom random = new SplittableRandom(1);
                for (long i = 0; i < rows.hidden.byteSize() / Float.BYTES; i++) {
                    rows.hidden.setAtIndex(ValueLayout.JAVA_FLOAT, i, random.nextFloat() - 0.5f);
                }
                for (int position = 0; position < options.maxRows(); position++) {
                    rows.add(
                            TestModels.token(position),
                            position,
                            0,
                            position >= options.maxRows() - BatchInput.MAX_LOGIT_ROWS);
                }
                rows.requestMtp();
                stage.compute(rows);
                stage.predict(options.maxRows() - 1, 0, 1);
            }
        }

        private static long peakBytes() throws IOException {
            return Files.readAllLines(Path.of("/proc/self/status")).stream()
                    .filter(line -> line.startsWith("VmHWM:"))
                    .mapToLong(line -> 1024 * Long.parseLong(line.replaceAll("\\D", "")))
                    .sum();
        }
    }
}
