package coop.sahkar.coordinator.gateway.page;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.page.ActivityHistory.Bucket;
import org.junit.jupiter.api.Test;

class ActivityHistoryTest {
    private static final Bucket NOTHING = new Bucket(0, 0, 0);

    @Test
    void countersAreBucketedByMinuteAndHour() {
        ActivityHistory activity = new ActivityHistory();
        activity.sample(1_000, 2, 20, 0);
        activity.sample(1_000, 3, 50, 4);
        activity.sample(1_000, 3, 50, 1);
        activity.sample(1_002, 10, 100, 0);
        assertThat(activity.lastHour())
                .hasSize(60)
                .endsWith(new Bucket(3, 50, 4), NOTHING, new Bucket(7, 50, 0));
        assertThat(activity.lastDay()).hasSize(24).endsWith(NOTHING, new Bucket(10, 100, 4));
        activity.sample(1_002 + 60, 10, 100, 0);
        assertThat(activity.lastHour()).containsOnly(NOTHING);
        assertThat(activity.lastDay()).endsWith(new Bucket(10, 100, 4), NOTHING);
        activity.sample(1_002 + 10 * ActivityHistory.MINUTES_PER_DAY, 11, 101, 0);
        assertThat(activity.lastDay())
                .endsWith(NOTHING, new Bucket(1, 1, 0))
                .containsOnlyOnce(new Bucket(1, 1, 0));
    }

    @Test
    void aClockThatGoesBackLosesNothing() {
        ActivityHistory activity = new ActivityHistory();
        activity.sample(1_000, 1, 1, 0);
        activity.sample(900, 2, 2, 0);
        assertThat(activity.lastHour()).endsWith(new Bucket(2, 2, 0));
    }
}
