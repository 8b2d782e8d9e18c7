package coop.sahkar.worker.ring;

import com.google.protobuf.MessageLite;
import coop.sahkar.proto.NetworkErrors;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.NodeTls;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.buffer.Unpooled;
import io.grpc.netty.shaded.io.netty.channel.ChannelDuplexHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelFuture;
import io.grpc.netty.shaded.io.netty.channel.ChannelFutureListener;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelPipeline;
import io.grpc.netty.shaded.io.netty.channel.ChannelPromise;
import io.grpc.netty.shaded.io.netty.channel.socket.SocketChannel;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslHandler;
import io.grpc.netty.shaded.io.netty.util.ReferenceCountUtil;
import java.nio.ByteBuffer;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * One end of a connection between two workers. Carries messages framed by {@link MessageFramer} and
 * delivers one per {@link #request}. Without a request the socket is not read, so TCP applies
 * backpressure to the sender.
 */
final class SocketLink extends ChannelDuplexHandler {
    /** Sent by the connecting worker before its hello. The last byte is the protocol version. */
    static final byte[] PREFACE = {'S', 'A', 'H', 'K', 'A', 'R', 0, 1};

    private static final long MAX_PENDING_BYTES = 1024 * 1024;

    /** Three packets after a lost one make TCP resend it at once, instead of after a timeout. */
    private static final int TRAILING_PACKETS = 3;

    private static final long TRAILING_INTERVAL_MILLIS = 5;

    /** After a silence of 200 ms plus a round trip, TCP starts slowly again. */
    private static final long WARM_INTERVAL_MILLIS = 150;

    /** Covers the pause between two frames on the slowest rings. */
    private static final int WARM_PACKETS = 20;

    /** Receives the events of a link. */
    interface Owner {
        /** Delivers a requested message. Called on any thread, but never concurrently. */
        void onMessage(byte[] message);

        /** Called when pending bytes have been written and more may be sent. */
        default void onReady() {}

        /** Called on a framing error. The owner must close the link. */
        void onViolation(LinkViolation violation);

        /** Called once when the connection has ended. */
        default void onEnd(String reason) {}
    }

    private final Time time;
    private final RingOptions options;
    private final Object writeLock = new Object();
    private long pendingBytes; // guarded by writeLock
    private boolean closing; // guarded by writeLock
    private volatile long lastWriteNanos;
    private final AtomicLong lastFollowedMessage = new AtomicLong();

    private final MessageFramer decoder =
            new MessageFramer(); // guarded by this, like the fields below
    private boolean messageRequested;
    private boolean delivering;
    private boolean ended;
    private boolean readRequested;
    private int unreadPrefaceBytes;
    private long lastReadNanos;

    private volatile @Nullable Owner owner;
    private volatile @Nullable ChannelHandlerContext context;
    private volatile String endReason = "it closed the link";

    SocketLink(RingOptions options, Time time) {
        this.time = time;
        this.options = options;
        this.lastWriteNanos = time.nanoTime();
        this.lastReadNanos = lastWriteNanos;
    }

    /** Sets the receiver of events. Must be called before sending or requesting a message. */
    void setOwner(Owner newOwner) {
        owner = newOwner;
    }

    @Override
    public void handlerAdded(ChannelHandlerContext ctx) {
        context = ctx;
        ctx.channel().config().setAutoRead(false);
        long intervalMillis = Math.max(1, options.keepAliveMillis() / 2);
        Runnable keepAlive = () -> ctx.executor().execute(this::keepAlive);
        cancelOnClose(
                ctx,
                time.timer()
                        .scheduleWithFixedDelay(
                                keepAlive, intervalMillis, intervalMillis, TimeUnit.MILLISECONDS));
    }

    /** Uses the close future, because a channel that fails to connect never becomes inactive. */
    private static void cancelOnClose(ChannelHandlerContext ctx, Future<?> task) {
        var _ = ctx.channel().closeFuture().addListener(_ -> task.cancel(false));
    }

    /** Returns the identity in the peer's certificate; empty on a plaintext link. */
    Optional<NodeName> peer() {
        ChannelHandlerContext ctx = context;
        SslHandler ssl = ctx == null ? null : ctx.pipeline().get(SslHandler.class);
        return ssl == null ? Optional.empty() : NodeTls.peer(ssl.engine().getSession());
    }

    /** Requests delivery of one message. */
    void request() {
        synchronized (this) {
            messageRequested = true;
        }
        deliver();
    }

    private void deliver() {
        synchronized (this) {
            if (delivering) {
                return;
            }
            delivering = true;
        }
        while (true) {
            byte[] message;
            synchronized (this) {
                message = messageRequested && !ended ? nextOrStartReading() : null;
                if (message == null) {
                    delivering = false;
                    return;
                }
                messageRequested = false;
            }
            Owner currentOwner = owner;
            if (currentOwner != null) {
                currentOwner.onMessage(message);
            }
        }
    }

    private byte @Nullable [] nextOrStartReading() {
        try {
            byte[] message = decoder.next();
            if (message == null) {
                startReading();
            }
            return message;
        } catch (LinkViolation violation) {
            ended = true;
            Owner currentOwner = owner;
            ChannelHandlerContext ctx = context;
            if (currentOwner != null && ctx != null) {
                ctx.executor().execute(() -> currentOwner.onViolation(violation));
            }
            return null;
        }
    }

    private void startReading() {
        ChannelHandlerContext ctx = context;
        if (ctx != null && !readRequested) {
            readRequested = true;
            lastReadNanos = time.nanoTime(); // the peer's timeout runs only while reading
            ctx.read();
        }
    }

    @Override
    public void channelRead(ChannelHandlerContext ctx, Object message) {
        ByteBuf bytes = (ByteBuf) message;
        try {
            synchronized (this) {
                int skipped = Math.min(unreadPrefaceBytes, bytes.readableBytes());
                unreadPrefaceBytes -= skipped;
                decoder.append(bytes.skipBytes(skipped));
                lastReadNanos = time.nanoTime();
                if (ended) {
                    decoder.clear();
                }
            }
        } finally {
            bytes.release();
        }
    }

    @Override
    public void channelReadComplete(ChannelHandlerContext ctx) {
        synchronized (this) {
            readRequested = false;
        }
        deliver();
    }

    /** Returns false if too many bytes are pending; {@link Owner#onReady} is then called later. */
    boolean isWritable() {
        return pendingBytes() < MAX_PENDING_BYTES;
    }

    /** The bytes that wait for the kernel to take them, mostly in direct buffers. */
    long pendingBytes() {
        synchronized (writeLock) {
            return pendingBytes;
        }
    }

    /** Sends a message. Thread-safe; messages are sent in call order. */
    void send(MessageLite message) {
        int size = message.getSerializedSize();
        ByteBuffer bytes = ByteBuffer.allocate(size + MessageFramer.HEADER_BYTES);
        MessageFramer.write(message, size, bytes);
        write(bytes.flip());
    }

    /** Follows the last message with a few keepalives, unless another message does that first. */
    void sendTrailingPackets() {
        scheduleTrailingPacket(lastFollowedMessage.incrementAndGet(), 0);
    }

    private void scheduleTrailingPacket(long message, int sent) {
        if (sent < TRAILING_PACKETS + WARM_PACKETS) {
            Runnable send =
                    () -> {
                        if (lastFollowedMessage.get() == message) {
                            write(ByteBuffer.allocate(MessageFramer.HEADER_BYTES));
                            scheduleTrailingPacket(message, sent + 1);
                        }
                    };
            var _ =
                    time.timer()
                            .schedule(
                                    send,
                                    sent < TRAILING_PACKETS
                                            ? TRAILING_INTERVAL_MILLIS
                                            : WARM_INTERVAL_MILLIS,
                                    TimeUnit.MILLISECONDS);
        }
    }

    /** True if the connection has been established and has not ended. */
    boolean isActive() {
        ChannelHandlerContext ctx = context;
        return ctx != null && ctx.channel().isActive();
    }

    ChannelPipeline pipeline() {
        return Objects.requireNonNull(context).pipeline();
    }

    /** For an accepted connection on a port that serves nothing but links. */
    synchronized void skipPreface() {
        unreadPrefaceBytes = PREFACE.length;
    }

    void sendPreface() {
        write(ByteBuffer.wrap(PREFACE));
    }

    /**
     * Queues a write as a task even on the network thread, where a direct write would overtake the
     * writes that other threads have queued.
     */
    private void write(ByteBuffer bytes) {
        ChannelHandlerContext ctx = context;
        synchronized (writeLock) {
            if (ctx == null || closing) {
                return;
            }
            lastWriteNanos = time.nanoTime();
            pendingBytes += bytes.remaining();
            try {
                ctx.executor().execute(() -> writeAndFlush(ctx, bytes));
            } catch (RejectedExecutionException e) {
                closing = true; // the event loop has shut down and closed the channel
            }
        }
    }

    private void writeAndFlush(ChannelHandlerContext ctx, ByteBuffer bytes) {
        int count = bytes.remaining();
        var _ = ctx.writeAndFlush(Unpooled.wrappedBuffer(bytes)).addListener(_ -> onWritten(count));
    }

    private void onWritten(int bytes) {
        synchronized (writeLock) {
            pendingBytes -= bytes;
        }
        Owner currentOwner = owner;
        if (currentOwner != null) {
            currentOwner.onReady();
        }
    }

    /** Closes the link after all sent messages have been written. */
    ChannelFuture closeGracefully() {
        ChannelHandlerContext ctx = context;
        if (ctx == null) {
            throw new IllegalStateException("a link that was never connected cannot finish");
        }
        synchronized (writeLock) {
            closing = true;
        }
        synchronized (this) {
            ended = true;
        }
        ctx.executor().execute(() -> shutDown(ctx));
        return ctx.channel().closeFuture();
    }

    /** Keeps reading and discarding input: closing with unread bytes would lose data in flight. */
    private void shutDown(ChannelHandlerContext ctx) {
        var _ =
                ctx.writeAndFlush(Unpooled.EMPTY_BUFFER)
                        .addListener(
                                (ChannelFutureListener)
                                        done -> {
                                            if (done.channel() instanceof SocketChannel socket
                                                    && socket.isActive()) {
                                                var _ = socket.shutdownOutput();
                                            }
                                        });
        ctx.channel().config().setAutoRead(true);
        long closeMillis = time.stretch(RingOptions.CLOSE_TIMEOUT_MILLIS);
        cancelOnClose(ctx, time.timer().schedule(this::abort, closeMillis, TimeUnit.MILLISECONDS));
    }

    /** Closes the link immediately. */
    void abort() {
        ChannelHandlerContext ctx = context;
        if (ctx != null) {
            var _ = ctx.close();
        }
    }

    /** Sends a keepalive if one is due, and aborts the link if the peer has timed out. */
    private void keepAlive() {
        long now = time.nanoTime();
        if (now - lastWriteNanos > TimeUnit.MILLISECONDS.toNanos(options.keepAliveMillis() / 2)) {
            write(ByteBuffer.allocate(MessageFramer.HEADER_BYTES));
        }
        long timeoutMillis =
                time.stretch((long) options.keepAliveMillis() + options.keepAliveTimeoutMillis());
        boolean silent;
        synchronized (this) {
            silent =
                    readRequested
                            && !ended
                            && now - lastReadNanos > TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
        }
        if (silent) {
            endReason = "it has been silent for %d ms".formatted(timeoutMillis);
            abort();
        }
    }

    /** Rejects writes from later handlers in the pipeline. */
    @Override
    public void write(ChannelHandlerContext ctx, Object message, ChannelPromise promise) {
        ReferenceCountUtil.release(message);
        var _ =
                promise.setFailure(
                        new IllegalStateException("the connection is in use as a ring link"));
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext ctx, Throwable cause) {
        endReason = "the connection broke (" + NetworkErrors.describe(cause) + ")";
        var _ = ctx.close();
    }

    @Override
    public void channelInactive(ChannelHandlerContext ctx) {
        synchronized (this) {
            ended = true;
        }

        Owner currentOwner = owner;
        if (currentOwner != null) {
            currentOwner.onEnd(endReason);
        }
    }
}
