package coop.sahkar.worker.ring;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.v1.LinkKind;
import coop.sahkar.proto.v1.LinkWelcome;
import coop.sahkar.proto.v1.RingMessage;
import java.util.function.Consumer;

/**
 * A direct connection that the peer has welcomed, and that a link can move to. Until then neither
 * end lets it affect a session, so it may fail without harm.
 */
record Standby(SocketLink socket, LinkOffer offer, LinkWelcome welcome, LinkKind kind) {
    /** More than two Ethernet frames. */
    private static final ByteString PADDING = ByteString.copyFrom(new byte[4096]);

    /**
     * Sends the hello on a connected socket.
     *
     * @param tunnel whether to ask for a {@link DirectTunnel} instead
     * @param onWelcome receives the connection, and must take it over or close it
     */
    static void open(
            SocketLink socket,
            LinkOffer offer,
            LinkKind kind,
            boolean tunnel,
            Consumer<Standby> onWelcome) {
        socket.setOwner(
                new SocketLink.Owner() {
                    @Override
                    public void onMessage(byte[] bytes) {
                        LinkWelcome welcome = LinkOffer.parseReply(bytes).getWelcome();
                        if (welcome.getTunnel() == tunnel && offer.check(welcome).isEmpty()) {
                            onWelcome.accept(new Standby(socket, offer, welcome, kind));
                        } else {
                            socket.abort();
                        }
                    }

                    @Override
                    public void onViolation(LinkViolation violation) {
                        socket.abort();
                    }
                });
        socket.send(
                RingMessage.newBuilder()
                        .setHello(
                                offer.hello()
                                        .setStandby(true)
                                        .setTunnel(tunnel)
                                        .setPadding(PADDING))
                        .build());
        socket.request();
    }
}
