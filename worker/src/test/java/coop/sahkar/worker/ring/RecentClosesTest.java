package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.stage.StageMessage.Close;
import org.junit.jupiter.api.Test;

class RecentClosesTest {
    private final RecentCloses closes = new RecentCloses();

    private static AddressedMessage close(int session) {
        return new AddressedMessage(new Close(new SessionId(1, session), 1), 2);
    }

    @Test
    void closesAreResentUntilTheyExpire() {
        closes.add(close(1), 0);
        closes.add(close(2), 5);
        assertThat(closes.toResend(10)).containsExactly(close(1), close(2));
        assertThat(closes.toResend(RingOptions.PENDING_CLOSE_TTL_NANOS)).containsExactly(close(2));
        assertThat(closes.toResend(RingOptions.PENDING_CLOSE_TTL_NANOS + 5)).isEmpty();
    }

    @Test
    void theOldestAreForgottenFirst() {
        for (int i = 0; i <= RingOptions.MAX_PENDING_CLOSES; i++) {
            closes.add(close(i), i);
        }
        assertThat(closes.toResend(1_000))
                .hasSize(RingOptions.MAX_PENDING_CLOSES)
                .startsWith(close(1));
    }
}
