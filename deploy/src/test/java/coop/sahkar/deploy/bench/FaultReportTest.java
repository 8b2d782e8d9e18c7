package coop.sahkar.deploy.bench;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.judge.Verdict;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class FaultReportTest {
    private static final Verdict SAME = new Verdict.Same();
    private static final Verdict OTHER_WORDS = new Verdict.Diverged(57, 0.25);

    @Test
    void otherWordsAreCountedAndRight() {
        FaultReport report = report(strike(true, SAME), strike(true, OTHER_WORDS));

        assertThat(report.passed()).isTrue();
        assertThat(report.table())
                .contains("diverged at a near tie: 1")
                .contains("logit gap 0.25 at the median and 0.25 at most");
        assertThat(report.values())
                .containsEntry("equal", 1L)
                .containsEntry("in_other_words", 1)
                .containsEntry("wrong", 0L);
    }

    @Test
    void aTokenThatTheModelWouldNotHaveChosenIsNot() {
        assertThat(report(strike(true, new Verdict.Wrong(3, 4))).passed()).isFalse();
    }

    @Test
    void anAnswerThatBrokeOffIsNot() {
        assertThat(report(strike(false, SAME)).passed()).isFalse();
    }

    private static FaultReport report(FaultReport.Trial... strikes) {
        List<String> targets = List.of("head", "middle", "tail");
        return new FaultReport("KILL", 300, 40, 0, targets, Stream.of(strikes).toList());
    }

    private static FaultReport.Trial strike(boolean finished, Verdict verdict) {
        return new FaultReport.Trial(0, 5, finished, true, verdict, 900, 50, 1, 0, 305, "lost");
    }
}
