package coop.sahkar.coordinator.control.tunnel;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.relay.RelayBudget;
import coop.sahkar.coordinator.relay.RelayManager.ConnectResult;
import coop.sahkar.coordinator.relay.Tunnel;
import coop.sahkar.coordinator.relay.TunnelEnd;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.RelayAnswer;
import coop.sahkar.proto.v1.RelayChunk;
import coop.sahkar.proto.v1.RelayDial;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The end of a relay tunnel that is backed by a worker's Carry call. gRPC invokes its callbacks
 * serially. Responses are written by the tunnel or, before there is one, by this class.
 */
final class GrpcTunnelEnd implements StreamObserver<RelayChunk>, TunnelEnd {
    private static final Logger LOG = LoggerFactory.getLogger(GrpcTunnelEnd.class);

    private final RelayService service;
    private final ServerCallStreamObserver<RelayChunk> out;
    private volatile @Nullable Tunnel tunnel;

    GrpcTunnelEnd(RelayService service, ServerCallStreamObserver<RelayChunk> out) {
        this.service = service;
        this.out = out;
    }

    /** Enables manual flow control and requests the first message. */
    void start() {
        out.disableAutoRequest();
        out.setOnReadyHandler(this::onOutboundReady);
        out.setOnCancelHandler(this::onDisconnected);
        out.request(1);
    }

    @Override
    public void onNext(RelayChunk chunk) {
        Tunnel current = tunnel;
        try {
            switch (chunk.getChunkCase()) {
                case DIAL -> onDial(current, chunk.getDial());
                case ANSWER -> onAnswer(current, chunk.getAnswer());
                case DATA -> {
                    require(current != null, "A relayed connection begins with dial or answer.");
                    if (current != null) {
                        current.onChunk(this, chunk.getData());
                    }
                }
                case CHUNK_NOT_SET -> require(false, "A chunk of a relayed connection is empty.");
            }
        } catch (StatusRuntimeException refused) {
            refuse(current, refused);
        }
    }

    private void onDial(@Nullable Tunnel current, RelayDial dial) {
        require(current == null, "A relayed connection can be dialed only once.");
        check(service.authenticate(dial.getWorkerId(), dial.getToken()));
        check(service.authorize(dial));
        check(
                service.relay()
                        .connect(
                                dial.getTargetId(),
                                dial.hasTicket()
                                        ? RelayBudget.Kind.TOKENS
                                        : RelayBudget.Kind.DOWNLOADS,
                                this));
    }

    private void onAnswer(@Nullable Tunnel current, RelayAnswer answer) {
        require(current == null, "A relayed call can be answered only once.");
        check(service.authenticateTarget(answer.getWorkerId(), answer.getToken()));
        check(service.relay().acceptCall(answer.getWorkerId(), answer.getCall(), this));
    }

    private static void require(boolean condition, String message) {
        check(
                condition
                        ? Optional.empty()
                        : Optional.of(Problem.of(Problem.Kind.PROTOCOL, message)));
    }

    private static void check(ConnectResult connection) {
        switch (connection) {
            case ConnectResult.Connected() -> {}
            case ConnectResult.Refused(var problem) -> throw RelayService.failure(problem);
        }
    }

    private static void check(Optional<Problem> problem) {
        problem.ifPresent(p -> {
            throw RelayService.failure(p);
        });
    }

    private void refuse(@Nullable Tunnel current, StatusRuntimeException error) {
        LOG.info("a relayed connection is refused: {}", error.getStatus().getDescription());
        if (current == null) {
            writeQuietly(() -> out.onError(error));
        } else {
            current.close(
                    Problem.of(
                            Problem.Kind.PROTOCOL,
                            String.valueOf(error.getStatus().getDescription())));
        }
    }

    @Override
    public void onError(Throwable failure) {
        onDisconnected();
    }

    @Override
    public void onCompleted() {
        onDisconnected();
    }

    private void onDisconnected() {
        Tunnel current = tunnel;
        if (current == null) {
            writeQuietly(out::onCompleted);
        } else {
            current.close(null);
        }
    }

    private void onOutboundReady() {
        Tunnel current = tunnel;
        if (current != null) {
            current.onReady(this);
        }
    }

    @Override
    public void bind(Tunnel current) {
        tunnel = current;
    }

    @Override
    public void send(ByteString data) {
        writeQuietly(() -> out.onNext(RelayChunk.newBuilder().setData(data).build()));
    }

    @Override
    public boolean isReady() {
        return out.isReady();
    }

    @Override
    public void requestChunk() {
        out.request(1);
    }

    @Override
    public void close(@Nullable Problem error) {
        writeQuietly(() -> {
            if (error == null) {
                out.onCompleted();
            } else {
                out.onError(RelayService.failure(error));
            }
        });
    }

    private static void writeQuietly(Runnable action) {
        try {
            action.run();
        } catch (RuntimeException e) {
            LOG.debug("one end of a relayed connection is closed", e);
        }
    }
}
