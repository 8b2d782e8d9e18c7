package coop.sahkar.worker.ring;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.UnsafeByteOperations;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.Revocations;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.HiddenCodecMessage;
import coop.sahkar.proto.v1.LinkAck;
import coop.sahkar.proto.v1.LinkHello;
import coop.sahkar.proto.v1.LinkReply;
import coop.sahkar.proto.v1.LinkSignal;
import coop.sahkar.proto.v1.LinkWelcome;
import coop.sahkar.proto.v1.RingMessage;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * An inbound link from another worker, from its hello to its end. Messages are read one at a time;
 * while a stage's mailbox is full no more are requested, so TCP applies backpressure to the sender.
 */
final class InboundLink implements SocketLink.Owner {
    private static final Logger log = LoggerFactory.getLogger(InboundLink.class);

    private final InboundLinks service;
    private final SocketLink socket;
    private final Queue<Delivery> undelivered = new ArrayDeque<>(); // guarded by this
    private final FragmentAssembler fragments = new FragmentAssembler();
    private @Nullable HiddenCodec codec;
    private volatile @Nullable String sender;
    private boolean ended; // guarded by this

    /** True from the hello of a standby connection until its sender activates it. */
    private volatile boolean standby;

    private volatile boolean activationReceived;

    /** Runs when this link has ended; lets the connection to which it has moved be read. */
    private @Nullable Runnable successor; // guarded by this

    InboundLink(InboundLinks service, SocketLink socket) {
        this.service = service;
        this.socket = socket;
    }

    /** Starts reading and schedules the hello timeout. */
    void start() {
        socket.setOwner(this);
        socket.request();
        abortUnless(() -> sender != null, service.helloTimeoutMillis());
    }

    private void abortUnless(BooleanSupplier condition, long timeoutMillis) {
        Runnable check =
                () -> {
                    if (!condition.getAsBoolean()) {
                        socket.abort();
                    }
                };
        try {
            var _ = service.scheduler().schedule(check, timeoutMillis, TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException e) {
            socket.abort(); // this worker is closing
        }
    }

    @Override
    public void onMessage(byte[] bytes) {
        try {
            RingMessage message = parse(UnsafeByteOperations.unsafeWrap(bytes));
            HiddenCodec linkCodec = codec;
            String senderId = sender;
            if (linkCodec == null || senderId == null) {
                onHello(message);
                return;
            }
            if (message.getWantAck()) {
                if (!socket.isWritable()) {
                    throw new LinkViolation(
                            "Worker %s does not read its acknowledgements.".formatted(senderId));
                }
                LinkAck ack = LinkAck.newBuilder().setReceivedNanos(service.nanoTime()).build();
                socket.send(LinkReply.newBuilder().setAck(ack).build());
            }
            if (standby || message.getSignal() == LinkSignal.LINK_SIGNAL_MOVED) {
                onMove(message.getSignal(), senderId);
                return;
            }
            if (message.hasFragment()) {
                ByteString complete = fragments.add(message.getFragment());
                if (complete == null) {
                    socket.request();
                    return;
                }
                message = parse(complete);
            }
            List<Delivery> deliveries = service.adapter().read(message, senderId, linkCodec);
            service.counters().received.add(message.hasSignal() ? 0 : 1);
            synchronized (this) {
                undelivered.addAll(deliveries);
            }
            deliver();
        } catch (LinkViolation violation) {
            reject(violation.problem());
        }
    }

    private void onMove(LinkSignal signal, String senderId) throws LinkViolation {
        if (!standby) {
            socket.abort();
            end(null);
            return;
        }
        boolean afterMove = signal == LinkSignal.LINK_SIGNAL_ACTIVATE_AFTER_MOVE;
        if (!afterMove && signal != LinkSignal.LINK_SIGNAL_ACTIVATE) {
            throw new LinkViolation(
                    "Worker %s used a standby connection without activating it."
                            .formatted(senderId));
        }
        activationReceived = true;
        InboundLink previous = afterMove ? service.find(senderId) : null;
        if (previous == null || !previous.runAfterEnd(() -> activate(senderId))) {
            activate(senderId);
        }
    }

    private void activate(String senderId) {
        standby = false;
        if (!socket.isActive()) {
            service.onLinkEnded(senderId, this, "its direct connection was closed");
        } else if (service.register(senderId, this)) {
            socket.request();
        } else {
            reject(linkLimitReached().problem());
        }
    }

    /** Returns false if the link has already ended or has a successor. */
    private synchronized boolean runAfterEnd(Runnable action) {
        if (ended || successor != null) {
            return false;
        }
        successor = action;
        return true;
    }

    private LinkViolation linkLimitReached() {
        return new LinkViolation(
                Problem.Kind.OVERLOADED,
                "Worker %s has reached its link limit.".formatted(service.workerId()));
    }

    /**
     * Malformed bytes parse as an empty message, so the sender is rejected as for any violation.
     */
    private static RingMessage parse(ByteString bytes) {
        try {
            return RingMessage.parseFrom(bytes);
        } catch (InvalidProtocolBufferException e) {
            return RingMessage.getDefaultInstance();
        }
    }

    private void onHello(RingMessage message) throws LinkViolation {
        if (!message.hasHello()) {
            throw new LinkViolation("A link must begin with a hello.");
        }
        LinkHello hello = message.getHello();
        String id = hello.getWorkerId();
        if (id.isEmpty() || id.length() > Limits.MAX_WORKER_ID) {
            throw new LinkViolation(
                    "A worker id must have 1 to %d characters.".formatted(Limits.MAX_WORKER_ID));
        }
        Optional<Problem> versionProblem =
                ProtocolVersions.check(hello.getProtocol(), "worker " + id);
        if (versionProblem.isPresent()) {
            throw new LinkViolation(versionProblem.get());
        }
        checkCertificateIdentity(id);
        if (hello.getDialBack()) {
            sender = id;
            service.onDialBack(id, socket);
            return;
        }
        HiddenCodec chosen = chooseCodec(hello);
        standby = hello.getStandby();
        boolean tunnel = standby && hello.getTunnel();
        if (standby) {
            // The sender may first wait for its relayed connection to be welcomed.
            abortUnless(() -> tunnel || activationReceived, 2 * service.helloTimeoutMillis());
        } else if (!service.register(id, this)) {
            throw linkLimitReached();
        }
        codec = chosen;
        sender = id;
        socket.send(
                LinkReply.newBuilder()
                        .setWelcome(
                                LinkWelcome.newBuilder()
                                        .setProtocol(ProtocolVersions.ours())
                                        .setWorkerId(service.workerId())
                                        .setCodec(Wire.toWire(chosen))
                                        .setPipelining(true) // which 0.4.0 reads
                                        .setTunnel(tunnel)
                                        .setLevel(LinkOffer.LEVEL))
                        .build());
        if (tunnel) {
            service.serve(new DirectTunnel(socket));
        } else {
            socket.request();
        }
    }

    /** With TLS, the id in the hello must match the peer's certificate. */
    private void checkCertificateIdentity(String id) throws LinkViolation {
        NodeName certified = socket.peer().orElse(null);
        if (certified != null && !(certified.role() == Role.WORKER && certified.id().equals(id))) {
            throw new LinkViolation(
                    Problem.Kind.UNAUTHORIZED,
                    "A peer claiming to be worker %s presented the certificate of %s."
                            .formatted(id, certified));
        }
    }

    private static HiddenCodec chooseCodec(LinkHello hello) throws LinkViolation {
        if (hello.getF16WithF32Fallback()) {
            return HiddenCodec.F16;
        }
        if (hello.getCodecsList().contains(HiddenCodecMessage.HIDDEN_CODEC_F32)) {
            return HiddenCodec.F32;
        }
        throw new LinkViolation("None of the offered codecs is supported; offer F32.");
    }

    /** Delivers pending messages and requests more once all are accepted. */
    private void deliver() {
        synchronized (this) {
            while (!ended && !undelivered.isEmpty()) {
                if (!undelivered.peek().offer()) {
                    service.counters().fullMailboxes.increment();
                    deliverLater();
                    return;
                }
                undelivered.remove();
            }
            if (ended) {
                return;
            }
        }
        socket.request();
    }

    private void deliverLater() {
        try {
            var _ =
                    service.scheduler()
                            .schedule(
                                    this::deliver,
                                    RingOptions.MAILBOX_RETRY_MILLIS,
                                    TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException e) {
            undelivered.clear(); // this worker is closing
        }
    }

    /** Ends the link because the peer broke the protocol. */
    private void reject(Problem problem) {
        log.info("Link refused: {}", problem.message());
        service.counters().violations.increment();
        socket.send(LinkReply.newBuilder().setRefused(Wire.toWire(problem)).build());
        var _ = socket.closeGracefully();
        end(problem.message());
    }

    /** True if the peer's certificate has been revoked. */
    boolean isRevoked(Revocations revocations) {
        return socket.peer().filter(revocations::revoked).isPresent();
    }

    /** Aborts the link because the peer's certificate was revoked. */
    void closeRevoked() {
        socket.abort();
        end("its certificate is revoked");
    }

    /** Aborts the link because a newer one from the same worker replaces it. */
    void closeReplaced() {
        socket.abort();
        end("it reconnected");
    }

    @Override
    public void onViolation(LinkViolation violation) {
        reject(violation.problem());
    }

    @Override
    public void onEnd(String reason) {
        end(reason);
    }

    /** Ends the link gracefully because this worker is closing. */
    void close() {
        var _ = socket.closeGracefully();
        end("this worker is closing");
    }

    /**
     * Ends the link.
     *
     * @param reason null if it has moved, so that nothing is lost
     */
    private void end(@Nullable String reason) {
        Runnable next;
        synchronized (this) {
            if (ended) {
                return;
            }
            ended = true;
            undelivered.clear();
            next = successor;
        }
        String id = sender;
        if (id != null && codec != null && !standby) {
            service.onLinkEnded(id, this, reason);
        }
        if (next != null) {
            next.run();
        }
    }
}
