package coop.sahkar.deploy.cli.connect;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.TlsFailures;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatusRequest;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.util.concurrent.TimeUnit;

/** Connects to a coordinator again to find out whether a certificate is the problem. */
final class CertificateProbe {
    private static final long TIMEOUT_MILLIS = 2_000;

    /** A connection reset can overtake the TLS alert that explains it. */
    private static final int MAX_ATTEMPTS = 5;

    private CertificateProbe() {}

    /** True if either side rejects the other's certificate. */
    static boolean isRejected(CoordinatorAddress address, Transport transport, Time time) {
        for (int attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
            ManagedChannel channel = transport.to(address.toString(), PeerRule.COORDINATOR).build();
            try {
                var _ =
                        PoolGrpc.newBlockingStub(channel)
                                .withDeadlineAfter(
                                        time.stretch(TIMEOUT_MILLIS), TimeUnit.MILLISECONDS)
                                .status(PoolStatusRequest.getDefaultInstance());
                return false;
            } catch (StatusRuntimeException e) {
                if (TlsFailures.isCertificateRejection(e)) {
                    return true;
                }
                if (!ConnectionDiagnosis.isUnavailable(e)) {
                    return false;
                }
            } finally {
                channel.shutdownNow();
            }
        }
        return false;
    }
}
