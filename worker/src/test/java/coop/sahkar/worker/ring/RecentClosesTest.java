package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.engine.StageMessage.Close;
import org.junit.jupiter.api.Test;

class RecentClosesTest {
    private final RecentCloses owed = new RecentCloses();

    private static AddressedMessage close(int session) {
        return new AddressedMessage(new Close(new SessionId(1, session), 1), 2);
    }

    @Test
    void whatWasSaidIsDueOnEveryLinkUntilThePeerHasEndedItByItself() {
        owed.add(close(1), 0);
        owed.add(close(2), 5);
        assertThat(owed.toResend(10)).containsExactly(close(1), close(2));
        assertThat(owed.toResend(RingOptions.PENDING_CLOSE_TTL_NANOS)).containsExactly(close(2));
        assertThat(owed.toResend(RingOptions.PENDING_CLOSE_TTL_NANOS + 5)).isEmpty();
    }

    @Test
    void theOldestAreForgottenFirst() {
        for (int i = 0; i <= RingOptions.MAX_PENDING_CLOSES; i++) {
            owed.add(close(i), i);
        }
        assertThat(owed.toResend(1_000))
                .hasSize(RingOptions.MAX_PENDING_CLOSES)
                .startsWith(close(1));
    }
}
