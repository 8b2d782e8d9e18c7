package coop.sahkar.coordinator.limits;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.governance.Tier;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A first turn on CPUs can outlast its reservation. */
class SlowGenerationTest {
    @ParameterizedTest
    @ValueSource(longs = {800, 41_000})
    void itsUsageStillReplacesItsEstimate(long usedTokens) {
        ClockReading start = new ClockReading(0, 0);
        long millis = 4 * AccountWindow.RESERVATION_TTL_MILLIS;
        ClockReading end = new ClockReading(millis, millis);
        AccountWindow window = new AccountWindow(start);
        window.acquire(
                new QuotaRequest("r", "asha", 1, 40_000, Workload.BATCH),
                Tier.unlimited("member"),
                start);

        window.settle(new Settlement("r", "asha", true, usedTokens), end);

        assertThat(window.tokensToday(end)).isEqualTo(usedTokens);
        assertThat(window.requestsThisMinute(end)).isZero();
    }
}
