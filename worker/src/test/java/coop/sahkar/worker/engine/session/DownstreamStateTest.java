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
        state.onSent(
                new Frame(
                        new SessionId(1, 2),
                        1,
                        8,
                        new int[4],
                        false,
                        HiddenCodec.F32,
                        ByteBuffer.allocate(16),
                        0,
                        0,
                        new int[0]),
                1);

        state.onCredit(8, 1_000);
        assertThat(state.hasAnswered(8)).as("credit for earlier rows").isTrue();

        state.onCredit(9, 1_000);
        assertThat(state.hasAnswered(8)).isFalse();
    }
}
