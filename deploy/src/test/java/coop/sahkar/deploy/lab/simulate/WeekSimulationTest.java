package coop.sahkar.deploy.lab.simulate;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Models share five donors who come and go. The campaign runs whole weeks. */
@StricterInCampaign
class WeekSimulationTest {
    @Test
    @SystemStage
    void requestsAreAnsweredWithoutThrashingOrStarving() {
        boolean campaign = Boolean.getBoolean("sahkar.campaign");
        for (long seed = 1; seed <= (campaign ? 3 : 1); seed++) {
            WeekReport week =
                    WeekSimulation.run(
                            WeekScenario.small(seed),
                            campaign ? PoolCapacity.WEEK_HOURS : 12,
                            _ -> {});
            assertThat(week.waitSeconds()).as(week.text()).hasSizeGreaterThan(200);
            assertThat(week.answeredShare()).as(week.text()).isGreaterThanOrEqualTo(0.999);
            assertThat(week.interrupted()).as(week.text()).isZero();
            assertThat(week.moved())
                    .as(week.text())
                    .isLessThanOrEqualTo(week.waitSeconds().size() / 1_000);
            assertThat(week.loads()).as(week.text()).isBetween(10, week.waitSeconds().size() / 2);
            assertThat(week.waitSeconds(1)).as(week.text()).isLessThan(20 * 60);
        }
    }

    /** Seed 2 has two models that do not fit at once. */
    @Test
    @SystemStage
    void largeModelsAreServedThroughRebootsWithFewDownloads() {
        boolean campaign = Boolean.getBoolean("sahkar.campaign");

        for (long seed = campaign ? 1 : 2; seed <= (campaign ? 8 : 2); seed++) {
            WeekReport week =
                    WeekSimulation.run(
                            WeekScenario.realSize(seed), PoolCapacity.WEEK_HOURS, _ -> {});
            assertThat(week.waitSeconds()).as(week.text()).hasSizeGreaterThan(1_000);
            assertThat(week.answeredShare()).as(week.text()).isGreaterThanOrEqualTo(0.999);
            assertThat(week.shrunkContexts()).as(week.text()).isZero();
            assertThat(week.dailyDownloadShare()).as(week.text()).isLessThan(0.05);
        }
    }

    @Test
    @SystemStage
    void aRealSizeWeekIsDeterminedByItsSeed() {
        List<String> trace = new ArrayList<>();
        WeekReport report = WeekSimulation.run(WeekScenario.realSize(1), 30, trace::add);
        assertThat(String.join("\n", trace)).contains("loses power", "shuts down", "pauses");
        assertThat(report.dailyBytes().getFirst()).isGreaterThanOrEqualTo(63_000_000_000L);
        assertThat(WeekSimulation.run(WeekScenario.realSize(1), 30, _ -> {})).isEqualTo(report);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @SystemStage
    void aPublicPoolAnswersThroughItsChurn(boolean singleModelDonors) {
        WeekScenario all = PublicWeek.of(1, 40);
        WeekReport report =
                WeekSimulation.run(
                        singleModelDonors ? all.withSingleModelDonors() : all, 2, _ -> {});
        assertThat(report.waitSeconds()).as(report.text()).hasSizeGreaterThan(50);
        assertThat(report.failed()).as(report.text()).isZero();
        assertThat(Objects.requireNonNull(report.churn()).meanConnections()).isGreaterThan(30);
    }

    @Test
    void theTargetsLeaveOutTheFirstDayAndRequestsThatLackedMemory() {
        assertThat(threeDays(1, List.of(5_000L, 90L, 9L)).missedTargets()).isEmpty();
        assertThat(threeDays(2, List.of(5_000L, 90L, 10L)).missedTargets()).hasSize(2);
    }

    /** Models of 1,000 bytes; 999 requests are answered, and 50 lack memory. */
    private static WeekReport threeDays(int failed, List<Long> dailyBytes) {
        return new WeekReport(
                1,
                72,
                1_000,
                2_000,
                failed,
                50,
                0,
                0,
                0,
                0,
                0,
                0,
                dailyBytes,
                Collections.nCopies(999, 0L),
                null);
    }
}
