package coop.sahkar.worker.llama;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.TextFormat;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.ManifestBuilder;
import coop.sahkar.model.shard.ShardAssembler;
import coop.sahkar.model.shard.ShardPlan;
import coop.sahkar.model.shard.TensorSource;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.SteppedEngine;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.head.GenerationStartFixture;
import coop.sahkar.worker.head.RerouteResult;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.ring.SamplingAdapter;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.LoadedStage;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * The tiny model in two stages, stepped by one thread. The spare tail runs llama.cpp b4916, so a
 * repair also changes the release.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class TailReplacementTest {
    private static final int BLOCKS = 6;
    private static final int POSITIONS = 128;
    private static final int TOKENS = 24;
    private static final int NEVER = Integer.MAX_VALUE;
    private static final int MAX_STEPS = 1_000;
    private static final long STEP_NANOS = 1_000_000;
    private static final String PROMPT = "Mina likes the turtle and Mina likes the turtle and";
    private static final RouteStage HEAD = new RouteStage("head", "head:1", new Span(0, 3));
    private static final RouteStage TAIL = new RouteStage("tail", "tail:1", new Span(3, BLOCKS));
    private static final RouteStage SPARE = new RouteStage("spare", "spare:1", TAIL.span());

    private final Map<RouteStage, LlamaModel> models = new LinkedHashMap<>();
    private long nowNanos;

    @BeforeAll
    void load(@TempDir Path folder) throws Exception {
        try (GgufFile file = GgufFile.open(TestModels.tiny())) {
            GgufManifest manifest = ManifestBuilder.build(file, "tiny", 1, ProgressListener.NONE);
            for (RouteStage routeStage : List.of(HEAD, TAIL, SPARE)) {
                Path shard = folder.resolve(routeStage.workerId() + ".gguf");
                ShardPlan plan = ShardPlan.of(manifest, routeStage.span(), file.metadata());
                ShardAssembler.assemble(plan, TensorSource.of(file), shard, ProgressListener.NONE);
                LlamaLibrary library =
                        routeStage.equals(SPARE) ? TestModels.legacy() : TestModels.preferred();
                models.put(routeStage, LlamaModel.load(library, shard, 0));
            }
        }
    }

    @AfterAll
    void close() {
        models.values().forEach(LlamaModel::close);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            textBlock =
                    """
                    temperature: 3            | top_n_sigma: 1
                    temperature: 3            | top_a: 0.2
                    temperature: 0            | dry_multiplier: 50 dry_base: 2 dry_allowed_length: 1 dry_sequence_breakers: '.'
                    temperature: 0            | xtc_probability: 0.5 xtc_threshold: 0.02
                    temperature: 4 top_k: 8   | dynatemp_range: 3 dynatemp_exponent: 2
                    temperature: 3 min_p: 0.3 | samplers: ['temperature', 'min_p']
                    """)
    void aSamplerChangesTheTextAndRepairResumeAndDraftsDoNot(String basic, String extended)
            throws Exception {
        String parameters = "%s extended { %s }".formatted(basic, extended);
        List<Integer> expected = generate(parameters, List.of(), noDrafts(), NEVER).tokens;
        assertThat(expected)
                .hasSize(TOKENS)
                .isNotEqualTo(generate(basic, List.of(), noDrafts(), NEVER).tokens);

        RecordingSink repaired = generate(parameters, List.of(), noDrafts(), 7);
        assertThat(repaired.routes).extracting(Ticket::tail).containsExactly(SPARE);
        assertThat(repaired.tokens).as("after a repair").isEqualTo(expected);

        assertThat(generate(parameters, expected.subList(0, 9), noDrafts(), NEVER).tokens)
                .as("resumed")
                .isEqualTo(expected.subList(9, TOKENS));

        int[] prediction = ints(expected);
        prediction[TOKENS / 2] = prediction[0]; // a rejected draft token must leave no trace
        Drafter drafter = new Drafter(prompt(), prediction, false);
        assertThat(generate(parameters, List.of(), drafter, NEVER).tokens)
                .as("with draft tokens")
                .isEqualTo(expected);
        assertThat(drafter.acceptedTotal()).isPositive();
    }

    /** The prompt ends inside a reasoning block, whose end the model never writes by itself. */
    @ParameterizedTest
    @ValueSource(strings = {"", "grammar: 'root ::= [^#]* \"#@#\" [0-9]*'"})
    void aReasoningBudgetHoldsThroughRepairResumeAndDrafts(String grammar) throws Exception {
        int budget = 6;
        List<Integer> endTag =
                IntStream.of(vocabulary().tokenize("#@#", false, false)).boxed().toList();
        String parameters =
                "%s reasoning_limit { tokens: %d start_tag: '<' end_tags: '#@#' forced: %s open_at: %d }"
                        .formatted(grammar, budget, endTag, prompt().length);
        List<Integer> unlimited = generate(grammar, List.of(), noDrafts(), NEVER).tokens;
        List<Integer> expected = generate(parameters, List.of(), noDrafts(), NEVER).tokens;
        int answerFrom = budget + endTag.size();
        assertThat(expected.subList(0, budget)).isEqualTo(unlimited.subList(0, budget));
        assertThat(expected.subList(budget, answerFrom)).isEqualTo(endTag);

        for (int count = budget - 1; count <= budget + 1; count++) {
            RecordingSink repaired = generate(parameters, List.of(), noDrafts(), count);
            assertThat(repaired.routes).extracting(Ticket::tail).containsExactly(SPARE);
            assertThat(repaired.tokens.subList(0, answerFrom))
                    .as("tail killed after %d tokens", count)
                    .isEqualTo(expected.subList(0, answerFrom));
            assertThat(generate(parameters, expected.subList(0, count), noDrafts(), NEVER).tokens)
                    .as("resumed after %d tokens", count)
                    .startsWith(expected.subList(count, answerFrom).toArray(Integer[]::new));
        }

        Drafter pastTheLimit = new Drafter(prompt(), ints(unlimited), false);
        assertThat(
                        generate(parameters, List.of(), pastTheLimit, NEVER)
                                .tokens
                                .subList(0, answerFrom))
                .isEqualTo(expected.subList(0, answerFrom));
        assertThat(pastTheLimit.acceptedTotal()).isPositive();
    }

    private RecordingSink generate(
            String parameters, List<Integer> committed, Drafter drafter, int loseTailAfter)
            throws Exception {
        SamplingMessage.Builder wire =
                SamplingMessage.newBuilder().setSeed(11).setMinTokens(TOKENS);
        TextFormat.merge(parameters, wire);
        IntStream.range(0, vocabulary().size())
                .filter(vocabulary()::isEndOfGeneration)
                .forEach(wire::addStopTokens);
        RecordingSink sink = new RecordingSink();
        Map<RouteStage, SteppedEngine> engines = new LinkedHashMap<>();
        List<LlamaStage> stages = new ArrayList<>();
        try {
            for (Map.Entry<RouteStage, LlamaModel> entry : models.entrySet()) {
                RouteStage routeStage = entry.getKey();
                stages.add(
                        entry.getValue()
                                .openStage(
                                        routeStage.span(),
                                        BLOCKS,
                                        TestModels.options(POSITIONS, 1, 32)));
                engines.put(
                        routeStage,
                        engine(
                                new LoadedStage(
                                        stages.getLast(),
                                        routeStage.equals(HEAD) ? vocabulary() : null),
                                engines));
            }
            SteppedEngine head = Objects.requireNonNull(engines.get(HEAD));
            assertThat(
                            head.start(
                                    GenerationStartFixture.of(
                                            ticket(1, TAIL),
                                            SamplingAdapter.fromWire(wire.build())
                                                    .startingAt(prompt().length),
                                            prompt(),
                                            ints(committed),
                                            committed.size(),
                                            TOKENS,
                                            new TextAssembler(vocabulary(), List.of(), 0),
                                            sink,
                                            1,
                                            0,
                                            drafter)))
                    .isTrue();
            for (int step = 0; step < MAX_STEPS && !sink.hasEnded(); step++) {
                if (sink.tokens.size() >= loseTailAfter && engines.remove(TAIL) != null) {
                    head.onPeerLost(TAIL.workerId(), "killed by the test");
                }
                nowNanos += STEP_NANOS;
                engines.values().forEach(TailReplacementTest::step);
            }
        } finally {
            stages.forEach(LlamaStage::close);
        }
        assertThat(sink.problem).isNull();
        return sink;
    }

    private static void step(SteppedEngine engine) {
        if (engine.processMailbox()) {
            engine.schedule();
            engine.compute(0);
        }
    }

    private SteppedEngine engine(LoadedStage stage, Map<RouteStage, SteppedEngine> peers) {
        return new SteppedEngine(
                stage,
                (to, message) -> {
                    SteppedEngine peer = peers.get(to);
                    assertThat(peer == null || peer.offer(message)).isTrue();
                },
                EngineLimits.DEFAULT,
                LogStorage.inMemory(LogStorage.MEMORY_BYTES),
                BatchPolicy.DEFAULT,
                (_, callback) -> callback.accept(new RerouteResult.Found(ticket(2, SPARE))),
                () -> nowNanos);
    }

    private static SealedTicket ticket(int epoch, RouteStage tail) {
        Ticket ticket =
                new Ticket(
                        new SessionId(0, 1),
                        epoch,
                        "tiny@0",
                        BLOCKS,
                        List.of(HEAD, tail),
                        "",
                        POSITIONS,
                        Long.MAX_VALUE,
                        1);
        return new SealedTicket(ticket, new byte[0], new byte[0], "key");
    }

    private LlamaVocabulary vocabulary() {
        return Objects.requireNonNull(models.get(HEAD)).vocabulary();
    }

    private int[] prompt() {
        return vocabulary().tokenize(PROMPT, true, false);
    }

    private Drafter noDrafts() {
        return new Drafter(prompt(), new int[0], true);
    }

    private static int[] ints(List<Integer> tokens) {
        return tokens.stream().mapToInt(Integer::intValue).toArray();
    }
}
