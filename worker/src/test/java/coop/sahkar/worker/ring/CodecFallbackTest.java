package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Frame;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Values outside F16's range on links that prefer F16. */
final class CodecFallbackTest {
    /** The largest hidden state of Gemma 3 270M. */
    private static final float LARGE = 98_407.125f;

    private static Pool poolWithOnlyF16() throws Exception {
        return new Pool(
                2,
                id -> RingOptions.builder(id).codecs(List.of(HiddenCodec.F16)).build(),
                TestDefaults.TIME);
    }

    private static Frame large(SealedTicket ticket, int position) {
        ByteBuffer hidden =
                ByteBuffer.allocate(Pool.WIDTH * Float.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        hidden.putFloat(0, 1f / 3).putFloat(Float.BYTES, -LARGE);
        return new Frame(
                ticket.ticket().session(),
                1,
                position,
                new int[] {1},
                true,
                HiddenCodec.F32,
                hidden);
    }

    @Test
    void onlyFramesOutsideF16FallBackToF32() throws Exception {
        try (Pool pool = poolWithOnlyF16()) {
            SealedTicket ticket = pool.ticket(1, 1);
            Pool.Worker tail = pool.worker(1);
            pool.worker(0).send(tail, new StageMessage.Open(ticket, 1, Pool.GREEDY));
            pool.worker(0)
                    .send(
                            tail,
                            Pool.frames(
                                    large(ticket, 0), Pool.frame(ticket, 1, 1), large(ticket, 2)));
            await().until(() -> tail.inbox.messages.size() == 2);
            List<Frame> frames = tail.inbox.of(StageMessage.Frames.class).getFirst().frames();
            assertThat(frames)
                    .extracting(Frame::codec)
                    .containsExactly(HiddenCodec.F32, HiddenCodec.F16, HiddenCodec.F32);
            assertThat(frames.getFirst().hidden()).isEqualTo(large(ticket, 0).hidden());
            assertThat(frames.getLast().hidden()).isEqualTo(large(ticket, 2).hidden());
        }
    }
}
