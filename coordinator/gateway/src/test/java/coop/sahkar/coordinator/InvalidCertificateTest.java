package coop.sahkar.coordinator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.GetManifestRequest;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.NodeReference;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketException;
import java.nio.charset.StandardCharsets;
import java.security.KeyPair;
import java.security.SecureRandom;
import java.util.List;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.TrustManager;
import org.junit.jupiter.api.Test;

/** Connects to a TLS gateway with invalid certificates. */
class InvalidCertificateTest extends TlsCoordinatorTest {
    private static final long DAY_MILLIS = TimeUnit.DAYS.toMillis(1);

    /** Worker credentials whose certificate was issued at the given time and is valid for a day. */
    private static Credentials worker(CertificateAuthority authority, long issuedAtMillis)
            throws Exception {
        KeyPair pair = Credentials.newKey();
        NodeName name = NodeName.of("forest", Role.WORKER, "w9", pair.getPublic().getEncoded());
        var certificate =
                authority.issue(name, pair.getPublic(), List.of(), issuedAtMillis, DAY_MILLIS);
        return Credentials.of(pair.getPrivate(), certificate, authority.certificate());
    }

    /** The response to GET /health/live with this client certificate; empty if TLS rejects it. */
    private String healthResponse(Credentials as) throws Exception {
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(
                new KeyManager[] {new NodeTls(as, System::currentTimeMillis).keyManager()},
                new TrustManager[] {operator.tls().orElseThrow().trust(PeerRule.COORDINATOR)},
                null);
        try (Socket plain = new Socket(InetAddress.getLoopbackAddress(), gateway.port());
                Socket socket =
                        context.getSocketFactory()
                                .createSocket(plain, "127.0.0.1", gateway.port(), true)) {
            plain.setSoTimeout((int) TestDefaults.HANG.toMillis());
            socket.getOutputStream()
                    .write(
                            "GET /health/live HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
                                    .getBytes(StandardCharsets.US_ASCII));
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.US_ASCII);
        } catch (SSLException | SocketException refused) {
            return "";
        }
    }

    private static Status.Code getManifestStatus(ManagedChannel channel) {
        try {
            var _ =
                    ModelsGrpc.newBlockingStub(channel)
                            .withDeadlineAfter(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)
                            .getManifest(GetManifestRequest.getDefaultInstance());
            return Status.Code.OK;
        } catch (StatusRuntimeException e) {
            return e.getStatus().getCode();
        }
    }

    @Test
    void rejectsForeignExpiredFutureAndRevokedCertificates() throws Exception {
        long now = System.currentTimeMillis();
        CertificateAuthority own = NodeFolder.in(data).authority(new SecureRandom()).orElseThrow();
        CertificateAuthority other = CertificateAuthority.create("forest", now, new SecureRandom());
        assertThat(healthResponse(worker(own, now))).startsWith("HTTP/1.1 200");
        assertThat(healthResponse(worker(other, now))).isEmpty();
        assertThat(healthResponse(worker(own, now - 2 * DAY_MILLIS))).isEmpty();
        assertThat(healthResponse(worker(own, now + 2 * DAY_MILLIS))).isEmpty();
        Transport w1 = joined("w1");
        NodeReference node =
                NodeReference.newBuilder().setRole(Role.WORKER.toWire()).setId("w1").build();
        ManagedChannel established = channel(w1);
        assertThat(getManifestStatus(established)).isEqualTo(Status.Code.NOT_FOUND);
        var _ = identity(operator).revoke(node);
        await().until(() -> getManifestStatus(established) == Status.Code.UNAUTHENTICATED);
        assertThat(healthResponse(w1.tls().orElseThrow().credentials())).isEmpty();
        assertThat(healthResponse(worker(own, now))).startsWith("HTTP/1.1 200");
    }
}
