package coop.sahkar.base.net;

import coop.sahkar.proto.BandwidthPacer;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.time.Time;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ClientStreamTracer;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.channel.ChannelDuplexHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelPipeline;
import io.grpc.netty.shaded.io.netty.channel.ChannelPromise;
import io.grpc.netty.shaded.io.netty.handler.traffic.GlobalTrafficShapingHandler;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/**
 * The network traffic of one worker, in both directions, and its upload limit. Thread-safe.
 *
 * <p>Hidden states are delayed only if they alone exceed the limit, since a client waits for them.
 * Layers for other workers get the rate that is left.
 */
public final class Traffic {
    /** The headers of one small gRPC message, from HTTP/2 to IP, and its acknowledgement. */
    private static final int MESSAGE_OVERHEAD_BYTES = 140;

    /** A relay carries connections that are counted where they end. */
    private static final String RELAY_SERVICE = "sahkar.v1.Relay";

    private static final int SLICES_PER_SECOND = 10;
    private static final long SLICE_MILLIS = 1_000 / SLICES_PER_SECOND;

    private final long uploadBytesPerSecond;
    private final Time time;
    private final LongAdder bytes = new LongAdder();
    private final BandwidthPacer pacer =
            new BandwidthPacer(TimeUnit.MILLISECONDS.toNanos(SLICE_MILLIS));
    private @Nullable GlobalTrafficShapingHandler shaper; // guarded by this

    /**
     * Creates a counter at zero.
     *
     * @param uploadBytesPerSecond 0 for no limit
     */
    public Traffic(long uploadBytesPerSecond, Time time) {
        this.uploadBytesPerSecond = uploadBytesPerSecond;
        this.time = time;
    }

    /** The bytes sent and received so far. */
    public long bytes() {
        return bytes.sum();
    }

    /** Counts bytes that passed through no counted connection. */
    public void add(long count) {
        bytes.add(count);
    }

    /** Counts a connection that a peer has opened. */
    public void onInbound(ChannelPipeline pipeline) {
        pipeline.addFirst(new Counter(1));
    }

    /** Counts a link that sends hidden states to a peer, and applies the upload limit to it. */
    public void onOutbound(ChannelPipeline pipeline) {
        pipeline.addFirst(new Counter(1));
        limitUpload(pipeline);
    }

    /** Applies the upload limit to a connection that is counted already. */
    public synchronized void limitUpload(ChannelPipeline pipeline) {
        if (uploadBytesPerSecond > 0) {
            pipeline.addFirst(new Slicer());
            if (shaper == null) {
                shaper =
                        new GlobalTrafficShapingHandler(
                                pipeline.channel().eventLoop(),
                                uploadBytesPerSecond,
                                0,
                                SLICE_MILLIS);
            }
            pipeline.addFirst(shaper);
        }
    }

    /**
     * Stops counting and limiting a connection, because it carries calls that are counted and
     * limited where they end.
     */
    public static void exempt(ChannelPipeline pipeline) {
        pipeline.toMap().values().stream()
                .filter(handler ->
                        handler instanceof Counter
                                || handler instanceof Slicer
                                || handler instanceof GlobalTrafficShapingHandler)
                .forEach(pipeline::remove);
    }

    /** Cancels out the inbound end of a link from this worker to itself, which uses no network. */
    public void onLinkToSelf(ChannelPipeline pipeline) {
        pipeline.addFirst(new Counter(-1));
    }

    /** The largest piece of a layer to send at once, so that hidden states never queue for long. */
    public int maxChunkBytes() {
        return uploadBytesPerSecond == 0
                ? Limits.MAX_TENSOR_CHUNK_BYTES
                : Math.clamp(
                        uploadBytesPerSecond / SLICES_PER_SECOND, 1, Limits.MAX_TENSOR_CHUNK_BYTES);
    }

    /** Blocks until the upload limit allows a piece of a layer to be sent. */
    public void awaitUpload(int count) {
        if (uploadBytesPerSecond > 0) {
            time.park(
                    pacer.consume(count, uploadBytesPerSecond, time.nanoTime()),
                    TimeUnit.NANOSECONDS);
        }
    }

    /** Returns an interceptor that counts this worker's gRPC calls. */
    public ClientInterceptor callCounter() {
        ClientStreamTracer.Factory tracers =
                new ClientStreamTracer.Factory() {
                    @Override
                    public ClientStreamTracer newClientStreamTracer(
                            ClientStreamTracer.StreamInfo info, Metadata headers) {
                        return new CallCounter();
                    }
                };
        return new ClientInterceptor() {
            @Override
            public <Q, A> ClientCall<Q, A> interceptCall(
                    MethodDescriptor<Q, A> method, CallOptions options, Channel next) {
                boolean relayed = RELAY_SERVICE.equals(method.getServiceName());
                return next.newCall(
                        method, relayed ? options : options.withStreamTracerFactory(tracers));
            }
        };
    }

    private final class CallCounter extends ClientStreamTracer {
        @Override
        public void outboundMessage(int sequence) {
            add(MESSAGE_OVERHEAD_BYTES);
        }

        @Override
        public void inboundMessage(int sequence) {
            add(MESSAGE_OVERHEAD_BYTES);
        }

        @Override
        public void outboundWireSize(long count) {
            add(count);
        }

        @Override
        public void inboundWireSize(long count) {
            add(count);
        }
    }

    private final class Counter extends ChannelDuplexHandler {
        private final int sign;

        Counter(int sign) {
            this.sign = sign;
        }

        @Override
        public void channelRead(ChannelHandlerContext ctx, Object message) {
            count(message);
            ctx.fireChannelRead(message);
        }

        @Override
        public void write(ChannelHandlerContext ctx, Object message, ChannelPromise promise) {
            count(message);
            var _ = ctx.write(message, promise);
        }

        private void count(Object message) {
            if (message instanceof ByteBuf buffer) {
                add((long) sign * buffer.readableBytes());
            }
        }
    }

    /**
     * Splits writes for the shaper. It would send a large one at once and then stay silent for so
     * long that the peer takes the link for broken.
     */
    private final class Slicer extends ChannelDuplexHandler {
        @Override
        public void write(ChannelHandlerContext ctx, Object message, ChannelPromise promise) {
            if (message instanceof ByteBuf buffer) {
                long _ =
                        pacer.consume(
                                buffer.readableBytes(), uploadBytesPerSecond, time.nanoTime());
                while (buffer.readableBytes() > maxChunkBytes()) {
                    var _ = ctx.write(buffer.readRetainedSlice(maxChunkBytes()));
                }
            }
            var _ = ctx.write(message, promise);
        }
    }
}
