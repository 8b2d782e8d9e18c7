package coop.sahkar.worker.agent.control;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.RepairReply;
import coop.sahkar.proto.v1.RepairRequest;
import coop.sahkar.proto.v1.RoutesGrpc;
import coop.sahkar.worker.head.RerouteResult;
import coop.sahkar.worker.head.RouteProvider;
import coop.sahkar.worker.head.RouteRequest;
import coop.sahkar.worker.ring.SessionDirectory;
import io.grpc.Channel;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.util.Iterator;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Requests a replacement route from the coordinators, trying each in turn until one replies.
 * Thread-safe and non-blocking.
 */
public final class RepairClient implements RouteProvider {
    /** A coordinator that does not reply within this time is skipped. */
    private static final long TIMEOUT_MILLIS = 1_500;

    private final Time time;
    private final Supplier<Map<String, Channel>> coordinators;
    private final SessionDirectory directory;

    /**
     * Creates a client.
     *
     * @param coordinators the channels to all known coordinators, in order of preference
     */
    public RepairClient(
            Supplier<Map<String, Channel>> coordinators, SessionDirectory directory, Time time) {
        this.time = time;
        this.coordinators = coordinators;
        this.directory = directory;
    }

    @Override
    public void requestRoute(RouteRequest request, Consumer<RerouteResult> callback) {
        tryNext(request, coordinators.get().values().iterator(), callback, null);
    }

    private static RepairRequest toWire(RouteRequest request) {
        return RepairRequest.newBuilder()
                .setCurrent(Tickets.toWire(request.newest()))
                .addAllLostWorkers(request.lost())
                .setWhy(Wire.toWire(request.cause()))
                .addAllPreferredWorkers(request.preferred())
                .build();
    }

    private void tryNext(
            RouteRequest request,
            Iterator<Channel> remaining,
            Consumer<RerouteResult> callback,
            @Nullable Problem lastProblem) {
        if (!remaining.hasNext()) {
            callback.accept(
                    new RerouteResult.Unavailable(
                            lastProblem == null ? noCoordinator() : lastProblem));
            return;
        }
        RoutesGrpc.newStub(remaining.next())
                .withDeadlineAfter(time.stretch(TIMEOUT_MILLIS), TimeUnit.MILLISECONDS)
                .repair(toWire(request), new ReplyObserver(request, remaining, callback));
    }

    private static Problem noCoordinator() {
        return Problem.of(Problem.Kind.NOT_LEADER, "No coordinator is reachable.");
    }

    /** Handles one coordinator's reply. */
    private final class ReplyObserver implements StreamObserver<RepairReply> {
        private final RouteRequest request;
        private final Iterator<Channel> remaining;
        private final Consumer<RerouteResult> callback;
        private final AtomicBoolean handled = new AtomicBoolean();

        ReplyObserver(
                RouteRequest request,
                Iterator<Channel> remaining,
                Consumer<RerouteResult> callback) {
            this.request = request;
            this.remaining = remaining;
            this.callback = callback;
        }

        @Override
        public void onNext(RepairReply reply) {
            if (!handled.compareAndSet(false, true)) {
                return;
            }
            switch (reply.getReplyCase()) {
                case NEXT -> admit(reply);
                case REFUSED -> {
                    Problem problem = Wire.fromWire(reply.getRefused());
                    if (reply.getAnotherHead()) {
                        callback.accept(new RerouteResult.NeedsNewHead(problem));
                    } else {
                        callback.accept(
                                problem.kind().retryable()
                                        ? new RerouteResult.Unavailable(problem)
                                        : new RerouteResult.Rejected(problem));
                    }
                }
                case REPLY_NOT_SET -> tryNext(request, remaining, callback, null);
            }
        }

        private void admit(RepairReply reply) {
            switch (request.standby()
                    ? directory.verifyHead(reply.getNext())
                    : directory.admitHead(reply.getNext())) {
                case SessionDirectory.Admitted(SealedTicket ticket) ->
                        callback.accept(new RerouteResult.Found(ticket));
                case SessionDirectory.Denied(SealedTicket _, Problem problem) ->
                        callback.accept(new RerouteResult.Unavailable(problem));
                case SessionDirectory.Invalid(Problem problem) ->
                        callback.accept(new RerouteResult.Unavailable(problem));
            }
        }

        @Override
        public void onError(Throwable failure) {
            if (handled.compareAndSet(false, true)) {
                Status status = Status.fromThrowable(failure);
                tryNext(
                        request,
                        remaining,
                        callback,
                        Problem.of(
                                Problem.Kind.NOT_LEADER,
                                "A coordinator did not answer (%s)."
                                        .formatted(SpokenStatus.of(status))));
            }
        }

        @Override
        public void onCompleted() {
            if (handled.compareAndSet(false, true)) {
                tryNext(request, remaining, callback, null);
            }
        }
    }
}
