package coop.sahkar.worker.draft;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.worker.stage.GumbelNoise;
import coop.sahkar.worker.stage.PositionRandom;
import coop.sahkar.worker.stage.Sampling;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import org.junit.jupiter.api.Test;

class CandidateTest {
    private static final MemorySegment LOGITS =
            MemorySegment.ofArray(new float[] {1, 0.5f, -40, 1.2f});

    private static List<Candidate> candidates(
            MemorySegment logits, int size, Sampling sampling, int position) {
        return Candidate.rank(Candidate.distribution(logits, size), sampling, position);
    }

    @Test
    void theFavouriteIsWhatATailWithTheSameLogitsSelects() {
        Sampling sampling = Sampling.builder().temperature(0.8f).seed(5).gumbel(true).build();
        for (int position = 0; position < 200; position++) {
            GumbelNoise noise = new GumbelNoise(5, position);
            int selected =
                    Collections.max(
                            List.of(0, 1, 2, 3),
                            Comparator.comparingDouble(token ->
                                    LOGITS.getAtIndex(ValueLayout.JAVA_FLOAT, token) / 0.8f
                                            + noise.of(token)));
            assertThat(candidates(LOGITS, 4, sampling, position).getFirst().token())
                    .isEqualTo(selected);
        }
    }

    @Test
    void aGreedyRequestRanksByLogitAndOmitsNegligibleTokens() {
        assertThat(candidates(LOGITS, 4, Sampling.builder().build(), 0))
                .extracting(Candidate::token)
                .containsExactly(3, 0, 1);
        assertThat(candidates(LOGITS, 2, Sampling.builder().build(), 0))
                .as("a smaller vocabulary")
                .extracting(Candidate::token)
                .containsExactly(0, 1);
    }

    @Test
    void theFavouriteFollowsTheRandomNumberOfTheTail() {
        Sampling sampling = Sampling.builder().temperature(1).seed(5).build();
        for (int position = 0; position < 200; position++) {
            double uniform = PositionRandom.uniform(5, position);
            int favourite = candidates(LOGITS, 4, sampling, position).getFirst().token();
            if (uniform < 0.3 || uniform > 0.65) {
                assertThat(favourite).isEqualTo(uniform < 0.3 ? 0 : 3);
            }
        }
    }

    @Test
    void filtersRemoveCandidates() {
        Sampling sampling = Sampling.builder().temperature(1).set(Parameter.TOP_K, 2).build();
        assertThat(candidates(LOGITS, 4, sampling, 0))
                .extracting(Candidate::token)
                .containsExactlyInAnyOrder(0, 3);
    }

    @Test
    void brokenLogitsGiveNoCandidates() {
        assertThat(
                        candidates(
                                MemorySegment.ofArray(new float[] {Float.NaN, Float.NaN}),
                                2,
                                Sampling.builder().temperature(1).set(Parameter.TOP_K, 2).build(),
                                0))
                .isEmpty();
    }
}
