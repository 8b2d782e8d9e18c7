package coop.sahkar.worker.ring;

import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.testing.TestDefaults;
import java.net.InetAddress;
import java.net.Socket;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.SecureRandom;
import java.util.List;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;

/** A cooperative's CA for tests, which issues valid and invalid certificates. */
final class TestAuthority {
    private static final long DAY = TimeUnit.DAYS.toMillis(1);

    private final CertificateAuthority authority;

    TestAuthority() throws GeneralSecurityException {
        authority =
                CertificateAuthority.create(
                        "test", TestDefaults.TIME.unixMillis(), new SecureRandom());
    }

    /** Creates a node with a currently valid certificate. */
    NodeTls node(Role role, String id) throws GeneralSecurityException {
        return node(role, id, TestDefaults.TIME.unixMillis());
    }

    /** Creates a node whose certificate is valid for one day from the given time. */
    NodeTls node(Role role, String id, long issuedAtMillis) throws GeneralSecurityException {
        KeyPair pair = Credentials.newKey();
        NodeName name = NodeName.of("test", role, id, pair.getPublic().getEncoded());
        return new NodeTls(
                Credentials.of(
                        pair.getPrivate(),
                        authority.issue(name, pair.getPublic(), List.of(), issuedAtMillis, DAY),
                        authority.certificate()),
                TestDefaults.TIME::unixMillis);
    }

    /** Creates a node whose certificate expired yesterday. */
    NodeTls expired(Role role, String id) throws GeneralSecurityException {
        return node(role, id, TestDefaults.TIME.unixMillis() - 2 * DAY);
    }

    /** Connects to a loopback port and completes a TLS handshake with the given certificate. */
    static SSLSocket connect(NodeTls identity, int port, String... protocols) throws Exception {
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(
                new KeyManager[] {identity.keyManager()},
                new TrustManager[] {identity.trust(PeerRule.MEMBER)},
                null);
        Socket plain = new Socket(InetAddress.getLoopbackAddress(), port);
        plain.setSoTimeout((int) TestDefaults.HANG.toMillis());
        plain.setTcpNoDelay(true);
        SSLSocket socket =
                (SSLSocket) context.getSocketFactory().createSocket(plain, "localhost", port, true);
        if (protocols.length > 0) {
            socket.setEnabledProtocols(protocols);
        }
        socket.startHandshake();
        return socket;
    }
}
