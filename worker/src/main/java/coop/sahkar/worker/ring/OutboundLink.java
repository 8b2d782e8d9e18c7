package coop.sahkar.worker.ring;

import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.NetworkErrors;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.Revocations;
import coop.sahkar.proto.v1.LinkHello;
import coop.sahkar.proto.v1.LinkReply;
import coop.sahkar.proto.v1.LinkWelcome;
import coop.sahkar.proto.v1.RingMessage;
import coop.sahkar.worker.stage.StageMessage;
import io.grpc.netty.shaded.io.netty.channel.ChannelFuture;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * An outbound link, from connect until it breaks; it is never reused. Messages wait in a bounded
 * queue until the peer has welcomed the link, and while the socket is not writable.
 */
final class OutboundLink {
    private static final Logger log = LoggerFactory.getLogger(OutboundLink.class);

    /** The life cycle of a link. */
    private enum State {
        /** The peer has not replied to the hello yet; messages are queued. */
        CONNECTING,
        /** The peer has welcomed the link and chosen the frame codec. */
        OPEN,
        /** The link has failed or was closed; nothing more is sent. */
        BROKEN
    }

    private final Time time;
    private final PeerAddress peer;
    private final RingOptions options;
    private final RingCounters counters;
    private final BiConsumer<OutboundLink, String> onBroken;

    // All fields below are guarded by this.
    private final Queue<AddressedMessage> queue = new ArrayDeque<>();
    private long queuedBytes;
    private CompletableFuture<@Nullable Void> flushed = CompletableFuture.completedFuture(null);
    private State state = State.CONNECTING;
    private HiddenCodec codec = HiddenCodec.F32;
    private boolean offersF16;
    private boolean welcomed;
    private boolean carriesKv;
    private @Nullable SocketLink socket;

    /**
     * Creates an unconnected link.
     *
     * @param onBroken called once, with the reason, if the link fails
     */
    OutboundLink(
            PeerAddress peer,
            RingOptions options,
            RingCounters counters,
            BiConsumer<OutboundLink, String> onBroken,
            Time time) {
        this.time = time;
        this.peer = peer;
        this.options = options;
        this.counters = counters;
        this.onBroken = onBroken;
    }

    PeerAddress peer() {
        return peer;
    }

    /** The frame codec; F32 until the peer has chosen one. */
    synchronized HiddenCodec codec() {
        return codec;
    }

    /** True if messages are queued. */
    synchronized boolean hasBacklog() {
        return !queue.isEmpty();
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
            offersF16 = codecs.getFirst() == HiddenCodec.F16;
        }
        link.setOwner(new Connection());
        loop.connect(
                address,
                connectTimeoutMillis(),
                time.stretch(NodeTls.HANDSHAKE_MILLIS),
                tls,
                link,
                failure -> onConnected(link, failure));
    }

    private void onConnected(SocketLink link, @Nullable Throwable failure) {
        if (failure != null) {
            fail(NetworkErrors.describe(failure));
            return;
        }
        LinkHello.Builder hello =
                LinkHello.newBuilder()
                        .setProtocol(ProtocolVersions.ours())
                        .setWorkerId(options.workerId());
        synchronized (this) {
            if (state != State.CONNECTING) {
                link.abort();
                return;
            }
            socket = link;
            // An older receiver rejects fallback frames, so F32 is all that it is offered.
            hello.addCodecs(Wire.toWire(HiddenCodec.F32)).setF16WithF32Fallback(offersF16);
        }
        link.sendPreface();
        link.send(RingMessage.newBuilder().setHello(hello).build());
        link.request();
    }

    /**
     * Sends or queues a message; does nothing on a broken link, whose failure was already reported.
     */
    void send(AddressedMessage message) {
        String overflow;
        synchronized (this) {
            carriesKv |= message.message() instanceof StageMessage.KvChunk;
            switch (state) {
                case BROKEN -> {
                    return;
                }
                case OPEN -> {
                    if (queue.isEmpty() && socket != null && socket.isWritable()) {
                        write(message);
                        return;
                    }
                }
                case CONNECTING -> {}
            }
            overflow = enqueue(message);
        }
        if (overflow != null) {
            fail(overflow);
        }
    }

    private @Nullable String enqueue(AddressedMessage message) {
        long bytes = RingMessageEncoder.queuedBytes(message.message());
        if (queue.size() >= options.maxQueuedMessages()
                || queuedBytes + bytes > options.maxQueuedBytes()) {
            return "its send queue is full: %d messages (%d bytes)"
                    .formatted(queue.size(), queuedBytes);
        }
        if (queue.isEmpty()) {
            flushed = new CompletableFuture<>();
        }
        queue.add(message);
        queuedBytes += bytes;
        return null;
    }

    private void write(AddressedMessage message) {
        if (socket != null) {
            socket.send(RingMessageEncoder.toWire(message, codec));
            counters.sent.increment();
        }
    }

    private synchronized void drain() {
        while (state == State.OPEN && !queue.isEmpty() && socket != null && socket.isWritable()) {
            AddressedMessage message = queue.remove();
            queuedBytes -= RingMessageEncoder.queuedBytes(message.message());
            write(message);
        }
        if (queue.isEmpty()) {
            flushed.complete(null);
        }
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

    /** How long closing waits for the peer; stretched where it could lose a KV cache. */
    synchronized long closeTimeoutMillis() {
        return carriesKv
                ? time.stretch(RingOptions.CLOSE_TIMEOUT_MILLIS)
                : RingOptions.CLOSE_TIMEOUT_MILLIS;
    }

    /**
     * Waits for the queue to empty if the link has carried a KV cache. A leaving worker closes
     * right after its last transfer, possibly while the link is still connecting.
     */
    void flushKv() {
        Future<?> pending;
        synchronized (this) {
            if (!carriesKv) {
                return;
            }
            pending = flushed;
        }
        try {
            pending.get(closeTimeoutMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException e) {
            log.info("The KV cache for {} was not sent in time and will be recomputed", peer);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /**
     * Closes the link gracefully, so that data in flight still arrives. Does not notify the
     * listener.
     */
    @Nullable ChannelFuture close() {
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
        queue.clear();
        queuedBytes = 0;
        flushed.complete(null);
        return true;
    }

    private void abortSocket() {
        SocketLink link = socket();
        if (link != null) {
            link.abort();
        }
    }

    private void onWelcome(LinkWelcome welcome) {
        Optional<Problem> versionProblem =
                ProtocolVersions.check(welcome.getProtocol(), peer.toString());
        Optional<HiddenCodec> chosen = Wire.fromWire(welcome.getCodec());
        if (versionProblem.isPresent()) {
            fail(versionProblem.get().message());
        } else if (!welcome.getWorkerId().equals(peer.workerId())) {
            fail("a different worker is at that address: " + truncate(welcome.getWorkerId()));
        } else if (chosen.isEmpty() || (chosen.get() == HiddenCodec.F16 && !offersF16)) {
            fail("it chose a codec that was not offered");
        } else {
            synchronized (this) {
                if (state != State.CONNECTING) {
                    return;
                }
                state = State.OPEN;
                welcomed = true;
                codec = chosen.get();
            }
            drain();
        }
    }

    private static String truncate(String text) {
        return text.substring(0, Math.min(text.length(), 64));
    }

    /** Handles the socket's events. */
    private final class Connection implements SocketLink.Owner {
        @Override
        public void onMessage(byte[] bytes) {
            LinkReply reply;
            try {
                reply = LinkReply.parseFrom(bytes);
            } catch (InvalidProtocolBufferException e) {
                reply = LinkReply.getDefaultInstance();
            }
            switch (reply.getMessageCase()) {
                case WELCOME -> onWelcome(reply.getWelcome());
                case REFUSED -> fail("it refused the link: " + reply.getRefused().getMessage());
                case MESSAGE_NOT_SET -> fail("it sent an unrecognized reply");
            }
            SocketLink link = socket();
            if (link != null) {
                link.request();
            }
        }

        @Override
        public void onReady() {
            drain();
        }

        @Override
        public void onViolation(LinkViolation violation) {
            fail("it sent an invalid reply: " + violation.getMessage());
        }

        @Override
        public void onEnd(String reason) {
            fail(reason);
        }
    }

    private synchronized @Nullable SocketLink socket() {
        return socket;
    }
}
