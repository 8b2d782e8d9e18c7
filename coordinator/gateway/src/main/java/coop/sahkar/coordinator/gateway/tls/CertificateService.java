package coop.sahkar.coordinator.gateway.tls;

import coop.sahkar.proto.v1.AcmeChallengeReply;
import coop.sahkar.proto.v1.AcmeChallengeRequest;
import coop.sahkar.proto.v1.PublicCertificateGrpc;
import coop.sahkar.proto.v1.PublicCertificateReply;
import coop.sahkar.proto.v1.PublicCertificateRequest;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/** Shares the ACME certificate and challenge with the other coordinators, and only with them. */
final class CertificateService extends PublicCertificateGrpc.PublicCertificateImplBase {
    private final String coordinatorId;
    private final @Nullable AcmeCertificates acme;
    private final ChallengeResponder responder;

    /**
     * Creates the service.
     *
     * @param acme null if this coordinator does not use ACME; it still responds to challenges
     */
    CertificateService(
            String coordinatorId, @Nullable AcmeCertificates acme, ChallengeResponder responder) {
        this.coordinatorId = coordinatorId;
        this.acme = acme;
        this.responder = responder;
    }

    @Override
    public void get(PublicCertificateRequest request, StreamObserver<PublicCertificateReply> out) {
        PublicCertificateReply.Builder reply =
                acme == null ? PublicCertificateReply.newBuilder() : acme.describe(request);
        out.onNext(reply.setCoordinatorId(coordinatorId).build());
        out.onCompleted();
    }

    @Override
    public void challenge(AcmeChallengeRequest request, StreamObserver<AcmeChallengeReply> out) {
        try {
            responder.respond(request.getHost(), request.getValidation().toByteArray());
        } catch (IOException | IllegalArgumentException e) {
            out.onError(Status.INVALID_ARGUMENT.withDescription(e.getMessage()).asException());
            return;
        }
        out.onNext(AcmeChallengeReply.getDefaultInstance());
        out.onCompleted();
    }
}
