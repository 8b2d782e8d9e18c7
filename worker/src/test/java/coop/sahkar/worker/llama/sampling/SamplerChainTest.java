package coop.sahkar.worker.llama.sampling;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import com.google.protobuf.TextFormat;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.worker.llama.TestModels;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.ring.SamplingAdapter;
import coop.sahkar.worker.stage.TokenSampler;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.MethodSource;

/** Each sampler against its definition, on a known distribution, with every llama.cpp release. */
@ParameterizedClass
@MethodSource("libraries")
class SamplerChainTest {
    private static final int SAMPLES = 4_000;
    private static final double[] PROBABILITIES = {0.4, 0.25, 0.15, 0.1, 0.06, 0.04};
    private static final double[] LOGITS = Arrays.stream(PROBABILITIES).map(Math::log).toArray();

    private final LlamaLibrary library;

    SamplerChainTest(LlamaLibrary library) {
        this.library = library;
    }

    static Stream<LlamaLibrary> libraries() {
        return TestModels.libraries();
    }

    /** The tokens sampled at consecutive positions, after a history of nothing but token 0. */
    private int[] sample(String parameters, double[] values) throws Exception {
        SamplingMessage wire = TextFormat.parse(parameters + " seed: 7", SamplingMessage.class);
        try (Arena arena = Arena.ofConfined();
                TokenSampler sampler =
                        new LlamaSampler(
                                library.samplers(),
                                new Candidates(values.length, arena),
                                new TokenTexts(values.length, _ -> new byte[0], _ -> false),
                                SamplingAdapter.fromWire(wire))) {
            MemorySegment logits = arena.allocate(ValueLayout.JAVA_FLOAT, values.length);
            for (int id = 0; id < values.length; id++) {
                logits.setAtIndex(ValueLayout.JAVA_FLOAT, id, (float) values[id]);
            }
            int start = 10;
            int[] history = new int[start + SAMPLES];
            return IntStream.range(start, start + SAMPLES)
                    .map(position -> sampler.sample(logits, position, history))
                    .toArray();
        }
    }

    private List<Integer> reachable(String parameters) throws Exception {
        return reachable(parameters, LOGITS);
    }

    private List<Integer> reachable(String parameters, double[] logits) throws Exception {
        return IntStream.of(sample(parameters, logits)).distinct().sorted().boxed().toList();
    }

    private double share(String parameters, int token) throws Exception {
        return IntStream.of(sample(parameters, LOGITS)).filter(t -> t == token).count()
                / (double) SAMPLES;
    }

    /** The logits lie 0, 0.59, 1.24, 1.75, 2.39 and 2.90 standard deviations below the highest. */
    @Test
    void topNSigmaKeepsTokensNearTheHighestLogit() throws Exception {
        assertThat(reachable("temperature: 1 extended { top_n_sigma: 1 }")).containsExactly(0, 1);
        assertThat(reachable("temperature: 5 extended { top_n_sigma: 2 }"))
                .containsExactly(0, 1, 2, 3);
    }

    @Test
    void bannedTokensDoNotWidenTheStandardDeviation() throws Exception {
        String sigma = "temperature: 1 extended { top_n_sigma: 1 } ";
        assertThat(reachable(sigma + "logit_bias { key: 5 value: -100 }")).containsExactly(0, 1);
        assertThat(reachable(sigma + "stop_tokens: 5 min_tokens: 100000")).containsExactly(0, 1);
        double[] masked = Arrays.copyOf(LOGITS, LOGITS.length + 1);
        masked[LOGITS.length] = Double.NEGATIVE_INFINITY;
        assertThat(reachable(sigma, masked)).containsExactly(0, 1);
    }

    @Test
    void aBanHoldsAgainstAnyLogitUnlessNothingElseIsLeft() throws Exception {
        String ban = "temperature: 1 logit_bias { key: 0 value: -100 } ";
        assertThat(reachable(ban, new double[] {200, 0})).containsExactly(1);
        assertThat(reachable(ban + "logit_bias { key: 1 value: -100 }", new double[] {0, 50}))
                .containsExactly(1);
    }

    /** The thresholds are 0.16 a: 0.08 and 0.16. */
    @Test
    void topAScalesWithTheSquareOfTheHighestProbability() throws Exception {
        assertThat(reachable("temperature: 1 extended { top_a: 0.5 }")).containsExactly(0, 1, 2, 3);
        assertThat(reachable("temperature: 1 extended { top_a: 1 }")).containsExactly(0, 1);
    }

    @Test
    void xtcKeepsOnlyTheLeastLikelyOfTheTokensAboveItsThreshold() throws Exception {
        String xtc = " extended { xtc_probability: 1 xtc_threshold: %s }";
        assertThat(reachable("temperature: 1" + xtc.formatted("0.12"))).containsExactly(2, 3, 4, 5);
        assertThat(reachable("temperature: 0" + xtc.formatted("0.12"))).containsExactly(2);
        assertThat(reachable("temperature: 1" + xtc.formatted("0.3"))).hasSize(LOGITS.length);
    }

    /** A coin that shared the token's random number would remove token 0 far more often. */
    @Test
    void xtcAppliesWithItsProbabilityIndependentlyOfTheDraw() throws Exception {
        String xtc = " extended { xtc_probability: 0.3 xtc_threshold: 0.12 }";
        assertThat(share("temperature: 0" + xtc, 2)).isCloseTo(0.3, within(0.02));
        assertThat(share("temperature: 1" + xtc, 0)).isCloseTo(0.7 * 0.4, within(0.02));
    }

    @Test
    void dynamicTemperatureFollowsTheEntropy() throws Exception {
        double entropy = -Arrays.stream(PROBABILITIES).map(p -> p * Math.log(p)).sum();
        double expected = 0.5 + 2 * Math.pow(entropy / Math.log(PROBABILITIES.length), 2);
        assertThat(
                        sample(
                                "temperature: 1.5 extended { dynatemp_range: 1 dynatemp_exponent: 2 }",
                                LOGITS))
                .isEqualTo(sample("temperature: " + expected, LOGITS))
                .isNotEqualTo(sample("temperature: 1.5", LOGITS));
    }

    @Test
    void aDynamicTemperatureNearZeroSelectsTheLikeliestToken() throws Exception {
        String dynamic = "temperature: 1 extended { dynatemp_range: 1 dynatemp_exponent: 2 }";
        assertThat(reachable(dynamic, new double[] {10, 12, 60})).containsExactly(2);
    }

    @Test
    void dryStopsALoopAtTemperatureZero() throws Exception {
        assertThat(reachable("temperature: 0")).containsExactly(0);
        assertThat(reachable("extended { dry_multiplier: 1 dry_base: 2 dry_allowed_length: 2 }"))
                .containsExactly(1);
    }

    @Test
    void typicalSamplingSurvivesATokenOfProbabilityZero() throws Exception {
        double[] withOutlier = Arrays.copyOf(LOGITS, LOGITS.length + 1);
        withOutlier[LOGITS.length] = -500;
        assertThat(reachable("temperature: 1 typical_p: 0.3", withOutlier)).containsExactly(1, 2);
    }

    @Test
    void penaltiesFindTheirTokensAmongSortedCandidates() throws Exception {
        String order = "extended { samplers: ['top_k', 'penalties', 'temperature'] }";
        assertThat(reachable("top_k: 2 presence_penalty: -2 " + order, new double[] {1, 2, 0}))
                .containsExactly(0);
    }

    @Test
    void minKeepLimitsTruncation() throws Exception {
        assertThat(reachable("temperature: 1 min_p: 0.9")).containsExactly(0);
        assertThat(reachable("temperature: 1 min_p: 0.9 extended { min_keep: 3 }"))
                .containsExactly(0, 1, 2);
    }

    @Test
    void samplersRunInTheRequestedOrder() throws Exception {
        String hot = "temperature: 2 min_p: 0.45 ";
        assertThat(reachable(hot)).containsExactly(0, 1);
        assertThat(reachable(hot + "extended { samplers: ['temperature', 'min_p'] }"))
                .containsExactly(0, 1, 2, 3);
        String penalized = "temperature: 0 top_k: 1 presence_penalty: 2 penalty_window: 4 ";
        assertThat(reachable(penalized)).containsExactly(1);
        assertThat(
                        reachable(
                                penalized
                                        + "extended { samplers: ['top_k', 'penalties', 'temperature'] }"))
                .containsExactly(0);
    }
}
