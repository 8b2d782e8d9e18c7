package coop.sahkar.governance.ledger;

import static coop.sahkar.governance.ledger.ActivityHistory.MAX_MINUTES;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.governance.ledger.ActivityHistory.Bucket;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class ActivityHistoryTest {
    private static final Bucket ONE = new Bucket(1, 1, 0);

    private ActivityHistory history = ActivityHistory.EMPTY;

    @Test
    void activityIsBucketedByMinuteAndHourInAnyOrder() {
        add(1_000, new Bucket(2, 20, 1));
        add(1_002, new Bucket(7, 50, 0));
        add(1_000, new Bucket(1, 30, 4));
        assertThat(history.lastHour(1_002))
                .hasSize(60)
                .endsWith(new Bucket(3, 50, 4), Bucket.NONE, new Bucket(7, 50, 0));
        assertThat(history.lastDay(1_002))
                .hasSize(24)
                .endsWith(Bucket.NONE, new Bucket(10, 100, 4));
        assertThat(history.lastHour(1_062)).containsOnly(Bucket.NONE);
        assertThat(history.lastDay(1_062)).endsWith(new Bucket(10, 100, 4), Bucket.NONE);
        assertThat(history.lastDay(1_001 + MAX_MINUTES)).startsWith(new Bucket(7, 50, 0));
        assertThat(history.lastDay(1_002 + MAX_MINUTES)).containsOnly(Bucket.NONE);
    }

    @Test
    void aClockThatGoesBackLosesNothing() {
        add(1_000, ONE);
        add(900, ONE);
        assertThat(history.lastHour(900)).endsWith(new Bucket(2, 2, 0));
    }

    @Test
    void theSizeIsBoundedAndAWrongClockDoesNotEraseTheDay() {
        for (long minute = 0; minute < 2_000; minute++) {
            add(minute, ONE);
        }
        add(1_000_000, ONE);
        add(2_000, ONE);
        assertThat(history.minutes()).hasSize(MAX_MINUTES);
        assertThat(history.lastDay(2_000)).containsOnly(new Bucket(60, 60, 0));
    }

    private void add(long minute, Bucket bucket) {
        history = history.plus(new ActivityHistory(new TreeMap<>(Map.of(minute, bucket))));
    }
}
