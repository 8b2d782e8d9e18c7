package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.HiddenCodecMessage;
import coop.sahkar.proto.v1.LinkHello;
import coop.sahkar.proto.v1.LinkReply;
import coop.sahkar.proto.v1.LinkWelcome;
import coop.sahkar.proto.v1.RingMessage;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Frame;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Values outside F16's range on links that prefer F16, also to and from older releases. */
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

    @ParameterizedTest
    @CsvSource({"F16 F32, F32", "F32 F16, F32", "F16, F16"})
    void aSenderWithoutFallbackGetsF32IfItOffersThat(String offered, HiddenCodec expected)
            throws Exception {
        LinkHello.Builder hello =
                LinkHello.newBuilder().setProtocol(ProtocolVersions.ours()).setWorkerId("older");
        for (String codec : offered.split(" ", -1)) {
            hello.addCodecs(Wire.toWire(HiddenCodec.valueOf(codec)));
        }
        try (Pool pool = poolWithOnlyF16();
                RawLink link = RawLink.connect(pool.worker(1).port())) {
            link.send(RingMessage.newBuilder().setHello(hello).build());
            assertThat(link.reply().getWelcome().getCodec()).isEqualTo(Wire.toWire(expected));
        }
    }

    /** An older receiver picks the first codec offered, and refuses frames in any other. */
    @Test
    void anOlderReceiverGetsEveryFrameIntactInTheCodecItPicked() throws Exception {
        try (Pool pool = poolWithOnlyF16();
                ServerSocket older = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            SealedTicket ticket = pool.ticket(1, 1);
            Frame small = Pool.frame(ticket, 1, 1);
            Frame replayed = small.encodedFor(HiddenCodec.F16);
            RouteStage stage =
                    new RouteStage("older", "127.0.0.1:" + older.getLocalPort(), new Span(2, 4));
            pool.worker(0).ring.links().send(stage, Pool.frames(large(ticket, 0), replayed));
            try (Socket socket = older.accept()) {
                socket.setSoTimeout((int) TestDefaults.HANG.toMillis());
                DataInputStream in = new DataInputStream(socket.getInputStream());
                in.skipNBytes(SocketLink.PREFACE.length);
                HiddenCodecMessage picked = read(in).getHello().getCodecs(0);
                welcome(socket, picked);
                assertThat(read(in).getFrames().getFramesList())
                        .allMatch(frame -> frame.getCodec() == picked)
                        .extracting(frame -> frame.getHidden().asReadOnlyByteBuffer())
                        .containsExactly(large(ticket, 0).hidden(), small.hidden());
            }
        }
    }

    private static RingMessage read(DataInputStream in) throws IOException {
        return RingMessage.parseFrom(in.readNBytes(in.readInt()));
    }

    private static void welcome(Socket socket, HiddenCodecMessage codec) throws IOException {
        LinkWelcome.Builder welcome =
                LinkWelcome.newBuilder()
                        .setProtocol(ProtocolVersions.ours())
                        .setWorkerId("older")
                        .setCodec(codec);
        byte[] reply = LinkReply.newBuilder().setWelcome(welcome).build().toByteArray();
        DataOutputStream out = new DataOutputStream(socket.getOutputStream());
        out.writeInt(reply.length);
        out.write(reply);
    }
}
