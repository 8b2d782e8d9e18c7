package coop.sahkar.coordinator.control;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.PoolStatusRequest;
import io.grpc.stub.StreamObserver;

/** Tells people how the pool fares. */
public final class PoolService extends PoolGrpc.PoolImplBase {
    private final PoolStatusView look;
    private final Time time;

    public PoolService(PoolStatusView look, Time time) {
        this.look = look;
        this.time = time;
    }

    @Override
    public void status(PoolStatusRequest request, StreamObserver<PoolStatus> out) {
        out.onNext(look.status().toBuilder().setUnixMillis(time.unixMillis()).build());
        out.onCompleted();
    }
}
