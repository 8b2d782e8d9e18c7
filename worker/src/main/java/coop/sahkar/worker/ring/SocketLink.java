package coop.sahkar.worker.ring;

import com.google.protobuf.MessageLite;
import coop.sahkar.proto.NetworkErrors;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.worker.stage.StageInbox;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.buffer.Unpooled;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.ChannelDuplexHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelFuture;
import io.grpc.netty.shaded.io.netty.channel.ChannelFutureListener;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelPromise;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslHandler;
import io.grpc.netty.shaded.io.netty.util.ReferenceCountUtil;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.util.Optional;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * One end of a connection between two workers. Carries messages framed by {@link MessageFramer} and
 * delivers one per {@link #request}. Without a request the socket is not read, so TCP applies
 * backpressure to the sender.
 *
 * <p>Two fast paths bypass the network thread, because waking a thread takes longer than the rest
 * of a hop. A sender writes directly to the socket unless bytes are already pending. And while an
 * engine decodes a single session, it <em>polls</em> the socket itself and the network thread stops
 * reading it. Both are disabled if a handler that transforms the bytes (TLS) precedes this one.
 */
final class SocketLink extends ChannelDuplexHandler {
    /** Sent by the connecting worker before its hello. The last byte is the protocol version. */
    static final byte[] PREFACE = {'S', 'A', 'H', 'K', 'A', 'R', 0, 1};

    private static final int READ_BYTES = 32 * 1024;
    private static final int WRITE_BYTES = 32 * 1024;
    private static final long MAX_PENDING_BYTES = 1024 * 1024;

    /** Receives the events of a link. */
    interface Owner {
        /** Delivers a requested message. Called on any thread, but never concurrently. */
        void onMessage(byte[] message);

        /** Called when pending bytes have been written and more may be sent. */
        void onReady();

        /** Called on a framing error. The owner must close the link. */
        void onViolation(LinkViolation violation);

        /** Called once when the connection has ended. */
        void onEnd(String reason);

        /** Returns the stage that polls for the next message; null to use the network thread. */
        @Nullable StageInbox pollingStage();
    }

    /** Which thread reads the socket. */
    private enum ReadMode {
        /** No message is requested, so the socket is not read. */
        NONE,
        /** The network thread reads. */
        NETWORK,
        /** An engine thread polls. */
        POLLED
    }

    private final Time time;
    private final RingOptions options;
    private final PolledLinks polledLinks;
    private final Object writeLock = new Object();
    private @Nullable ByteBuffer scratch; // guarded by writeLock
    private long pendingBytes; // guarded by writeLock
    private boolean closing; // guarded by writeLock
    private volatile long lastWriteNanos;

    private final MessageFramer decoder =
            new MessageFramer(); // guarded by this, like the fields below
    private ReadMode readMode = ReadMode.NONE;
    private boolean messageRequested;
    private boolean delivering;
    private boolean ended;
    private boolean readRequested;
    private long lastReadNanos;
    private @Nullable StageInbox pollingStage;

    private volatile @Nullable Owner owner;
    private volatile @Nullable ChannelHandlerContext context;
    private volatile @Nullable SocketChannel directSocket;
    private volatile String endReason = "it closed the link";

    SocketLink(RingOptions options, PolledLinks polledLinks, Time time) {
        this.time = time;
        this.options = options;
        this.polledLinks = polledLinks;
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
        Channel channel = ctx.channel();
        channel.config().setAutoRead(false);
        if (channel.pipeline().get(SslHandler.class) == null
                && channel instanceof RingSocket socket) {
            directSocket = socket.socket();
        }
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
        if (readRequested) {
            return; // the network thread is already reading
        }
        Owner currentOwner = owner;
        StageInbox engine =
                directSocket == null || currentOwner == null ? null : currentOwner.pollingStage();
        if (engine != null) {
            readMode = ReadMode.POLLED;
            if (!engine.equals(pollingStage)) {
                pollingStage = engine;
                polledLinks.add(this);
                if (!engine.isPolling()) { // the engine stopped polling before it saw this link
                    switchToNetworkThread();
                }
            }
        } else if (readMode != ReadMode.NETWORK) {
            switchToNetworkThread();
        }
    }

    private void switchToNetworkThread() {
        if (pollingStage != null) {
            pollingStage = null;
            polledLinks.remove(this);
        }
        readMode = ReadMode.NETWORK;
        lastReadNanos = time.nanoTime(); // the socket was not being read until now
        requestRead();
    }

    private void requestRead() {
        ChannelHandlerContext ctx = context;
        if (ctx != null && !readRequested) {
            readRequested = true;
            ctx.read();
        }
    }

    synchronized boolean isPolledBy(StageInbox engine) {
        return engine.equals(pollingStage);
    }

    /** Reads from the socket on the polling engine's thread. Returns true if any bytes arrived. */
    boolean poll() {
        synchronized (this) {
            SocketChannel socket = directSocket;
            if (readMode != ReadMode.POLLED || socket == null) {
                return false;
            }
            int count;
            try {
                count = socket.read(decoder.reserve(READ_BYTES));
            } catch (IOException e) {
                count = -1; // the network thread will hit and report the same error
            }
            if (count < 0) {
                switchToNetworkThread();
            }
            if (count <= 0) {
                return false;
            }
            decoder.commit(count);
            lastReadNanos = time.nanoTime();
        }
        deliver();
        return true;
    }

    /** Returns reading to the network thread. */
    synchronized void stopPolling() {
        if (readMode == ReadMode.POLLED) {
            switchToNetworkThread();
        }
    }

    @Override
    public void channelRead(ChannelHandlerContext ctx, Object message) {
        ByteBuf bytes = (ByteBuf) message;
        try {
            synchronized (this) {
                int count = bytes.readableBytes();
                bytes.readBytes(decoder.reserve(count));
                decoder.commit(count);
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
            readMode = ReadMode.NONE;
        }
        deliver();
    }

    /** Returns false if too many bytes are pending; {@link Owner#onReady} is then called later. */
    boolean isWritable() {
        synchronized (writeLock) {
            return pendingBytes < MAX_PENDING_BYTES;
        }
    }

    /** Sends a message. Thread-safe; messages are sent in call order. */
    void send(MessageLite message) {
        int size = message.getSerializedSize();
        synchronized (writeLock) {
            ByteBuffer bytes = writeBuffer(size + MessageFramer.HEADER_BYTES);
            MessageFramer.write(message, size, bytes);
            write(bytes.flip());
        }
    }

    private ByteBuffer writeBuffer(int bytes) {
        if (bytes > WRITE_BYTES) {
            return ByteBuffer.allocate(bytes);
        }
        ByteBuffer buffer = scratch;
        if (buffer == null) {
            buffer = ByteBuffer.allocate(WRITE_BYTES);
            scratch = buffer;
        }
        return buffer.clear();
    }

    void sendPreface() {
        synchronized (writeLock) {
            write(ByteBuffer.wrap(PREFACE));
        }
    }

    private void write(ByteBuffer bytes) {
        ChannelHandlerContext ctx = context;
        if (ctx == null || closing) {
            return;
        }
        lastWriteNanos = time.nanoTime();
        SocketChannel socket = directSocket;
        if (socket != null && pendingBytes == 0) {
            try {
                socket.write(bytes);
            } catch (IOException e) {
                endReason = "the connection broke (" + NetworkErrors.describe(e) + ")";
                var _ = ctx.close();
                return;
            }
        }
        if (bytes.hasRemaining()) {
            int remaining = bytes.remaining();
            pendingBytes += remaining;
            var _ =
                    ctx.writeAndFlush(Unpooled.copiedBuffer(bytes))
                            .addListener(_ -> onWritten(remaining));
        }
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
            readMode = ReadMode.NONE;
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
                                            if (done.channel() instanceof RingSocket socket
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
            synchronized (writeLock) {
                write(ByteBuffer.allocate(MessageFramer.HEADER_BYTES));
            }
        }
        long timeoutMillis =
                time.stretch((long) options.keepAliveMillis() + options.keepAliveTimeoutMillis());
        boolean silent;
        synchronized (this) {
            silent =
                    readMode == ReadMode.NETWORK
                            && now - lastReadNanos > TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
            boolean pollingStalled =
                    now - lastReadNanos > TimeUnit.MILLISECONDS.toNanos(options.keepAliveMillis());
            if (readMode == ReadMode.POLLED && pollingStalled) {
                switchToNetworkThread();
            }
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
            if (pollingStage != null) {
                pollingStage = null;
                polledLinks.remove(this);
            }
        }

        Owner currentOwner = owner;
        if (currentOwner != null) {
            currentOwner.onEnd(endReason);
        }
    }
}
