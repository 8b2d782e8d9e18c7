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
import coop.sahkar.model.synthetic.GenericModel;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Span;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.llama.binding.StageOptions.KvType;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.StageException;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Every architecture loads and generates, narrow but with a real model's layers and experts, with
 * each cache type and attention mode. llama.cpp aborts if a graph outgrows a limit that depends on
 * the number of tensors, so each is also run as the shard for which that limit is tightest.
 */
@SystemStage
class RealDepthTest {
    /** The layers, experts and active experts of large models. */
    private static final String SHAPES =
"""
llama 126, llama 56 8 2, qwen2 80, qwen2moe 28 64 8, qwen3 64, qwen3moe 94 128 8, phi3 40, gemma3 62, olmo2 64,
stablelm 40, starcoder2 40, mistral3 88, gpt-oss 36 128 4, llama4 48 128 1, smollm3 36, command-r 40, cohere2 64,
exaone4 64, seed_oss 64, ernie4_5 18, hunyuan-dense 32, hunyuan-moe 32 64 8, minimax-m2 62 256 8, granite 40,
granitemoe 24 32 8, granitemoe 32 40 8, gemma 28, gemma2 46, gemma4 60, gpt2 48, glm4 61, glm4moe 92 160 8,
qwen3vl 64, qwen3vlmoe 94 128 8, deepseek2 61 384 8, ernie4_5-moe 54 64 8, bailingmoe2 80 256 8, qwen35 64,
qwen35moe 60 512 10, qwen3next 48 512 10, lfm2 30, lfm2moe 40 64 4, granitehybrid 40 72 10, nemotron_h 118,
nemotron_h_moe 88 512 22, qwen2vl 80, mistral4 36 128 4, deepseek32 61 256 8, glm-dsa 78 256 8, step35 45 288 8,
mimo2 48 256 8, deepseek4 61 384 6\
""";

    /** For the other architectures, as much as the largest of most families. */
    private static final int OTHER_LAYERS = 96;

    private static final int OTHER_EXPERTS = 256;
    private static final int OTHER_ACTIVE_EXPERTS = 10;

    /** A head of this length is rotated in an 8-bit cache. */
    private static final int HEAD_LENGTH = 64;

    /** A graph has room for this many tensors' nodes, however few the model has. */
    private static final int MIN_BUDGET_TENSORS = 128;

    private static final int PROMPT = 8;

    @TempDir private Path folder = Path.of("");

    static Stream<Named<RandomModel>> models() {
        List<List<String>> rows =
                Stream.of(SHAPES.split(",\\s"))
                        .map(row -> List.of((row + " 0 0").split(" ")))
                        .toList();
        Stream<RandomModel> listed =
                rows.stream()
                        .map(row ->
                                narrow(
                                        Architecture.of(row.get(0)),
                                        Integer.parseInt(row.get(1)),
                                        Integer.parseInt(row.get(2)),
                                        Integer.parseInt(row.get(3))));
        Stream<RandomModel> others =
                GenericModel.described()
                        .filter(one ->
                                rows.stream().noneMatch(row -> row.getFirst().equals(one.id())))
                        .map(one -> RandomModel.small(one, TensorType.Q8_0, 1))
                        .map(small ->
                                small.experts() == 0
                                        ? narrow(small.architecture(), OTHER_LAYERS, 0, 0)
                                        : narrow(
                                                small.architecture(),
                                                OTHER_LAYERS,
                                                OTHER_EXPERTS,
                                                OTHER_ACTIVE_EXPERTS));
        return Stream.concat(listed, others)
                .map(model -> Named.of(model.architecture().id() + " " + model.blocks(), model));
    }

    private static RandomModel narrow(
            Architecture architecture, int layers, int experts, int active) {
        RandomModel small = RandomModel.small(architecture, TensorType.Q8_0, 1);
        return new RandomModel(
                architecture,
                layers,
                2 * HEAD_LENGTH,
                2,
                small.kvHeads() == small.heads() ? 2 : 1,
                architecture.has(Architecture.Flag.SEPARATE_CACHES)
                        ? small.headLength()
                        : HEAD_LENGTH,
                32,
                small.vocabulary(),
                small.context(),
                experts,
                active,
                TensorType.Q4_0,
                small.tied(),
                1);
    }

    @ParameterizedTest
    @MethodSource("models")
    void loadsAndGenerates(RandomModel random) throws Exception {
        Path whole = folder.resolve("model.gguf");
        random.write(whole, ProgressListener.NONE);
        try (GgufFile file = GgufFile.open(whole)) {
            GgufManifest manifest = ManifestBuilder.build(file, "random", 1, ProgressListener.NONE);
            boolean quantizable = ModelSizes.of(manifest).footprint().profile().quantizableKv();
            int blocks = manifest.blockCount();
            run(whole, new Span(0, blocks), blocks, quantizable);

            Cuts cuts = manifest.splitPoints();
            int units = cuts.units() * MIN_BUDGET_TENSORS / file.tensors().size();
            if (units > 0 && units < cuts.units()) {
                Span span = cuts.span(cuts.units() - units, cuts.units());
                Path tail = folder.resolve("tail.gguf");
                ShardAssembler.assemble(
                        ShardPlan.of(manifest, span, file.metadata()),
                        TensorSource.of(file),
                        tail,
                        ProgressListener.NONE);
                run(tail, span, blocks, quantizable);
            }
        }
    }

    private static void run(Path file, Span span, int blocks, boolean quantizable)
            throws StageException {

        for (KvType type :
                quantizable
                        ? List.of(KvType.F16, KvType.F16_NO_FLASH, KvType.Q8_0)
                        : List.of(KvType.F16, KvType.F16_NO_FLASH)) {
            try (Arena arena = Arena.ofConfined();
                    LlamaModel model = LlamaModel.map(TestModels.preferred(), file);
                    LlamaStage stage =
                            model.openStage(
                                    span, blocks, new StageOptions(1, 256, 2, PROMPT, type))) {
                BatchInput rows = new BatchInput(arena, PROMPT, stage.shape().width());
                Random values = new Random(1);
                for (long i = 0; i < rows.hidden.byteSize() / Float.BYTES; i++) {
                    rows.hidden.setAtIndex(
                            ValueLayout.JAVA_FLOAT, i, (float) values.nextGaussian());
                }
                var _ = TestModels.feed(stage, rows, 0, 0, PROMPT);
                assertThat(TestModels.feed(stage, rows, 0, PROMPT, PROMPT + 1))
                        .as("%s of layers %s", type, span)
                        .doesNotContain(Float.NaN);
            }
        }
    }
}
