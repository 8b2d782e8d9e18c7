package coop.sahkar.client.pool;

import coop.sahkar.client.provider.TimedQueue;
import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.RestrictedGenerationGrpc;
import io.grpc.CallOptions;
import io.grpc.Deadline;
import io.grpc.Status;
import io.grpc.stub.ClientCallStreamObserver;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.ClientResponseObserver;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * One streaming gRPC call to one coordinator. The event queue cannot overflow, because flow control
 * requests only as many events as it can hold.
 */
final class CoordinatorCall implements ClientResponseObserver<GenerateRequest, GenerationEvent> {
    /** The flow control window: the maximum number of events in flight or queued. */
    private static final int WINDOW = 64;

    /** An item received from the call. */
    sealed interface Signal {
        /** A generation event. */
        record Event(GenerationEvent event) implements Signal {}

        /** The end of the call. */
        record End(Status status) implements Signal {}
    }

    private final CoordinatorChannel coordinator;
    private final TimedQueue<Signal> queue;
    private @Nullable ClientCallStreamObserver<GenerateRequest> call;

    private CoordinatorCall(CoordinatorChannel coordinator, Time time) {
        this.coordinator = coordinator;
        // One extra slot for the End signal.
        this.queue = new TimedQueue<>(WINDOW + 1, time);
    }

    static CoordinatorCall start(
            CoordinatorChannel coordinator,
            GenerateRequest request,
            @Nullable Deadline deadline,
            Time time) {
        CoordinatorCall call = new CoordinatorCall(coordinator, time);
        // The protocol has methods of their own for served_by and for images.
        var method =
                Capabilities.hasImages(request.getChat())
                        ? RestrictedGenerationGrpc.getGenerateWithImagesMethod()
                        : request.getServedByCount() == 0
                                ? GenerationGrpc.getGenerateMethod()
                                : RestrictedGenerationGrpc.getGenerateMethod();
        ClientCalls.asyncServerStreamingCall(
                coordinator.channel().newCall(method, CallOptions.DEFAULT.withDeadline(deadline)),
                request,
                call);
        return call;
    }

    CoordinatorChannel coordinator() {
        return coordinator;
    }

    /**
     * Waits for the next signal; an {@code End} is the last.
     *
     * @return null on timeout
     */
    @Nullable Signal take(Duration timeout) throws InterruptedException {
        Signal signal = queue.poll(timeout);
        if (signal instanceof Signal.Event && call != null) {
            call.request(1);
        }
        return signal;
    }

    void cancel() {
        if (call != null) {
            call.cancel("cancelled by the caller", null);
        }
    }

    @Override
    public void beforeStart(ClientCallStreamObserver<GenerateRequest> stream) {
        call = stream;
        stream.disableAutoRequestWithInitial(WINDOW);
    }

    @Override
    public void onNext(GenerationEvent event) {
        enqueue(new Signal.Event(event));
    }

    @Override
    public void onError(Throwable failure) {
        enqueue(new Signal.End(Status.fromThrowable(failure)));
    }

    @Override
    public void onCompleted() {
        enqueue(new Signal.End(Status.OK));
    }

    private void enqueue(Signal signal) {
        if (!queue.offer(signal)) {
            throw new IllegalStateException("more events arrived than were requested");
        }
    }
}
