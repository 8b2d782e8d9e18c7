package coop.sahkar.worker.peers;

import coop.sahkar.proto.v1.PeerGrpc;
import coop.sahkar.proto.v1.PingReply;
import coop.sahkar.proto.v1.PingRequest;
import io.grpc.stub.StreamObserver;

/** The gRPC service that replies to pings with this worker's id. */
public final class PingService extends PeerGrpc.PeerImplBase {
    private final PingReply reply;

    public PingService(String workerId) {
        reply = PingReply.newBuilder().setWorkerId(workerId).build();
    }

    @Override
    public void ping(PingRequest request, StreamObserver<PingReply> observer) {
        observer.onNext(reply);
        observer.onCompleted();
    }
}
