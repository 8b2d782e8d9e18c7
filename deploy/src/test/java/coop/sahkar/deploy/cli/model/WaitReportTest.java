package coop.sahkar.deploy.cli.model;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class WaitReportTest {
    private final WaitReport report = new WaitReport();

    @Test
    void printsAReasonWhenItChangesAndRepeatsIt() {
        assertThat(report.line("No memory.", 1_999)).isEmpty();
        assertThat(report.line("No memory.", 2_000)).contains("Waiting (2 s): No memory.");
        assertThat(report.line("No memory.", 31_999)).isEmpty();
        assertThat(report.line("No memory.", 32_000)).contains("Waiting (32 s): No memory.");
        assertThat(report.line("No coordinator.", 32_250))
                .contains("Waiting (32 s): No coordinator.");
    }

    @Test
    void progressIsPrintedOnlyWithTheRepeats() {
        assertThat(report.line("Fetching (1 %).", 5_000))
                .contains("Waiting (5 s): Fetching (1 %).");
        assertThat(report.line("Fetching (2 %).", 6_000)).isEmpty();
        assertThat(report.line("Fetching (9 %).", 35_000))
                .contains("Waiting (35 s): Fetching (9 %).");
    }
}
