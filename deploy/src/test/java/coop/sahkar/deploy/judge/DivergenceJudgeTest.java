package coop.sahkar.deploy.judge;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import org.junit.jupiter.api.Test;

class DivergenceJudgeTest {
    private static final double SURE = 4;

    @Test
    void theSameTextNeedsNoTokens() {
        assertThat(DivergenceJudge.judge("a b", "a b", List.of())).isEqualTo(new Verdict.Same());
    }

    @Test
    void anAnswerMayPartWhereTwoTokensWereNearlyEven() {
        List<TokenMargin> choices =
                List.of(
                        new TokenMargin(1, SURE),
                        new TokenMargin(2, -0.01),
                        new TokenMargin(2, SURE));

        assertThat(DivergenceJudge.judge("a b c", "a x y", choices))
                .isEqualTo(new Verdict.Diverged(2, 0.01));
    }

    @Test
    void theKnownAnswerMayHaveTakenTheSecondBest() {
        List<TokenMargin> choices = List.of(new TokenMargin(1, SURE), new TokenMargin(2, 0.02));

        assertThat(DivergenceJudge.judge("a b", "a x", choices))
                .isEqualTo(new Verdict.Diverged(2, 0.02));
    }

    @Test
    void theKnownAnswersTokenMayBeginWithTheOther() {
        List<TokenMargin> choices =
                List.of(
                        new TokenMargin(1, SURE),
                        new TokenMargin(4, -0.03),
                        new TokenMargin(4, SURE));

        assertThat(DivergenceJudge.judge("a they", "a the cat", choices))
                .isEqualTo(new Verdict.Diverged(2, 0.03));
    }

    @Test
    void aTokenThatWasFarFromBeingChosenIsWrongAlsoLongAfterTheParting() {
        List<TokenMargin> choices =
                List.of(
                        new TokenMargin(1, -0.01),
                        new TokenMargin(2, SURE),
                        new TokenMargin(2, -1.5));

        assertThat(DivergenceJudge.judge("a b c", "x y z", choices))
                .isEqualTo(new Verdict.Wrong(3, 1.5));
    }

    @Test
    void anAnswerThatEndsTooSoonIsWrong() {
        List<TokenMargin> choices = List.of(new TokenMargin(1, SURE), new TokenMargin(0, -6));

        assertThat(DivergenceJudge.judge("a b", "a", choices)).isEqualTo(new Verdict.Wrong(2, 6));
    }

    @Test
    void whatIsNoNumberIsWrong() {
        assertThat(
                        DivergenceJudge.judge("a", "b", List.of(new TokenMargin(1, Double.NaN)))
                                .isPlausible())
                .isFalse();
    }

    @Test
    void bytesThatAreNoTextAreNotJudged() {
        List<TokenMargin> choices = List.of(new TokenMargin(1, -0.1));

        assertThat(DivergenceJudge.judge("a", "b\uFFFD", choices))
                .isEqualTo(new Verdict.Diverged(1, 0.1));
    }

    @Test
    void tokensMustMakeUpTheAnswer() {
        assertThatThrownBy(() ->
                        DivergenceJudge.judge("a b", "a x", List.of(new TokenMargin(1, SURE))))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessage("tokens cover 1 bytes, but the completion has 3");
    }

    @Test
    void theVerdictIsAClause() {
        assertThat(new Verdict.Diverged(57, 0.011).describe())
                .isEqualTo("diverged at token 57, a near tie with a logit gap of 0.01");
    }
}
