package coop.sahkar.worker.ring;

import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.proto.HiddenCodec;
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
import coop.sahkar.worker.engine.StageInbox;
import coop.sahkar.worker.engine.StageMessage;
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
 * One dialled link, from the dial to the break; never used again after that. Messages wait in a
 * bounded queue until the peer has welcomed the link, and while the network takes no more.
 */
final class OutboundLink {
    private static final Logger log = LoggerFactory.getLogger(OutboundLink.class);

    /** Where a link stands. */
    private enum State {
        /** The peer has not answered the hello yet; messages wait. */
        DIALLING,
        /** The peer has welcomed the link and said in which codec frames travel. */
        OPEN,
        /** It is over; nothing is sent any more. */
        BROKEN
    }

    private final Time time;
    private final PeerAddress peer;
    private final RingOptions options;
    private final RingCounters counters;
    private final BiConsumer<OutboundLink, String> onBroken;

    // All below: guarded by this.
    private final Queue<AddressedMessage> queue = new ArrayDeque<>();
    private long queuedBytes;
    private CompletableFuture<@Nullable Void> flushed = CompletableFuture.completedFuture(null);
    private State state = State.DIALLING;
    private HiddenCodec codec = HiddenCodec.F32;
    private boolean offersF16;
    private boolean welcomed;
    private boolean carriesKv;
    private @Nullable SocketLink socket;

    /**
     * @param onBroken told once, with the reason, when the link breaks by itself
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

    /** In which codec frames travel; F32 until the peer has said. */
    synchronized HiddenCodec codec() {
        return codec;
    }

    /** Whether messages wait. */
    synchronized boolean backedUp() {
        return !queue.isEmpty();
    }

    /** Whether the peer ever welcomed the link. */
    synchronized boolean wasOpen() {
        return welcomed;
    }

    /**
     * Dials and says hello.
     *
     * @param codecs the first is preferred; F32 is always offered
     * @param tls encrypts the link; null in the open
     */
    void dial(
            RingEventLoop loop,
            PolledLinks lent,
            InetSocketAddress address,
            List<HiddenCodec> codecs,
            @Nullable SslContext tls) {
        SocketLink link = new SocketLink(options, lent, time);
        synchronized (this) {
            if (state != State.DIALLING) {
                return;
            }
            offersF16 = codecs.getFirst() == HiddenCodec.F16;
        }
        link.own(new Connection());
        loop.dial(
                address,
                dialTimeoutMillis(),
                time.stretch(NodeTls.HANDSHAKE_MILLIS),
                tls,
                link,
                failure -> dialled(link, failure));
    }

    private void dialled(SocketLink link, @Nullable Throwable failure) {
        if (failure != null) {
            fail(String.valueOf(failure.getMessage()));
            return;
        }
        LinkHello.Builder hello =
                LinkHello.newBuilder()
                        .setProtocol(ProtocolVersions.ours())
                        .setWorkerId(options.workerId());
        synchronized (this) {
            if (state != State.DIALLING) {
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

    /** Sends or queues; does nothing on a broken link, whose breaking was told already. */
    void send(AddressedMessage message) {
        String overflow;
        synchronized (this) {
            carriesKv |= message.message() instanceof StageMessage.KvChunk;
            switch (state) {
                case BROKEN -> {
                    return;
                }
                case OPEN -> {
                    if (queue.isEmpty() && socket != null && socket.ready()) {
                        write(message);
                        return;
                    }
                }
                case DIALLING -> {}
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
            return "%d messages (%d bytes) wait for it, which is as much as may"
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
        while (state == State.OPEN && !queue.isEmpty() && socket != null && socket.ready()) {
            AddressedMessage message = queue.remove();
            queuedBytes -= RingMessageEncoder.queuedBytes(message.message());
            write(message);
        }
        if (queue.isEmpty()) {
            flushed.complete(null);
        }
    }

    long dialTimeoutMillis() {
        return time.stretch(options.dialTimeoutMillis());
    }

    /** Breaks the link if the peer has not welcomed it. */
    void dialTimedOut() {
        boolean waiting;
        synchronized (this) {
            waiting = state == State.DIALLING;
        }
        if (waiting) {
            fail("it did not answer within %d ms".formatted(dialTimeoutMillis()));
        }
    }

    /** Whether it goes to a worker whose certificate counts no more. */
    boolean isTo(Revocations revocations) {
        SocketLink link = socket();
        return link != null && link.peer().filter(revocations::revoked).isPresent();
    }

    /** Breaks the link and tells. */
    void fail(String reason) {
        if (end()) {
            counters.brokenLinks.increment();
            abandon();
            onBroken.accept(this, reason);
        }
    }

    /** How long closing waits for the peer; stretched where it could lose a KV cache. */
    synchronized long closeMillis() {
        return carriesKv ? time.stretch(RingOptions.CLOSE_MILLIS) : RingOptions.CLOSE_MILLIS;
    }

    /**
     * Waits for the queue to empty if the link has carried a KV cache. A leaving worker closes
     * right after its last transfer, perhaps while the link is still being dialled.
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
            pending.get(closeMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException e) {
            log.info("The KV cache for {} was not sent in time and will be recomputed", peer);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Ends the link in order: what is on its way still arrives. Tells nobody. */
    @Nullable ChannelFuture close() {
        if (!end()) {
            return null;
        }
        SocketLink link = socket();
        return link == null ? null : link.finish();
    }

    private synchronized boolean end() {
        if (state == State.BROKEN) {
            return false;
        }
        state = State.BROKEN;
        queue.clear();
        queuedBytes = 0;
        flushed.complete(null);
        return true;
    }

    private void abandon() {
        SocketLink dead = socket();
        if (dead != null) {
            dead.abort();
        }
    }

    private void welcomed(LinkWelcome welcome) {
        Optional<Problem> versions = ProtocolVersions.check(welcome.getProtocol(), peer.toString());
        Optional<HiddenCodec> chosen = Wire.fromWire(welcome.getCodec());
        if (versions.isPresent()) {
            fail(versions.get().message());
        } else if (!welcome.getWorkerId().equals(peer.workerId())) {
            fail("another worker answers there: " + shortened(welcome.getWorkerId()));
        } else if (chosen.isEmpty() || (chosen.get() == HiddenCodec.F16 && !offersF16)) {
            fail("it chose a codec that was not offered");
        } else {
            synchronized (this) {
                if (state != State.DIALLING) {
                    return;
                }
                state = State.OPEN;
                welcomed = true;
                codec = chosen.get();
            }
            drain();
        }
    }

    private static String shortened(String text) {
        return text.substring(0, Math.min(text.length(), 64));
    }

    /** What happens on the connection. */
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
                case WELCOME -> welcomed(reply.getWelcome());
                case REFUSED -> fail("it refused the link: " + reply.getRefused().getMessage());
                case MESSAGE_NOT_SET -> fail("it answered in a way not known here");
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
            fail("it answered in a way not known here: " + violation.getMessage());
        }

        @Override
        public void onEnd(String reason) {
            fail(reason);
        }

        @Override
        public @Nullable StageInbox borrower() {
            return null; // nothing but the welcome is read here
        }
    }

    private synchronized @Nullable SocketLink socket() {
        return socket;
    }
}
