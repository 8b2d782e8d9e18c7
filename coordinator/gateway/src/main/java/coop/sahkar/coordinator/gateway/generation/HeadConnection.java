package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientStreamTracer;
import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;

/**
 * The connection to a head. It counts inbound messages across all calls, because any message proves
 * that the head is alive. Thread-safe.
 */
final class HeadConnection extends Channel {
    private static final long UPLOAD_DELAY_MILLIS = 15_000;

    private final ManagedChannel channel;
    private final HeadEventLoops loops;
    private final UploadLimiter uploads = new UploadLimiter();
    private final AtomicLong receivedCount = new AtomicLong();
    private final AtomicInteger openCalls = new AtomicInteger();
    private final ClientStreamTracer.Factory tracerFactory =
            new ClientStreamTracer.Factory() {
                @Override
                public ClientStreamTracer newClientStreamTracer(
                        ClientStreamTracer.StreamInfo info, Metadata headers) {
                    openCalls.incrementAndGet();
                    return new CallTracer();
                }
            };
    private volatile boolean retired;

    HeadConnection(ManagedChannel channel, HeadEventLoops loops) {
        this.channel = channel;
        this.loops = loops;
    }

    /** Runs on the event loop, before the message is dispatched. */
    private final class CallTracer extends ClientStreamTracer {
        @Override
        public void inboundMessage(int number) {
            receivedCount.incrementAndGet();
        }

        @Override
        public void inboundTrailers(Metadata trailers) {
            receivedCount.incrementAndGet();
        }

        @Override
        public void streamClosed(Status status) {
            openCalls.decrementAndGet();
            shutDownIfUnused();
        }
    }

    UploadLimiter uploads() {
        return uploads;
    }

    /**
     * Returns how long a new call may wait behind images on a slow link, or behind the handshakes,
     * which take five round trips through the relay.
     */
    long maxDelayMillis() {
        if (uploads.isBusy()) {
            return UPLOAD_DELAY_MILLIS;
        }
        return channel.getState(false) == ConnectivityState.CONNECTING
                ? GatewayLimits.HEAD_CONNECT_MILLIS
                : 0;
    }

    /** Returns the number of messages and trailers received. */
    long receivedCount() {
        return receivedCount.get();
    }

    /** Runs a task after all currently pending reads and writes are done. */
    void whenCaughtUp(Runnable task) {
        loops.whenCaughtUp(task);
    }

    /**
     * Shuts down once its calls have ended. Until then it must carry their probes, or one failed
     * call would make the head look dead to all others.
     */
    void retire() {
        retired = true;
        shutDownIfUnused();
    }

    private void shutDownIfUnused() {
        if (retired && openCalls.get() == 0) {
            channel.shutdown();
        }
    }

    void shutdownNow() {
        channel.shutdownNow();
    }

    @Override
    public <Q, A> ClientCall<Q, A> newCall(MethodDescriptor<Q, A> method, CallOptions options) {
        return channel.newCall(method, options.withStreamTracerFactory(tracerFactory));
    }

    @Override
    public String authority() {
        return channel.authority();
    }
}
