package coop.sahkar.deploy.server.judge;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import org.junit.jupiter.api.Test;

class DivergenceJudgeTest {
    private static final double LARGE_MARGIN = 4;

    @Test
    void theSameTextNeedsNoTokens() {
        assertThat(DivergenceJudge.judge("a b", "a b", List.of())).isEqualTo(new Verdict.Same());
    }

    @Test
    void aCompletionMayDivergeAtANearTie() {
        List<TokenMargin> margins =
                List.of(
                        new TokenMargin(1, LARGE_MARGIN),
                        new TokenMargin(2, -0.01),
                        new TokenMargin(2, LARGE_MARGIN));

        assertThat(DivergenceJudge.judge("a b c", "a x y", margins))
                .isEqualTo(new Verdict.Diverged(2, 0.01));
    }

    @Test
    void theBaselineMayHaveTakenTheSecondBestToken() {
        List<TokenMargin> margins =
                List.of(new TokenMargin(1, LARGE_MARGIN), new TokenMargin(2, 0.02));

        assertThat(DivergenceJudge.judge("a b", "a x", margins))
                .isEqualTo(new Verdict.Diverged(2, 0.02));
    }

    @Test
    void theDivergentTokenMayBeAPrefixOfTheBaselineToken() {
        List<TokenMargin> margins =
                List.of(
                        new TokenMargin(1, LARGE_MARGIN),
                        new TokenMargin(4, -0.03),
                        new TokenMargin(4, LARGE_MARGIN));

        assertThat(DivergenceJudge.judge("a they", "a the cat", margins))
                .isEqualTo(new Verdict.Diverged(2, 0.03));
    }

    @Test
    void anUnlikelyTokenIsWrongEvenAfterTheDivergence() {
        List<TokenMargin> margins =
                List.of(
                        new TokenMargin(1, -0.01),
                        new TokenMargin(2, LARGE_MARGIN),
                        new TokenMargin(2, -1.5));

        assertThat(DivergenceJudge.judge("a b c", "x y z", margins))
                .isEqualTo(new Verdict.Wrong(3, 1.5));
    }

    @Test
    void aCompletionThatEndsTooSoonIsWrong() {
        List<TokenMargin> margins =
                List.of(new TokenMargin(1, LARGE_MARGIN), new TokenMargin(0, -6));

        assertThat(DivergenceJudge.judge("a b", "a", margins)).isEqualTo(new Verdict.Wrong(2, 6));
    }

    @Test
    void aNanMarginIsWrong() {
        assertThat(
                        DivergenceJudge.judge("a", "b", List.of(new TokenMargin(1, Double.NaN)))
                                .isPlausible())
                .isFalse();
    }

    @Test
    void invalidUtf8IsNotJudged() {
        List<TokenMargin> margins = List.of(new TokenMargin(1, -0.1));

        assertThat(DivergenceJudge.judge("a", "b\uFFFD", margins))
                .isEqualTo(new Verdict.Diverged(1, 0.1));
    }

    @Test
    void tokensMustCoverTheCompletion() {
        assertThatThrownBy(() ->
                        DivergenceJudge.judge(
                                "a b", "a x", List.of(new TokenMargin(1, LARGE_MARGIN))))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessage("tokens cover 1 bytes, but the completion has 3");
    }

    @Test
    void theVerdictDescribesTheDivergence() {
        assertThat(new Verdict.Diverged(57, 0.011).describe())
                .isEqualTo("diverged at token 57, a near tie with a logit gap of 0.01");
    }
}
