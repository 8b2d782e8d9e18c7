package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LinkEstimateTest {
    private final LinkEstimate estimate = new LinkEstimate();

    /** Sends a ping, and then frames faster than the link can carry them. */
    private void measure(long roundTripMillis, double nanosPerByte) {
        long roundTrip = TimeUnit.MILLISECONDS.toNanos(roundTripMillis);
        estimate.onSend(10, true, 0);
        estimate.onAck(roundTrip);
        for (int i = 0; i < 40; i++) {
            assertThat(estimate.onSend(50_000, false, roundTrip)).isTrue();
        }
        assertThat(estimate.onSend(10, true, roundTrip))
                .as("a ping would measure the queue")
                .isFalse();
        for (int i = 1; i <= 40; i++) {
            estimate.onAck(2 * roundTrip + (long) (i * 50_000 * nanosPerByte));
        }
    }

    @Test
    void aBusyPeerNearbyIsNotDistant() {
        for (long millis : new long[] {80, 1, 40, 60, 30}) {
            estimate.onSend(10, true, 0);
            estimate.onAck(TimeUnit.MILLISECONDS.toNanos(millis));
        }

        assertThat(estimate.isDistant()).isFalse();
        assertThat(estimate.isSlow()).isFalse();
    }

    @ParameterizedTest
    @CsvSource({
        "120, 1600, true",
        "120, 320, true",
        "120, 16, false",
        "1, 320, false",
        "1, 1600, true"
    })
    void measuresTheRateAndChoosesTheCodec(
            long roundTripMillis, double nanosPerByte, boolean slow) {
        measure(roundTripMillis, nanosPerByte);

        assertThat(estimate.roundTripNanos())
                .isEqualTo(TimeUnit.MILLISECONDS.toNanos(roundTripMillis));
        assertThat(estimate.nanosPerByte()).isCloseTo(nanosPerByte, within(40 + nanosPerByte / 8));
        assertThat(estimate.isSlow()).isEqualTo(slow);
    }
}
