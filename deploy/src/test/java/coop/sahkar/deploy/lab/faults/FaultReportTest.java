package coop.sahkar.deploy.lab.faults;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.server.judge.Verdict;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class FaultReportTest {
    private static final Verdict SAME = new Verdict.Same();
    private static final Verdict DIVERGED = new Verdict.Diverged(57, 0.25);

    @Test
    void divergenceAtANearTieIsCountedAndPasses() {
        FaultReport report = report(trial(true, SAME), trial(true, DIVERGED));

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
    void aTokenThatTheModelWouldNotHaveChosenFails() {
        assertThat(report(trial(true, new Verdict.Wrong(3, 4))).passed()).isFalse();
    }

    @Test
    void anAbortedGenerationFails() {
        assertThat(report(trial(false, SAME)).passed()).isFalse();
    }

    @Test
    void recomputedRowsAreShownPerTarget() {
        FaultReport.Trial tail = new FaultReport.Trial(2, 5, true, true, SAME, 90, 5, 1, 2, 1, "");

        assertThat(report(trial(true, SAME), tail).table())
                .containsPattern("(?m)^ *head .* 305$")
                .containsPattern("(?m)^ *tail .* 3$")
                .containsPattern("(?m)^ *all .* 154$");
    }

    private static FaultReport report(FaultReport.Trial... trials) {
        List<String> targets = List.of("head", "middle", "tail");
        return new FaultReport("KILL", 300, 40, 0, targets, Stream.of(trials).toList());
    }

    private static FaultReport.Trial trial(boolean finished, Verdict verdict) {
        return new FaultReport.Trial(0, 5, finished, true, verdict, 900, 50, 1, 0, 305, "lost");
    }
}
