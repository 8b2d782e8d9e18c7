package coop.sahkar.coordinator.gateway.generation;

import com.google.common.util.concurrent.MoreExecutors;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.HeadGrpc;
import coop.sahkar.proto.v1.HeadProbe;
import coop.sahkar.proto.v1.HeadProbeAnswer;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.proto.v1.SignedTicket;
import coop.sahkar.proto.v1.StopReply;
import coop.sahkar.proto.v1.StopRequest;
import io.grpc.Context;
import io.grpc.Deadline;
import io.grpc.Status;
import io.grpc.stub.ClientCallStreamObserver;
import io.grpc.stub.ClientResponseObserver;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * One {@code Head.Run} call. Events arrive only on request, on gRPC's threads. A call with images
 * is sent when the head's {@link UploadLimiter} has room for it.
 */
public final class HeadCall implements ClientResponseObserver<RunRequest, GenerationEvent> {
    /** Receives the call's events, possibly on an event loop, so it must not block. */
    public interface Receiver {
        void onEvent(HeadCall call, GenerationEvent event);

        void onClose(HeadCall call, Status status);
    }

    private final String workerId;
    private final String endpoint;
    private final Receiver receiver;
    private final Time time;
    private boolean standby;
    private @Nullable HeadConnection channel;
    private SignedTicket ticket = SignedTicket.getDefaultInstance();
    private volatile UploadLimiter.@Nullable Upload upload;

    // Guarded by this, because another call's thread may send this one.
    private @Nullable ClientCallStreamObserver<RunRequest> stream;
    private int requestedBeforeSend;
    private boolean abandoned;

    HeadCall(String workerId, String endpoint, Receiver receiver, Time time) {
        this.workerId = workerId;
        this.endpoint = endpoint;
        this.receiver = receiver;
        this.time = time;
    }

    String workerId() {
        return workerId;
    }

    String endpoint() {
        return endpoint;
    }

    /** Returns null until the call has started. */
    @Nullable HeadConnection connection() {
        return channel;
    }

    /** Starts the call; the deadline is passed on so that the head gives up in time too. */
    void start(HeadConnection channel, RunRequest request, @Nullable Deadline deadline) {
        this.channel = channel;
        this.ticket = request.getTicket();
        long pixelBytes = RequestRules.pixelBytes(request.getRequest().getChat());
        if (pixelBytes == 0) {
            send(channel, request, deadline);
        } else {
            UploadLimiter.Upload queued =
                    channel.uploads()
                    .new Upload(
                            pixelBytes,
                            Context.current().wrap(() -> send(channel, request, deadline)));
            upload = queued;
            queued.submit();
        }
    }

    /** Starts a {@code Head.RunStandby} call, which outlives the request that caused it. */
    void startStandby(HeadConnection connection, RunRequest request) {
        standby = true;
        Context.ROOT.run(() -> start(connection, request, null));
    }

    private synchronized void send(
            HeadConnection connection, RunRequest request, @Nullable Deadline deadline) {
        if (abandoned) {
            return;
        }
        HeadGrpc.HeadStub stub = HeadGrpc.newStub(connection);
        if (deadline != null) {
            long millis = Math.max(1, deadline.timeRemaining(TimeUnit.MILLISECONDS));
            stub = stub.withDeadlineAfter(millis, TimeUnit.MILLISECONDS);
        }
        if (standby) {
            stub.runStandby(request, this);
        } else {
            stub.withExecutor(MoreExecutors.directExecutor()).run(request, this);
        }
    }

    /** The head's first event shows that it has taken the images off its heap. */
    private void finishUpload() {
        UploadLimiter.Upload current = upload;
        if (current != null) {
            upload = null;
            current.finish();
        }
    }

    /**
     * Probes the head for liveness.
     *
     * @param timeoutMillis the timeout, before the timeout factor is applied
     * @param onResult called once, on any thread, with true if the head is alive
     */
    void probe(long timeoutMillis, ScheduledExecutorService timer, Consumer<Boolean> onResult) {
        HeadConnection connection = channel;
        if (connection == null) {
            onResult.accept(false);
            return;
        }
        long receivedBefore = connection.receivedCount();
        long millis = Math.max(timeoutMillis, connection.maxDelayMillis());
        LivenessProbe probe =
                new LivenessProbe(
                        () -> connection.receivedCount() > receivedBefore,
                        connection::whenCaughtUp,
                        task -> {
                            var _ =
                                    timer.schedule(
                                            task, time.stretch(millis), TimeUnit.MILLISECONDS);
                        },
                        onResult);
        HeadGrpc.newStub(connection)
                .withDeadlineAfter(
                        time.stretch(GatewayLimits.PROBE_TIMEOUT_MILLIS), TimeUnit.MILLISECONDS)
                .probe(HeadProbe.getDefaultInstance(), new ProbeObserver(probe));
        probe.start();
    }

    /** Receives the probe's result. */
    private record ProbeObserver(LivenessProbe probe) implements StreamObserver<HeadProbeAnswer> {
        @Override
        public void onNext(HeadProbeAnswer response) {}

        @Override
        public void onError(Throwable failure) {
            probe.complete(false);
        }

        @Override
        public void onCompleted() {
            probe.complete(true);
        }
    }

    synchronized void requestNext() {
        if (stream == null) {
            requestedBeforeSend++;
        } else {
            stream.request(1);
        }
    }

    /** Cancels the call and stops the generation; the head frees the session in all stages. */
    void cancel(String reason) {
        HeadConnection connection = channel;
        if (connection != null && isSent()) {
            HeadGrpc.newStub(connection)
                    .withDeadlineAfter(
                            time.stretch(GatewayLimits.STOP_TIMEOUT_MILLIS), TimeUnit.MILLISECONDS)
                    .stop(
                            StopRequest.newBuilder().setTicket(ticket).build(),
                            new IgnoringObserver());
        }
        abandon(reason);
    }

    private synchronized boolean isSent() {
        return stream != null;
    }

    /**
     * Ignores the result of {@code Stop}: if the request is lost, the head stops by itself within
     * seconds.
     */
    private static final class IgnoringObserver implements StreamObserver<StopReply> {
        @Override
        public void onNext(StopReply reply) {}

        @Override
        public void onError(Throwable failure) {}

        @Override
        public void onCompleted() {}
    }

    /**
     * Cancels the call but leaves the generation running, so that another coordinator can resume
     * it.
     */
    void abandon(String reason) {
        synchronized (this) {
            abandoned = true;
            if (stream != null) {
                stream.cancel(reason, null);
            }
        }
        finishUpload();
    }

    @Override
    public synchronized void beforeStart(ClientCallStreamObserver<RunRequest> requestStream) {
        requestStream.disableAutoRequestWithInitial(requestedBeforeSend);
        stream = requestStream;
    }

    @Override
    public void onNext(GenerationEvent event) {
        finishUpload();
        receiver.onEvent(this, event);
    }

    @Override
    public void onError(Throwable failure) {
        finishUpload();
        receiver.onClose(this, Status.fromThrowable(failure));
    }

    @Override
    public void onCompleted() {
        finishUpload();
        receiver.onClose(this, Status.OK);
    }
}
