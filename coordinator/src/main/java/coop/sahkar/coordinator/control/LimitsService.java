package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.limits.LocalAccountLimiter;
import coop.sahkar.coordinator.limits.QuotaRequest;
import coop.sahkar.coordinator.limits.Settlement;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.proto.v1.CoordinatorPass;
import coop.sahkar.proto.v1.LimitsGrpc;
import coop.sahkar.proto.v1.SettleReply;
import coop.sahkar.proto.v1.SettleRequest;
import coop.sahkar.proto.v1.TakeReply;
import coop.sahkar.proto.v1.TakeRequest;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;

/**
 * The gRPC service through which other coordinators use this one's rate limit counters while it is
 * the leader.
 */
final class LimitsService extends LimitsGrpc.LimitsImplBase {
    private final ReplicatedLog log;
    private final LocalAccountLimiter local;
    private final CoordinatorPasses passes;

    LimitsService(ReplicatedLog log, LocalAccountLimiter local, CoordinatorPasses passes) {
        this.log = log;
        this.local = local;
        this.passes = passes;
    }

    @Override
    public void take(TakeRequest request, StreamObserver<TakeReply> out) {
        respond(
                request.getPass(),
                out,
                () -> {
                    QuotaRequest limitRequest = LimitsAdapter.fromWire(request);
                    return log.isLeader()
                            ? LimitsAdapter.toWire(local.decide(limitRequest))
                            : TakeReply.getDefaultInstance();
                });
    }

    @Override
    public void settle(SettleRequest request, StreamObserver<SettleReply> out) {
        respond(
                request.getPass(),
                out,
                () -> {
                    Settlement settlement = LimitsAdapter.fromWire(request);
                    local.settle(settlement);
                    return SettleReply.getDefaultInstance();
                });
    }

    private interface Handler<T> {
        T handle();
    }

    private <T> void respond(CoordinatorPass pass, StreamObserver<T> out, Handler<T> handler) {
        if (!passes.isValid(pass)) {
            out.onError(
                    Status.PERMISSION_DENIED
                            .withDescription("Only coordinators of this pool share its limits.")
                            .asRuntimeException());
            return;
        }
        try {
            out.onNext(handler.handle());
            out.onCompleted();
        } catch (IllegalArgumentException invalid) {
            out.onError(
                    Status.INVALID_ARGUMENT
                            .withDescription(invalid.getMessage())
                            .asRuntimeException());
        }
    }
}
