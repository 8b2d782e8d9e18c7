package coop.sahkar.worker.llama;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Margins;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.TokenMargin;
import coop.sahkar.worker.stage.TokenSampler;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

class TokenMarginTest {
    private static final int[] HISTORY = {300};

    @AutoClose
    private final LlamaModel model = LlamaModel.load(TestModels.preferred(), TestModels.tiny(), 0);

    TokenMarginTest() throws StageException {}

    private float margin(Sampling.Builder sampling, float[] logits, int token)
            throws StageException {
        try (LlamaStage stage = model.openUnsplit(TestModels.options(8, 1, 1));
                TokenSampler sampler = stage.newSampler(sampling.build())) {
            return TokenMargin.of(sampler, MemorySegment.ofArray(logits), 1, HISTORY, token);
        }
    }

    @Test
    void aGreedyMarginIsTheDistanceFromTheBestLogitRoundedUp() throws StageException {
        float[] logits = new float[model.vocabulary().size()];
        Arrays.fill(logits, -20);
        logits[400] = 1;
        logits[401] = 0.1f;

        assertThat(margin(Sampling.builder(), logits, 400)).isZero();
        assertThat(margin(Sampling.builder(), logits, 401)).isBetween(0.9f, 1.01f);
        assertThat(margin(Sampling.builder(), logits, 402)).isEqualTo(Margins.MAX);
        assertThat(margin(Sampling.builder().grammar("root ::= \"\\x01\""), logits, 400))
                .isEqualTo(Margins.MAX);
    }

    /** Noise moves tokens across the edge of the filter, where their final scores jump. */
    @Test
    void smallNoiseCausesOnlySmallMargins() throws StageException {
        Random random = new Random(1);
        Sampling sampling =
                Sampling.builder().temperature(5).set(Parameter.TOP_K, 3).gumbel(true).build();
        int flipped = 0;
        try (LlamaStage stage = model.openUnsplit(TestModels.options(8, 1, 1));
                TokenSampler sampler = stage.newSampler(sampling)) {
            for (int i = 0; i < 500; i++) {
                float[] own = new float[model.vocabulary().size()];
                float[] other = own.clone();
                for (int token = 0; token < own.length; token++) {
                    own[token] = (float) random.nextGaussian();
                    other[token] = own[token] + random.nextFloat(-0.1f, 0.1f);
                }
                int token = sampler.sample(MemorySegment.ofArray(other), 1, HISTORY);
                float margin =
                        TokenMargin.of(sampler, MemorySegment.ofArray(own), 1, HISTORY, token);
                assertThat(margin).isLessThan(0.51f); // twice the noise between two logits
                flipped += margin > 0 ? 1 : 0;
            }
        }
        assertThat(flipped).isGreaterThan(10);
    }
}
