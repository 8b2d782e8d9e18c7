package coop.sahkar.worker.ring;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.NetworkErrors;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.Revocations;
import coop.sahkar.proto.v1.Fragment;
import coop.sahkar.proto.v1.LinkAck;
import coop.sahkar.proto.v1.LinkKind;
import coop.sahkar.proto.v1.LinkReply;
import coop.sahkar.proto.v1.LinkSignal;
import coop.sahkar.proto.v1.LinkWelcome;
import coop.sahkar.proto.v1.RingMessage;
import io.grpc.netty.shaded.io.netty.channel.ChannelFuture;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * An outbound link, from connect until it breaks; it is never reused. Messages wait in a {@link
 * LinkScheduler} until the peer has welcomed the link, and while the socket is not writable. A
 * relayed link can {@linkplain #moveTo move} to a direct connection.
 */
final class OutboundLink {
    /** The life cycle of a link. */
    private enum State {
        /** The peer has not replied to the hello yet; messages are queued. */
        CONNECTING,
        /** The peer has welcomed the link and chosen the frame codec. */
        OPEN,
        /** The link has failed or was closed; nothing more is sent. */
        BROKEN
    }

    /** A message that is serialized only if it is sent in fragments. */
    private static final class Encoded {
        final RingMessage wire;
        private @Nullable ByteString bytes;

        Encoded(RingMessage wire) {
            this.wire = wire;
        }

        ByteString slice(int offset, int length) {
            if (bytes == null) {
                bytes = wire.toByteString();
            }
            return bytes.substring(offset, offset + length);
        }
    }

    /** Who has asked for an acknowledgement that has not arrived yet. */
    private record ExpectedAck(boolean byEstimate, boolean byScheduler) {}

    private final Time time;
    private final PeerAddress peer;
    private final RingOptions options;
    private final RingCounters counters;
    private final BiConsumer<OutboundLink, String> onBroken;

    // All fields below are guarded by this.
    private final LinkScheduler<Encoded> scheduler;
    private final Queue<ExpectedAck> expectedAcks = new ArrayDeque<>();

    private State state = State.CONNECTING;
    private HiddenCodec codec = HiddenCodec.F32;
    private List<HiddenCodec> codecs = List.of(HiddenCodec.F32);
    private LinkKind kind;
    private LinkEstimate estimate = new LinkEstimate();

    /** Waits for the first connection to be welcomed, whose hello may already be on its way. */
    private @Nullable Standby standby;

    private boolean welcomed;
    private boolean pacing;
    private @Nullable SocketLink socket;

    /**
     * Creates an unconnected link.
     *
     * @param onBroken called once, with the reason, if the link fails
     */
    OutboundLink(
            PeerAddress peer,
            RingOptions options,
            Uplink uplink,
            RingCounters counters,
            BiConsumer<OutboundLink, String> onBroken,
            Time time) {
        this.time = time;
        this.peer = peer;
        this.kind =
                RelayEndpoint.relayed(peer.endpoint())
                        ? LinkKind.LINK_KIND_RELAYED
                        : LinkKind.LINK_KIND_UNSPECIFIED;
        this.options = options;
        this.counters = counters;
        this.onBroken = onBroken;
        this.scheduler =
                new LinkScheduler<>(
                        uplink,
                        message -> new Encoded(RingMessageEncoder.toWire(message, codec())),
                        encoded -> encoded.wire.getSerializedSize());
    }

    PeerAddress peer() {
        return peer;
    }

    /** The frame codec; F32 until the peer has chosen one. */
    synchronized HiddenCodec codec() {
        boolean wantsQ8 =
                codecs.getFirst() == HiddenCodec.Q8
                        || (codecs.contains(HiddenCodec.Q8) && estimate.isSlow());
        return wantsQ8 && codec == HiddenCodec.F16 ? HiddenCodec.Q8 : codec;
    }

    synchronized long delayNanos() {
        return estimate.delayNanos();
    }

    synchronized double nanosPerByte() {
        return estimate.nanosPerByte();
    }

    /** Returns how the link reaches the peer, and its last known round trip. */
    synchronized LinkStatus status() {
        return new LinkStatus(kind, estimate.roundTripNanos());
    }

    /** Measures the round trip, if the link is open and idle. */
    synchronized void ping() {
        if (state == State.OPEN && socket != null && estimate.onSend(0, true, time.nanoTime())) {
            expectedAcks.add(new ExpectedAck(true, false));
            socket.send(signal(LinkSignal.LINK_SIGNAL_PING).setWantAck(true).build());
        }
    }

    private static RingMessage.Builder signal(LinkSignal signal) {
        return RingMessage.newBuilder().setSignal(signal);
    }

    /** Opens a new link on a direct connection, instead of {@link #connect}. */
    void openOn(Standby direct) {
        synchronized (this) {
            activate(direct, LinkSignal.LINK_SIGNAL_ACTIVATE);
        }
        listenTo(direct.socket());
    }

    /**
     * Continues a relayed link on a direct connection. The peer reads the old one to its end first
     * and then closes it.
     *
     * @return false if the link is broken or direct already
     */
    boolean moveTo(Standby direct) {
        synchronized (this) {
            if (state == State.BROKEN
                    || kind != LinkKind.LINK_KIND_RELAYED
                    || standby != null
                    || !direct.socket().isActive()) {
                return false;
            }
            if (state == State.CONNECTING || socket == null) {
                standby = direct;
                return true;
            }
            socket.send(signal(LinkSignal.LINK_SIGNAL_MOVED).build());
            activate(direct, LinkSignal.LINK_SIGNAL_ACTIVATE_AFTER_MOVE);
        }
        listenTo(direct.socket());
        return true;
    }

    private void activate(Standby direct, LinkSignal signal) {
        socket = direct.socket();
        kind = direct.kind();
        codecs = direct.offer().codecs();
        estimate = new LinkEstimate();
        expectedAcks.clear();
        direct.socket().setOwner(new Connection(direct.socket()));
        direct.socket().send(signal(signal).build());
        markOpen(direct.welcome());
    }

    private void listenTo(SocketLink direct) {
        direct.request();
        drain();
        if (!direct.isActive()) {
            fail("its direct connection was closed");
        }
    }

    private void markOpen(LinkWelcome welcome) {
        state = State.OPEN;
        welcomed = true;
        codec = Wire.fromWire(welcome.getCodec()).orElseThrow();
        scheduler.onConnected();
        ping();
    }

    synchronized boolean isCongested() {
        return state == State.OPEN
                ? scheduler.isCongested(options)
                : scheduler.queuedMessages() > 0;
    }

    synchronized boolean isDelivering() {
        return scheduler.isDelivering(time.nanoTime());
    }

    /**
     * The memory that breaking this link would free; 0 for a single message, which may be larger.
     */
    synchronized long backlogBytes() {
        return scheduler.queuedMessages() > 1 ? scheduler.queuedBytes() : 0;
    }

    /** Whether the peer ever welcomed the link. */
    synchronized boolean wasOpen() {
        return welcomed;
    }

    /**
     * Connects and sends the hello.
     *
     * @param codecs the first is preferred; F32 is always offered
     * @param tls encrypts the link; null for plaintext
     */
    void connect(
            RingEventLoop loop,
            InetSocketAddress address,
            List<HiddenCodec> codecs,
            @Nullable SslContext tls) {
        SocketLink link = new SocketLink(options, time);
        synchronized (this) {
            if (state != State.CONNECTING) {
                return;
            }
            this.codecs = codecs;
        }
        link.setOwner(new Connection(link));
        loop.connect(
                address,
                0,
                connectTimeoutMillis(),
                time.stretch(NodeTls.HANDSHAKE_MILLIS),
                tls,
                link,
                peer.workerId().equals(options.workerId()),
                failure -> onConnected(link, failure));
    }

    private void onConnected(SocketLink link, @Nullable Throwable failure) {
        if (failure != null) {
            fail(NetworkErrors.describe(failure));
            return;
        }
        synchronized (this) {
            if (state != State.CONNECTING) {
                link.abort();
                return;
            }
            socket = link;
        }
        link.sendPreface();
        link.send(RingMessage.newBuilder().setHello(offer().hello()).build());
        link.request();
    }

    private synchronized LinkOffer offer() {
        return new LinkOffer(options.workerId(), peer, codecs);
    }

    /**
     * Sends or queues a message; does nothing on a broken link, whose failure was already reported.
     */
    void send(AddressedMessage message) {
        synchronized (this) {
            if (state == State.BROKEN) {
                return;
            }
            if (scheduler.queuedMessages() < options.maxQueuedMessages()) {
                scheduler.add(message, time.nanoTime());
                drain();
                return;
            }
        }
        failAsFull();
    }

    void failAsFull() {
        String reason;
        synchronized (this) {
            reason =
                    "its send queue is full: %d messages (%d bytes)"
                            .formatted(scheduler.queuedMessages(), scheduler.queuedBytes());
        }
        fail(reason);
    }

    private synchronized void drain() {
        if (state != State.OPEN || socket == null) {
            return;
        }
        while (socket.isWritable()) {
            long now = time.nanoTime();
            LinkScheduler.Piece<Encoded> piece = scheduler.poll(now);
            if (piece == null) {
                drainAfter(scheduler.pacingNanos(now));
                break;
            }
            write(piece, socket);
        }
        scheduler.setSocketBytes(socket.pendingBytes());
    }

    private void drainAfter(long nanos) {
        if (nanos > 0 && !pacing) {
            pacing = true;
            var _ = time.timer().schedule(this::onPaced, nanos, TimeUnit.NANOSECONDS);
        }
    }

    private synchronized void onPaced() {
        pacing = false;
        drain();
    }

    private void write(LinkScheduler.Piece<Encoded> piece, SocketLink target) {
        RingMessage wire = piece.isWhole() ? piece.message().wire : fragment(piece);
        boolean probe = wire.hasOpen() || wire.hasCostSurvey();
        boolean measured = estimate.onSend(piece.length(), probe, time.nanoTime());
        if (measured || piece.wantsAck()) {
            expectedAcks.add(new ExpectedAck(measured, piece.wantsAck()));
            wire = wire.toBuilder().setWantAck(true).build();
        }
        target.send(wire);
        if (piece.isLast()) {
            counters.sent.increment();
        }
        if (estimate.isDistant() && kind != LinkKind.LINK_KIND_RELAYED) {
            target.sendTrailingPackets();
        }
    }

    private static RingMessage fragment(LinkScheduler.Piece<Encoded> piece) {
        return RingMessage.newBuilder()
                .setFragment(
                        Fragment.newBuilder()
                                .setStream(piece.stream())
                                .setTotalBytes(piece.total())
                                .setData(piece.message().slice(piece.offset(), piece.length())))
                .build();
    }

    long connectTimeoutMillis() {
        return time.stretch(options.connectTimeoutMillis());
    }

    /** Fails the link if the peer has not welcomed it. */
    void onConnectTimeout() {
        boolean waiting;
        synchronized (this) {
            waiting = state == State.CONNECTING;
        }
        if (waiting) {
            fail("it did not answer within %d ms".formatted(connectTimeoutMillis()));
        }
    }

    /** True if the peer's certificate has been revoked. */
    boolean isRevoked(Revocations revocations) {
        SocketLink link = socket();
        return link != null && link.peer().filter(revocations::revoked).isPresent();
    }

    /** Breaks the link and notifies the listener. */
    void fail(String reason) {
        if (markBroken()) {
            counters.brokenLinks.increment();
            abortSocket();
            onBroken.accept(this, reason);
        }
    }

    /**
     * Closes the link gracefully, so that data in flight still arrives. Does not notify the
     * listener.
     */
    @Nullable ChannelFuture close() {
        synchronized (this) {
            scheduler.stopPacing();
            drain();
        }
        if (!markBroken()) {
            return null;
        }
        SocketLink link = socket();
        return link == null ? null : link.closeGracefully();
    }

    private synchronized boolean markBroken() {
        if (state == State.BROKEN) {
            return false;
        }
        state = State.BROKEN;
        if (standby != null) {
            standby.socket().abort();
        }
        scheduler.clear();
        expectedAcks.clear();
        return true;
    }

    private void abortSocket() {
        SocketLink link = socket();
        if (link != null) {
            link.abort();
        }
    }

    private void onWelcome(LinkWelcome welcome) {
        Optional<String> error = offer().check(welcome);
        if (error.isPresent()) {
            fail(error.get());
            return;
        }
        Standby direct;
        synchronized (this) {
            if (state != State.CONNECTING) {
                return;
            }
            markOpen(welcome);
            direct = standby;
            standby = null;
        }
        if (direct != null && !moveTo(direct)) {
            direct.socket().abort();
        }
        drain();
    }

    /** Handles the events of one socket, until the link moves to another. */
    private final class Connection implements SocketLink.Owner {
        private final SocketLink source;

        Connection(SocketLink source) {
            this.source = source;
        }

        private boolean isCurrent() {
            SocketLink current = socket();
            return current == null || current == source;
        }

        @Override
        public void onMessage(byte[] bytes) {
            LinkReply reply = LinkOffer.parseReply(bytes);
            if (isCurrent()) {
                switch (reply.getMessageCase()) {
                    case WELCOME -> onWelcome(reply.getWelcome());
                    case ACK -> onAck(source, reply.getAck());
                    case REFUSED -> fail("it refused the link: " + reply.getRefused().getMessage());
                    case MESSAGE_NOT_SET -> fail("it sent an unrecognized reply");
                }
            }
            source.request();
        }

        @Override
        public void onReady() {
            drain();
        }

        @Override
        public void onViolation(LinkViolation violation) {
            onEnd("it sent an invalid reply: " + violation.getMessage());
            source.abort();
        }

        @Override
        public void onEnd(String reason) {
            if (isCurrent()) {
                fail(reason);
            }
        }
    }

    private synchronized void onAck(SocketLink source, LinkAck ack) {
        ExpectedAck expected = source == socket ? expectedAcks.poll() : null;
        if (expected == null) {
            return;
        }
        long now = time.nanoTime();
        if (expected.byEstimate) {
            estimate.onAck(now);
        }
        if (expected.byScheduler) {
            scheduler.onAck(ack.getReceivedNanos(), now);
            drain();
        }
    }

    private synchronized @Nullable SocketLink socket() {
        return socket;
    }
}
