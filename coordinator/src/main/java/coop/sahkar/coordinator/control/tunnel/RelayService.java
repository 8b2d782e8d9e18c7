package coop.sahkar.coordinator.control.tunnel;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.control.TicketVerifier;
import coop.sahkar.coordinator.control.assignment.AssignmentBuilder;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.relay.RelayManager;
import coop.sahkar.coordinator.relay.RelayRules;
import coop.sahkar.coordinator.relay.RelayTokens;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.v1.RelayAttachRequest;
import coop.sahkar.proto.v1.RelayCall;
import coop.sahkar.proto.v1.RelayChunk;
import coop.sahkar.proto.v1.RelayDial;
import coop.sahkar.proto.v1.RelayGrpc;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The relay's gRPC service: authenticates and authorizes the caller, then delegates to {@link
 * RelayManager}.
 */
public final class RelayService extends RelayGrpc.RelayImplBase {
    private static final Logger LOG = LoggerFactory.getLogger(RelayService.class);

    private final RelayManager relay;
    private final RelayTokens tokens;
    private final PublisherService publishers;
    private final Liveness liveness;
    private final PoolView pool;
    private final TicketVerifier tickets;

    /**
     * Creates the service.
     *
     * @param unixMillis the clock for ticket expiry
     */
    public RelayService(
            RelayManager relay,
            RelayTokens tokens,
            PublisherService publishers,
            Liveness liveness,
            PoolView pool,
            LongSupplier unixMillis) {
        this.relay = relay;
        this.tokens = tokens;
        this.publishers = publishers;
        this.liveness = liveness;
        this.pool = pool;
        this.tickets = new TicketVerifier(pool, unixMillis);
    }

    RelayManager relay() {
        return relay;
    }

    @Override
    public void attach(RelayAttachRequest request, StreamObserver<RelayCall> out) {
        ServerCallStreamObserver<RelayCall> stream = (ServerCallStreamObserver<RelayCall>) out;
        String workerId = request.getWorkerId();
        CallNotifier notifier = new CallNotifier(stream);
        stream.setOnCancelHandler(() -> relay.detach(workerId, notifier));
        Optional<Problem> refused =
                authenticate(workerId, request.getToken())
                        .or(() -> relay.attach(workerId, notifier));
        refused.ifPresent(problem -> stream.onError(failure(problem)));
        if (refused.isEmpty() && stream.isCancelled()) {
            relay.detach(workerId, notifier);
        }
    }

    @Override
    public StreamObserver<RelayChunk> carry(StreamObserver<RelayChunk> out) {
        GrpcTunnelEnd end = new GrpcTunnelEnd(this, (ServerCallStreamObserver<RelayChunk>) out);
        end.start();
        return end;
    }

    /**
     * Returns why a caller is rejected; empty for a worker that is attached here and has a valid
     * token.
     */
    public Optional<Problem> authenticate(String workerId, ByteString token) {
        boolean authenticated =
                !workerId.isEmpty()
                        && workerId.length() <= Limits.MAX_WORKER_ID
                        && tokens.verify(workerId, token.toByteArray())
                        && liveness.leases().isAttached(workerId);
        return authenticated
                ? Optional.empty()
                : Optional.of(
                        Problem.of(
                                Problem.Kind.UNAUTHORIZED,
                                "The relay serves workers that are attached to this coordinator;"
                                        + " attach, and use the token of its welcome."));
    }

    /** Like {@link #authenticate}, but also accepts a publisher with an offer here. */
    Optional<Problem> authenticateTarget(String id, ByteString token) {
        return publishers.modelOf(id).isPresent() && tokens.verify(id, token.toByteArray())
                ? Optional.empty()
                : authenticate(id, token);
    }

    /** Returns why an authenticated caller may not connect to its target; empty if it may. */
    Optional<Problem> authorize(RelayDial dial) {
        String caller = dial.getWorkerId();
        String target = dial.getTargetId();
        if (!dial.hasTicket()) {
            return RelayRules.checkCallWithoutTicket(caller, target, downloadsFrom(caller, target));
        }
        return switch (tickets.verify(dial.getTicket())) {
            case Tickets.Valid(var sealed) -> RelayRules.checkCall(caller, target, sealed.ticket());
            case Tickets.Expired(_, var problem) -> Optional.of(problem);
            case Tickets.Refused(var problem) -> Optional.of(problem);
        };
    }

    /** True if a worker was told to download tensors that a relayed worker or a publisher has. */
    public boolean downloadsFrom(String caller, String target) {
        AssignmentBuilder assignments =
                new AssignmentBuilder(pool.state(), liveness.of(Stream.of(caller, target)))
                        .prefetching(liveness.prefetches().get())
                        .checking(liveness.checks());
        return publishers
                .modelOf(target)
                .map(modelId -> assignments.needsModel(caller, modelId))
                .orElseGet(() -> assignments.hasRelayedSource(caller, target));
    }

    /** Converts a problem to a gRPC status. */
    public static StatusRuntimeException failure(Problem problem) {
        Status status =
                switch (problem.kind()) {
                    case UNAUTHORIZED -> Status.PERMISSION_DENIED;
                    case PROTOCOL, INVALID_REQUEST -> Status.INVALID_ARGUMENT;
                    case OVERLOADED, RATE_LIMITED -> Status.RESOURCE_EXHAUSTED;
                    case CANCELLED -> Status.CANCELLED;
                    case MODEL_NOT_FOUND,
                            CONTEXT_LENGTH_EXCEEDED,
                            MODEL_INCOMPLETE,
                            WORKER_LOST,
                            DEADLINE_EXCEEDED,
                            NOT_LEADER,
                            INTERNAL ->
                            Status.UNAVAILABLE;
                };
        return status.withDescription(problem.message()).asRuntimeException();
    }

    /** Notifies one relayed worker or publisher of incoming connections. */
    record CallNotifier(ServerCallStreamObserver<RelayCall> stream)
            implements RelayManager.CallChannel {
        @Override
        public void announce(long call) {
            send(RelayCall.newBuilder().setCall(call).build());
        }

        void send(RelayCall message) {
            writeQuietly(() -> stream.onNext(message));
        }

        @Override
        public void close(Problem problem) {
            writeQuietly(() -> stream.onError(failure(problem)));
        }

        private void writeQuietly(Runnable action) {
            synchronized (stream) {
                try {
                    action.run();
                } catch (RuntimeException e) {
                    LOG.debug("a relayed worker has disconnected", e);
                }
            }
        }
    }
}
