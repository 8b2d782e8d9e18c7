package coop.sahkar.base.relay;

import coop.sahkar.proto.v1.ReachGrpc;
import coop.sahkar.proto.v1.WhoReply;
import coop.sahkar.proto.v1.WhoRequest;
import io.grpc.stub.StreamObserver;

/** Returns the id of this worker or publisher to nodes that probe its endpoint. */
public final class ReachService extends ReachGrpc.ReachImplBase {
    private final String workerId;

    public ReachService(String workerId) {
        this.workerId = workerId;
    }

    @Override
    public void who(WhoRequest request, StreamObserver<WhoReply> out) {
        out.onNext(WhoReply.newBuilder().setWorkerId(workerId).build());
        out.onCompleted();
    }
}
