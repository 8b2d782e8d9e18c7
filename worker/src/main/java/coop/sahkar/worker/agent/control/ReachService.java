package coop.sahkar.worker.agent.control;

import coop.sahkar.proto.v1.ReachGrpc;
import coop.sahkar.proto.v1.WhoReply;
import coop.sahkar.proto.v1.WhoRequest;
import io.grpc.stub.StreamObserver;

/** Returns this worker's id to coordinators that probe whether it is directly reachable. */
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
