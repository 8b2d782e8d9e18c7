package coop.sahkar.worker.engine.session;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.Routes;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Frame;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import org.junit.jupiter.api.Test;

class OutboxTest {
    private static final RouteStage NEXT = Routes.even(2).getLast();
    private static final float THIRD = 1f / 3;

    private static Outbox outbox(HiddenCodec codec) {
        return new Outbox(
                new Links() {
                    @Override
                    public void send(RouteStage to, StageMessage message) {}

                    @Override
                    public HiddenCodec codec(RouteStage to) {
                        assertThat(to).isEqualTo(NEXT);
                        return codec;
                    }
                });
    }

    private static Frame frame() {
        return frame(-2);
    }

    private static Frame frame(float second) {
        ByteBuffer hidden = ByteBuffer.allocate(2 * Float.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        hidden.putFloat(THIRD).putFloat(second).flip();
        return new Frame(
                new SessionId(0, 1), 1, 5, new int[] {9, 8}, true, HiddenCodec.F32, hidden);
    }

    @Test
    void aFrameIsLoggedInTheCodecOfItsLink() {
        Frame encoded = frame().encodedFor(outbox(HiddenCodec.F16).codec(NEXT));
        assertThat(encoded.codec()).isEqualTo(HiddenCodec.F16);
        ByteBuffer bytes = encoded.hidden().duplicate().order(ByteOrder.LITTLE_ENDIAN);
        assertThat(bytes.getShort()).isEqualTo(Float.floatToFloat16(THIRD));
        assertThat(bytes.getShort()).isEqualTo(Float.floatToFloat16(-2));
        assertThat(bytes.hasRemaining()).isFalse();
        assertThat(encoded.firstPosition()).isEqualTo(5);
        assertThat(encoded.tokens()).containsExactly(9, 8);
        assertThat(encoded.wantToken()).isTrue();
    }

    @Test
    void anF32LinkLeavesTheFrameUnchanged() {
        Frame exact = frame();
        assertThat(exact.encodedFor(outbox(HiddenCodec.F32).codec(NEXT))).isSameAs(exact);
    }

    @Test
    void aFrameOutsideF16IsLoggedAndSentAsF32() {
        Frame large = frame(98_407);
        assertThat(large.encodedFor(outbox(HiddenCodec.F16).codec(NEXT))).isSameAs(large);
    }
}
