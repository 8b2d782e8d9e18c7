package coop.sahkar.deploy.lab.simulate;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.testing.SystemStage;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@SystemStage
class FaultyDonorSimulationTest {
    /** One seed for each kind of bad donor. */
    @ParameterizedTest
    @CsvSource({"1, 3", "2, 1", "3, 3", "4, 3", "5, 0"})
    void aTenthOfBadDonorsSpoilsFewAnswersAndNoHonestOneIsBlamed(long seed, int leastQuarantined) {
        FaultyDonorSimulation.Report report =
                FaultyDonorSimulation.run(seed, 30, 0, 3, true, _ -> {});
        assertThat(report.meetsTargets()).as(report.text()).isTrue();
        assertThat(report.answered()).as(report.text()).isGreaterThan(1_000);
        assertThat(report.faultyQuarantined())
                .as(report.text())
                .isGreaterThanOrEqualTo(leastQuarantined);
    }

    @Test
    void guestsWhoPassEveryProbeAreSuspendedWithinTheBudget() {
        FaultyDonorSimulation.Report report = FaultyDonorSimulation.run(6, 30, 0, 6, true, _ -> {});

        assertThat(report.honestSuspended()).as(report.text()).isZero();
        assertThat(report.faultySuspended()).as(report.text()).isPositive();
        assertThat(report.replayShare()).as(report.text()).isLessThan(0.03);
    }

    @Test
    void aHundredColludingAccountsHarmNoHonestDonorAndNoMembersRequest() {
        FaultyDonorSimulation.Report report =
                FaultyDonorSimulation.run(7, 30, 100, 1, true, _ -> {});

        assertThat(report.meetsTargets()).as(report.text()).isTrue();
        assertThat(report.faultyQuarantined()).as(report.text()).isPositive();
    }
}
