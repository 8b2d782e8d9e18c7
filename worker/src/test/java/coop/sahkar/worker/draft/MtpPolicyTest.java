package coop.sahkar.worker.draft;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.stage.MtpDrafts;
import java.util.Collections;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class MtpPolicyTest {
    private static final long DRAFT_NANOS = 5_000_000;

    /** Every prediction is right for this many drafts. */
    @ParameterizedTest
    @CsvSource({"150, 8, 8, 8", "150, 1, 2, 4", "15, 1, 0, 1"})
    void theDepthFollowsTheAcceptanceAndTheRoundTrip(
            int roundTripMillis, int right, int min, int max) {
        MtpPolicy policy = new MtpPolicy();
        int position = 0;
        int depth = 0;
        for (long trip = 1; trip <= 200; trip++) {
            long now = TimeUnit.MILLISECONDS.toNanos(trip * roundTripMillis);
            int accepted = Math.min(depth, right);
            for (int row = 0; row <= accepted; row++) {
                policy.onSampled(position++, row < accepted ? 1 : 2, row > 0, now);
            }
            depth = policy.depth(1);
            if (depth > 0) {
                policy.onPredicted(
                        position - 1,
                        new MtpDrafts(
                                Collections.nCopies(depth, 1), Collections.nCopies(depth, 80)),
                        depth * DRAFT_NANOS);
            }
        }

        assertThat(depth).isBetween(min, max);
    }
}
