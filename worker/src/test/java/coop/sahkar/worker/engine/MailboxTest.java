package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.engine.Mailbox.OfferResult;
import coop.sahkar.worker.stage.StageMessage.Close;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Frames;
import java.nio.ByteBuffer;
import java.util.List;
import org.junit.jupiter.api.Test;

class MailboxTest {
    private static final int ROW_BYTES = 32_768;
    private static final SessionId SESSION = new SessionId(0, 1);
    private final Mailbox mailbox = new Mailbox(3, 10 * ROW_BYTES);

    private static EngineEvent rows(int rows) {
        Frame frame =
                new Frame(
                        SESSION,
                        1,
                        0,
                        new int[rows],
                        true,
                        HiddenCodec.F32,
                        ByteBuffer.allocate(rows * ROW_BYTES));
        return new EngineEvent.FromPeer(new Frames(List.of(frame)), 0);
    }

    private static EngineEvent close() {
        return new EngineEvent.FromPeer(new Close(SESSION, 1), 0);
    }

    @Test
    void rowsBeyondTheBoundAreRefusedUntilTheyAreComputed() throws InterruptedException {
        assertThat(mailbox.offer(rows(7))).isEqualTo(OfferResult.ACCEPTED);
        assertThat(mailbox.offer(rows(4))).isEqualTo(OfferResult.FULL);
        assertThat(mailbox.offer(rows(3))).isEqualTo(OfferResult.ACCEPTED);
        assertThat(mailbox.take(0, 0)).hasSize(2);
        assertThat(mailbox.queuedRows()).isEqualTo(10);
        assertThat(mailbox.offer(rows(1))).isEqualTo(OfferResult.FULL);
        assertThat(mailbox.take(6, 0)).isEmpty();
        assertThat(mailbox.offer(rows(4))).isEqualTo(OfferResult.ACCEPTED);
    }

    @Test
    void aMessageLargerThanTheBoundGoesIntoAnEmptyMailbox() {
        assertThat(mailbox.offer(rows(11))).isEqualTo(OfferResult.ACCEPTED);
        assertThat(mailbox.offer(rows(1))).isEqualTo(OfferResult.FULL);
    }

    @Test
    void aFullMailboxRejectsMessagesButAcceptsCancellations() throws InterruptedException {
        for (int i = 0; i < 3; i++) {
            assertThat(mailbox.offer(close())).isEqualTo(OfferResult.ACCEPTED);
        }
        assertThat(mailbox.offer(close())).isEqualTo(OfferResult.FULL);
        mailbox.put(new EngineEvent.Cancel(SESSION, 1));
        assertThat(mailbox.take(0, 0))
                .hasSize(4)
                .last()
                .isEqualTo(new EngineEvent.Cancel(SESSION, 1));
    }

    @Test
    void closeReturnsThePendingEvents() {
        mailbox.put(new EngineEvent.Cancel(SESSION, 1));
        assertThat(mailbox.close()).hasSize(1);
        assertThat(mailbox.offer(close())).isEqualTo(OfferResult.CLOSED);
        mailbox.put(new EngineEvent.Cancel(SESSION, 1));
        assertThat(mailbox.close()).isEmpty();
    }
}
