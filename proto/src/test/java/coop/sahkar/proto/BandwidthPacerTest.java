package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class BandwidthPacerTest {
    private static final long SECOND = 1_000_000_000;

    @Test
    void aStreamIsLimitedToItsRate() {
        BandwidthPacer pacer = new BandwidthPacer(SECOND / 4);
        long now = -5 * SECOND;
        long passed = 0;
        for (long start = now; now - start < 10 * SECOND; passed += 1000) {
            now += Math.max(1, pacer.consume(1000, 100_000, now));
        }

        assertThat(passed).isBetween(1_000_000L, 1_030_000L);
    }

    @Test
    void afterAPauseAtMostTheBurstPassesImmediately() {
        BandwidthPacer pacer = new BandwidthPacer(SECOND / 4);
        pacer.consume(1_000_000, 100_000, 0);

        long later = 3600 * SECOND;
        assertThat(pacer.consume(25_000, 100_000, later)).isZero();
        assertThat(pacer.consume(1_000, 100_000, later)).isEqualTo(SECOND / 100);
    }

    @Test
    void aNewRateAppliesFromTheNextChunk() {
        BandwidthPacer pacer = new BandwidthPacer(0);

        assertThat(pacer.consume(1_000, 1_000, 0)).isEqualTo(SECOND);
        assertThat(pacer.consume(1_000, 10_000, SECOND)).isEqualTo(SECOND / 10);
    }
}
