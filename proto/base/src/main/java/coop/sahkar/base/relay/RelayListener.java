package coop.sahkar.base.relay;

import coop.sahkar.base.Backoff;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.OfferAccepted;
import coop.sahkar.proto.v1.RelayAnswer;
import coop.sahkar.proto.v1.RelayCall;
import coop.sahkar.proto.v1.RelayChunk;
import io.grpc.Channel;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.stub.ClientCallStreamObserver;
import io.grpc.stub.ClientResponseObserver;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.security.SecureRandom;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Receives incoming relayed calls from one coordinator and accepts each by connecting it to the
 * worker's or publisher's own port. Reconnects until it is closed. Its state is confined to its
 * executor.
 */
public final class RelayListener {
    private static final Logger LOG = LoggerFactory.getLogger(RelayListener.class);
    private static final Backoff BACKOFF = new Backoff(200, 10_000);
    private static final int CONNECT_TIMEOUT_MILLIS = 2_000;

    private final Time time;
    private final Registration registration;
    private final String coordinator;
    private final InetSocketAddress localAddress;

    private final RelayedSockets sockets;
    private final ScheduledExecutorService executor;
    private final ManagedChannel channel;
    private final RandomGenerator jitter = new SecureRandom();
    private int failures;
    private @Nullable Future<?> retry;
    private volatile boolean closed;

    /** The part of the protocol that differs between workers and publishers. */
    public interface Registration {
        /** Opens the stream of incoming calls. */
        void open(Channel channel, StreamObserver<RelayCall> calls);

        /** Returns the id and token with which calls are accepted. */
        RelayAnswer.Builder credentials();

        default void onAccepted(OfferAccepted accepted) {}

        default void onLost(Status status) {}
    }

    public RelayListener(
            Registration registration,
            String coordinator,
            InetSocketAddress localAddress,
            RelayedSockets sockets,
            ScheduledExecutorService executor,
            Time time) {
        this.time = time;
        this.registration = registration;
        this.coordinator = coordinator;
        this.localAddress = localAddress;

        this.sockets = sockets;
        this.executor = executor;
        this.channel = sockets.channel(coordinator);
    }

    public void start() {
        executor.execute(this::attach);
    }

    /** Skips a pending backoff, because the coordinator is known to be reachable. */
    public void retryNow() {
        executor.execute(() -> {
            if (retry != null && retry.cancel(false)) {
                attach();
            }
        });
    }

    private void attach() {
        retry = null;
        if (!closed) {
            channel.resetConnectBackoff(); // this class has already applied its own backoff
            registration.open(channel, new CallObserver());
        }
    }

    private void onStreamLost(Status status) {
        if (closed) {
            return;
        }
        registration.onLost(status);
        LOG.info("Lost the relay at {}: {}; reconnecting", coordinator, SpokenStatus.of(status));
        try {
            retry =
                    executor.schedule(
                            this::attach,
                            BACKOFF.millis(++failures, jitter),
                            TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException e) {
            LOG.debug("the worker is closing");
        }
    }

    private void onMessage(RelayCall message) {
        failures = 0;
        if (message.hasAccepted()) {
            registration.onAccepted(message.getAccepted());
        } else {
            Thread.ofVirtual().name("relay-answer").start(() -> acceptCall(message.getCall()));
        }
    }

    private void acceptCall(long call) {
        Socket socket = new Socket();
        try {
            socket.connect(localAddress, Math.toIntExact(time.stretch(CONNECT_TIMEOUT_MILLIS)));
        } catch (IOException e) {
            LOG.warn("a relayed call did not reach this process's own port: {}", e.getMessage());
            return; // the coordinator ends a call that is not accepted
        }
        RelayAnswer.Builder answer = registration.credentials().setCall(call);
        sockets.relay(socket, coordinator, RelayChunk.newBuilder().setAnswer(answer).build());
    }

    /** Stops listening; established connections stay open. */
    public void close() {
        closed = true;
        channel.shutdownNow();
    }

    /** Passes the coordinator's messages to the executor. */
    private final class CallObserver implements ClientResponseObserver<Object, RelayCall> {
        private @Nullable ClientCallStreamObserver<Object> stream;

        @Override
        public void beforeStart(ClientCallStreamObserver<Object> requestStream) {
            requestStream.disableAutoRequestWithInitial(1);
            stream = requestStream;
        }

        @Override
        public void onNext(RelayCall call) {
            submit(() -> onMessage(call));
            if (stream != null) {
                stream.request(1);
            }
        }

        @Override
        public void onError(Throwable failure) {
            submit(() -> onStreamLost(Status.fromThrowable(failure)));
        }

        @Override
        public void onCompleted() {
            submit(() ->
                    onStreamLost(
                            Status.UNAVAILABLE.withDescription(
                                    "the coordinator closed the stream")));
        }

        private void submit(Runnable task) {
            try {
                executor.execute(task);
            } catch (RejectedExecutionException e) {
                LOG.debug("the worker is closing");
            }
        }
    }
}
