package coop.sahkar.worker.llama;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.gguf.EditedModel;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.ManifestBuilder;
import coop.sahkar.model.shard.ShardAssembler;
import coop.sahkar.model.shard.ShardPlan;
import coop.sahkar.model.shard.TensorSource;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.SteppedEngine;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.head.GenerationStartFixture;
import coop.sahkar.worker.head.RouteProvider;
import coop.sahkar.worker.llama.binding.WeightPlacement;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.Vocabulary;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.function.IntToDoubleFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Pipelined drafts through real shards, in an order that is the same in every run. */
@SystemStage
class PipelinedRingTest {
    private static final int TOKENS = 60;
    private static final int EMBEDDING_SCALE = 20;
    private static final int[] PROMPT = IntStream.range(0, 20).map(TestModels::token).toArray();
    private static final long BATCH_NANOS = TimeUnit.MILLISECONDS.toNanos(10);
    private static final long DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(60);

    @TempDir private Path folder = Path.of("");
    private final List<AutoCloseable> opened = new ArrayList<>();
    private final List<RouteStage> route = new ArrayList<>();
    private final Map<RouteStage, SteppedEngine> engines = new LinkedHashMap<>();
    private final List<Vocabulary> vocabularies = new ArrayList<>();
    private final ArrayDeque<InFlight> network = new ArrayDeque<>();
    private long nowNanos = 1;
    private int draftFrames;
    private Sampling sampling =
            Sampling.builder()
                    .set(Parameter.REPETITION_PENALTY, 1.3f)
                    .set(Parameter.PRESENCE_PENALTY, 0.5f)
                    .grammar("root ::= [a-z ]{200}")
                    .grammarFrom(PROMPT.length)
                    .build();

    private record InFlight(long dueNanos, RouteStage to, StageMessage message) {}

    @AfterEach
    void close() throws Exception {
        for (AutoCloseable resource : opened.reversed()) {
            resource.close();
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "llama",
                "gemma3",
                "qwen35",
                "qwen3next",
                "lfm2",
                "granitehybrid",
                "nemotron_h"
            })
    void draftsChangeNoTokenUnderPenaltiesAndAGrammar(Architecture architecture) throws Exception {
        Assumptions.assumeTrue(
                TestModels.preferred().hasFlashAttention(), "needs llama.cpp v0.5 or later");
        Path model = folder.resolve("model.gguf");
        RandomModel.small(architecture, TensorType.F32, 1).write(model, ProgressListener.NONE);
        load(model, false);
        List<Integer> plain = generate(1, new Drafter(PROMPT, new int[0], true)).tokens;
        int[] prediction =
                IntStream.range(0, plain.size())
                        .map(i -> i % 20 == 19 ? PROMPT[0] : plain.get(i))
                        .toArray();

        RecordingSink drafted = generate(2, new Drafter(PROMPT, prediction, false));

        assertThat(drafted.tokens).hasSize(TOKENS).isEqualTo(plain);
        assertThat(draftFrames).isPositive();
        assertThat(Objects.requireNonNull(drafted.end).draftsAccepted()).isGreaterThan(TOKENS / 2);
    }

    @ParameterizedTest
    @CsvSource({
        "qwen35, 0",
        "qwen35, 0.5",
        "glm4moe, 0",
        "glm4moe, 0.5",
        "qwen4exp, 0",
        "glm5-next, 0"
    })
    void multiTokenPredictionChangesNoToken(Architecture architecture, float temperature)
            throws Exception {
        Assumptions.assumeTrue(TestModels.preferred().hasMtp(), "needs llama.cpp v0.9 or later");
        // The penalty prevents repetitions, from which prompt lookup would draft.
        sampling =
                Sampling.builder()
                        .temperature(temperature)
                        .seed(1)
                        .set(Parameter.PRESENCE_PENALTY, 2)
                        .build();
        Path model = writePredictableModel(architecture);
        load(model, false);
        RecordingSink plain = generate(1, new Drafter(PROMPT, new int[0], false));
        route.clear();
        engines.clear();
        network.clear();
        load(model, true);

        RecordingSink drafted = generate(2, new Drafter(PROMPT, new int[0], false));

        assertThat(drafted.tokens).hasSize(TOKENS).isEqualTo(plain.tokens);
        assertThat(Objects.requireNonNull(drafted.end).draftsAccepted())
                .isGreaterThan(Objects.requireNonNull(plain.end).draftsAccepted() + TOKENS / 6);
    }

    /**
     * Writes a model whose embeddings outweigh what its layers add, and whose MTP block passes a
     * token's embedding on. The block then often predicts what the model does.
     */
    private Path writePredictableModel(Architecture architecture) throws IOException {
        RandomModel shape =
                RandomModel.small(architecture, TensorType.F32, 1)
                        .withBlocks(architecture.id().equals("glm4moe") ? 4 : 8);
        Path random = folder.resolve("random.gguf");
        shape.write(random, ProgressListener.NONE);
        int width = shape.width();
        Random weights = new Random(1);
        byte[] embedding =
                floats(width * shape.vocabulary(), _ -> EMBEDDING_SCALE * weights.nextGaussian());
        byte[] projection =
                floats(
                        2 * width * width,
                        i -> i % (2 * width) == i / (2 * width) ? EMBEDDING_SCALE : 0);
        return new EditedModel(random)
                .put(
                        "token_embd.weight",
                        TensorType.F32,
                        List.of((long) width, (long) shape.vocabulary()),
                        embedding)
                .put(
                        "blk.%d.nextn.eh_proj.weight".formatted(shape.blocks()),
                        TensorType.F32,
                        List.of(2L * width, (long) width),
                        projection)
                .write(folder.resolve("model.gguf"));
    }

    private static byte[] floats(int count, IntToDoubleFunction value) {
        ByteBuffer bytes = ByteBuffer.allocate(count * Float.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        IntStream.range(0, count).forEach(i -> bytes.putFloat((float) value.applyAsDouble(i)));
        return bytes.array();
    }

    private void load(Path model, boolean mtp) throws Exception {
        try (GgufFile file = GgufFile.open(model)) {
            GgufManifest manifest = ManifestBuilder.build(file, "random", 1, ProgressListener.NONE);
            int cut = manifest.splitPoints().starts().get(1);
            for (Span span : List.of(new Span(0, cut), new Span(cut, manifest.blockCount()))) {
                Path path = folder.resolve(opened.size() + ".gguf");
                ShardAssembler.assemble(
                        ShardPlan.of(manifest, span, file.metadata(), mtp),
                        TensorSource.of(file),
                        path,
                        ProgressListener.NONE);
                LlamaModel shard =
                        LlamaModel.load(TestModels.preferred(), path, WeightPlacement.CPU, mtp);
                LlamaStage stage =
                        shard.openStage(
                                span, manifest.blockCount(), TestModels.options(512, 4, 64));
                opened.addAll(List.of(shard, stage));
                vocabularies.add(shard.vocabulary());
                route.add(new RouteStage("w" + route.size(), "", span));
                engines.put(
                        route.getLast(),
                        new SteppedEngine(
                                new LoadedStage(stage, shard.vocabulary()),
                                (to, message) ->
                                        network.add(
                                                new InFlight(nowNanos + DELAY_NANOS, to, message)),
                                EngineLimits.DEFAULT,
                                LogStorage.inMemory(LogStorage.MEMORY_BYTES),
                                BatchPolicy.DEFAULT,
                                RouteProvider.NONE,
                                () -> nowNanos));
            }
        }
    }

    private RecordingSink generate(int session, Drafter drafter) {
        Ticket ticket =
                new Ticket(
                        new SessionId(0, session),
                        1,
                        "random@0",
                        route.getLast().span().end(),
                        route,
                        "",
                        100,
                        Long.MAX_VALUE,
                        1);
        RecordingSink sink = new RecordingSink();
        engines.values()
                .iterator()
                .next()
                .start(
                        GenerationStartFixture.of(
                                new SealedTicket(ticket, new byte[0], new byte[0], ""),
                                sampling,
                                PROMPT,
                                new int[0],
                                0,
                                TOKENS,
                                new TextAssembler(vocabularies.getFirst(), List.of(), 0),
                                sink,
                                1,
                                0,
                                drafter));
        while (!sink.hasEnded()) {
            step();
        }
        assertThat(sink.problem).isNull();
        return sink;
    }

    private void step() {
        while (!network.isEmpty() && network.peek().dueNanos <= nowNanos) {
            InFlight next = network.remove();
            draftFrames += next.message instanceof StageMessage.DraftFrames ? 1 : 0;
            assertThat(Objects.requireNonNull(engines.get(next.to)).offer(next.message)).isTrue();
        }
        for (SteppedEngine engine : engines.values()) {
            if (engine.processMailbox()) {
                engine.schedule();
                engine.compute(BATCH_NANOS);
            }
        }
        nowNanos += BATCH_NANOS;
    }
}
