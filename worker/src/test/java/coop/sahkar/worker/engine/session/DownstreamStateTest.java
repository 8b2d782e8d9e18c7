package coop.sahkar.worker.engine.session;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.stage.StageMessage.Frame;
import java.nio.ByteBuffer;
import org.junit.jupiter.api.Test;

class DownstreamStateTest {
    @Test
    void aRequestIsARepetitionOnlyUntilCreditCoversItsRows() {
        DownstreamState state = new DownstreamState(true);
        state.onRequest(8);
        state.onSent(fourRowsFrom(8), 1);

        state.onCredit(8, 1_000);
        assertThat(state.hasAnswered(8)).as("credit for earlier rows").isTrue();

        state.onCredit(9, 1_000);
        assertThat(state.hasAnswered(8)).isFalse();
    }

    @Test
    void aReportThatCrossedARollbackSkipsNoRows() {
        DownstreamState state = new DownstreamState(false);
        state.onSent(fourRowsFrom(0), 1);

        state.onRequest(36);
        assertThat(state.toSend(fourRowsFrom(4))).isNotNull();

        state.awaitReport();
        state.onRequest(36);
        assertThat(state.toSend(fourRowsFrom(4))).as("a report on a new route").isNull();
    }

    @Test
    void aRetransmissionIsPassedOnOnceTheStageHasCaughtUp() {
        DownstreamState state = new DownstreamState(true);
        state.onRequest(32);

        state.onRetransmission(4, 16);
        assertThat(state.toSend(fourRowsFrom(4))).isNull();

        state.onRetransmission(4, 32);
        state.onRequest(32); // repeated until a row arrives
        assertThat(state.toSend(fourRowsFrom(4))).isNotNull();
    }

    private static Frame fourRowsFrom(int position) {
        return new Frame(
                new SessionId(1, 2),
                1,
                position,
                new int[4],
                false,
                HiddenCodec.F32,
                ByteBuffer.allocate(16),
                0,
                0,
                new int[0],
                0);
    }
}
