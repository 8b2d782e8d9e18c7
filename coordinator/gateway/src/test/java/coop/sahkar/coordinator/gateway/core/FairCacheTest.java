package coop.sahkar.coordinator.gateway.core;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.testing.ManualTime;
import java.time.Duration;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

class FairCacheTest {
    private static final int MAX_WEIGHT = 10;
    private static final int TTL_MILLIS = 1000;

    @AutoClose private final ManualTime time = new ManualTime();
    private final FairCache<Integer, String> cache = new FairCache<>(MAX_WEIGHT, TTL_MILLIS, time);

    @Test
    void aFloodEvictsOnlyItsOwnOldestEntries() {
        cache.put("member", 0, "kept", 4);
        for (int key = 1; key <= 100; key++) {
            cache.put("guest", key, "flood", 2);
        }

        assertThat(cache.find(0)).isEqualTo("kept");
        assertThat(cache.find(97)).isNull();
        assertThat(cache.find(98)).isEqualTo("flood");
    }

    @Test
    void aNewcomerFindsRoomInAFullCache() {
        for (int key = 0; key <= MAX_WEIGHT; key++) {
            cache.put("account " + key, key, "value", 1);
        }

        assertThat(cache.find(0)).isNull();
        assertThat(cache.find(1)).isNotNull();
        assertThat(cache.find(MAX_WEIGHT)).isNotNull();
    }

    @Test
    void aReplacedEntryCountsOnceAndExpiresLater() {
        cache.put("member", 0, "old", 5);
        cache.put("member", 1, "other", 5);
        time.advance(Duration.ofMillis(TTL_MILLIS - 1));
        cache.put("member", 0, "new", 5);
        assertThat(cache.find(1)).isEqualTo("other");

        time.advance(Duration.ofMillis(1));
        assertThat(cache.find(1)).isNull();
        assertThat(cache.find(0)).isEqualTo("new");

        assertThat(cache.take(0)).isEqualTo("new");
        assertThat(cache.find(0)).isNull();
    }
}
