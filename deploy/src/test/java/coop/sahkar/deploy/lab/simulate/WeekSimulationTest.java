package coop.sahkar.deploy.lab.simulate;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.testing.StricterInCampaign;
import org.junit.jupiter.api.Test;

/** Six models share five donors who come and go. The campaign runs whole weeks. */
@StricterInCampaign
class WeekSimulationTest {
    @Test
    void requestsAreAnsweredWithoutThrashingOrStarving() {
        boolean campaign = Boolean.getBoolean("sahkar.campaign");
        for (long seed = 1; seed <= (campaign ? 3 : 1); seed++) {
            WeekReport week = WeekSimulation.run(seed, campaign ? PoolCapacity.WEEK_HOURS : 12);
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
}
