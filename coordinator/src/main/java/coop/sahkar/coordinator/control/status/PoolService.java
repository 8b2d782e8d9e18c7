package coop.sahkar.coordinator.control.status;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.PoolStatusRequest;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/** The gRPC service that reports the pool's status. */
public final class PoolService extends PoolGrpc.PoolImplBase {
    private final PoolStatusView statusView;
    private final Supplier<CompletableFuture<?>> checkModelFiles;
    private final Time time;

    public PoolService(
            PoolStatusView statusView, Supplier<CompletableFuture<?>> checkModelFiles, Time time) {
        this.checkModelFiles = checkModelFiles;
        this.statusView = statusView;
        this.time = time;
    }

    @Override
    public void status(PoolStatusRequest request, StreamObserver<PoolStatus> out) {
        var _ = checkModelFiles.get().join();
        out.onNext(statusView.status().toBuilder().setUnixMillis(time.unixMillis()).build());
        out.onCompleted();
    }
}
