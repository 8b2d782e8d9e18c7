package coop.sahkar.coordinator.page;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.page.ActivityHistory.Bucket;
import org.junit.jupiter.api.Test;

class ActivityHistoryTest {
    private static final Bucket NOTHING = new Bucket(0, 0, 0);

    @Test
    void countsGrowIntoMinutesAndHours() {
        ActivityHistory activity = new ActivityHistory();
        activity.look(1_000, 2, 20, 0);
        activity.look(1_000, 3, 50, 4);
        activity.look(1_000, 3, 50, 1);
        activity.look(1_002, 10, 100, 0);
        assertThat(activity.hour())
                .hasSize(60)
                .endsWith(new Bucket(3, 50, 4), NOTHING, new Bucket(7, 50, 0));
        assertThat(activity.day()).hasSize(24).endsWith(NOTHING, new Bucket(10, 100, 4));
        activity.look(1_002 + 60, 10, 100, 0);
        assertThat(activity.hour()).containsOnly(NOTHING);
        assertThat(activity.day()).endsWith(new Bucket(10, 100, 4), NOTHING);
        activity.look(1_002 + 10 * ActivityHistory.DAY, 11, 101, 0);
        assertThat(activity.day())
                .endsWith(NOTHING, new Bucket(1, 1, 0))
                .containsOnlyOnce(new Bucket(1, 1, 0));
    }

    @Test
    void aClockThatGoesBackLosesNothing() {
        ActivityHistory activity = new ActivityHistory();
        activity.look(1_000, 1, 1, 0);
        activity.look(900, 2, 2, 0);
        assertThat(activity.hour()).endsWith(new Bucket(2, 2, 0));
    }
}
