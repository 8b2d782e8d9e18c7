package coop.sahkar.worker.llama.sampling;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.withinPercentage;

import com.google.protobuf.TextFormat;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.worker.llama.TestModels;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.ring.SamplingAdapter;
import coop.sahkar.worker.stage.PositionRandom;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.TokenSampler;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.BitSet;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A repaired route may change tails, so a seed must select the same token as in released workers.
 * Those make every token a candidate and weigh the remaining ones with {@link Math#exp}.
 */
class SamplerEquivalenceTest {
    private static final int VOCABULARY = 3_000;
    private static final int POSITIONS = 100;
    private static final int LIKELY_TOKENS = 30;
    private static final int TOKEN_BYTES = 12;

    private final Arena arena = Arena.ofConfined();
    private final Random random = new Random(62);
    private final Candidates candidates = new Candidates(VOCABULARY, arena);

    @AfterEach
    void closeArena() {
        arena.close();
    }

    static Stream<Arguments> cases() {
        return TestModels.libraries()
                .flatMap(library -> parameters().map(text -> Arguments.of(library, text)));
    }

    private static Stream<String> parameters() {
        return Stream.of(
                "temperature: 0",
                "temperature: 0 frequency_penalty: 2 penalty_window: -1",
                "temperature: 1",
                "temperature: 3.3",
                "temperature: 3 presence_penalty: 2 penalty_window: 8",
                "temperature: 3 stop_tokens: 0 min_tokens: 1000 logit_bias { key: 9 value: 19 }",
                "temperature: 3 extended { samplers: 'top_k' }",
                "temperature: 9 top_k: 40 top_p: 0.95",
                "temperature: 9 top_k: 200",
                "temperature: 9 top_p: 0.99",
                "temperature: 9 min_p: 0.05",
                "temperature: 9 min_p: 0.9 extended { min_keep: 20 }",
                "temperature: 9 top_p: 0.1 extended { min_keep: 50 }",
                "temperature: 9 top_k: 5 repetition_penalty: 2 penalty_window: 16",
                "temperature: 9 top_p: 0.9 logit_bias { key: 2999 value: 19 }",
                "temperature: 9 top_k: 2 logit_bias { key: 0 value: -100 }",
                "temperature: 9 top_k: 2 stop_tokens: 0 min_tokens: 1000",
                "temperature: 9 top_p: 0.5 extended { samplers: ['temperature', 'top_p'] }");
    }

    @ParameterizedTest
    @MethodSource("cases")
    void selectsTheSameTokensAsWithAllCandidates(LlamaLibrary library, String parameters)
            throws Exception {
        Sampling sampling = parse(parameters);
        int[] history = new int[POSITIONS];
        try (TokenSampler sampler = sampler(library, sampling);
                SamplerChain chain =
                        new SamplerChain(
                                library.samplers(), candidates, _ -> new byte[0], sampling)) {
            for (int position = 0; position < POSITIONS; position++) {
                float[] logits = logits();
                history[position] = sampler.sample(segment(logits), position, history);

                sampling.logitBias().forEach((token, added) -> logits[token] += added);
                assertThat(candidates.fill(segment(logits), Prefilter.NONE, new BitSet())).isTrue();
                assertThat(candidates.size()).isEqualTo(VOCABULARY);
                candidates.ban(sampling.stop().tokens()::contains);
                chain.apply(position, history);
                double uniform = PositionRandom.uniform(sampling.seed(), position);
                assertThat(history[position])
                        .as("position %d", position)
                        .isEqualTo(chain.isGreedy() ? candidates.argmax() : sampleExactly(uniform));
            }
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "temperature: 0",
                "temperature: 1",
                "temperature: 0.7 presence_penalty: 1 penalty_window: 8"
            })
    void withoutFiltersAlmostNoTokenBecomesACandidate(String parameters) throws Exception {
        LlamaLibrary library = TestModels.libraries().findFirst().orElseThrow();
        try (TokenSampler sampler = sampler(library, parse(parameters))) {
            var _ = sampler.sample(segment(logits()), 0, new int[0]);
            assertThat(candidates.size()).isLessThan(LIKELY_TOKENS);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"top_k: 40", "top_p: 0.95", "min_p: 0.05"})
    void aFilterGetsFewCandidates(String filter) throws Exception {
        LlamaLibrary library = TestModels.libraries().findFirst().orElseThrow();
        Sampling sampling = parse("temperature: 1 " + filter);
        try (SamplerChain chain =
                new SamplerChain(library.samplers(), candidates, _ -> new byte[0], sampling)) {
            float[] logits = logits();
            logits[0] = 25;
            assertThat(candidates.fill(segment(logits), chain.prefilter(), new BitSet())).isTrue();
            assertThat(candidates.size()).isLessThan(VOCABULARY / 10);
        }
    }

    @Test
    void aTemperatureThatOverflowsTheLogitsSelectsTheLikeliestToken() throws Exception {
        LlamaLibrary library = TestModels.libraries().findFirst().orElseThrow();
        try (TokenSampler sampler = sampler(library, parse("temperature: 1e-38"))) {
            float[] logits = logits();
            logits[7] = 40;
            assertThat(sampler.sample(segment(logits), 0, new int[0])).isEqualTo(7);
        }
    }

    @Test
    void weightsHaveTheStatedPrecision() {
        for (double gap = 0; gap < 64; gap += 0.0131) {
            assertThat(Softmax.weight(gap)).isCloseTo(Math.exp(-gap), withinPercentage(3e-11));
        }
    }

    private static Sampling parse(String parameters) throws Exception {
        return SamplingAdapter.fromWire(
                TextFormat.parse(parameters + " seed: 7", SamplingMessage.class));
    }

    private TokenSampler sampler(LlamaLibrary library, Sampling sampling) {
        return new LlamaSampler(
                library.samplers(),
                candidates,
                new TokenTexts(candidates.vocabularySize(), _ -> new byte[0], _ -> false),
                sampling);
    }

    /** A few likely tokens, always the same ones, above a broad mass of unlikely ones. */
    private float[] logits() {
        float[] logits = new float[VOCABULARY];
        for (int id = 0; id < VOCABULARY; id++) {
            boolean likely = id % (VOCABULARY / LIKELY_TOKENS) == 0;
            logits[id] = (float) random.nextGaussian(likely ? 15 : 0, 3);
        }
        return logits;
    }

    private MemorySegment segment(float[] logits) {
        return arena.allocateFrom(JAVA_FLOAT, logits);
    }

    private int sampleExactly(double uniform) {
        long bytes = (long) candidates.size() * TOKEN_BYTES;
        MemorySegment data = candidates.array().get(ADDRESS, 0).reinterpret(bytes);
        double[] weights = new double[VOCABULARY];
        double sum = 0;
        for (long offset = 0; offset < bytes; offset += TOKEN_BYTES) {
            double weight = Math.exp(data.get(JAVA_FLOAT, offset + Integer.BYTES));
            weights[data.get(JAVA_INT, offset)] = weight;
            sum += weight;
        }
        int token = 0;
        for (double below = weights[0]; below <= uniform * sum; below += weights[token]) {
            token++;
        }
        return token;
    }
}
