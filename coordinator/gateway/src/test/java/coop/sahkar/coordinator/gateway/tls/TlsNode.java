package coop.sahkar.coordinator.gateway.tls;

import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.CertificateSource;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Joining;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.PublicTrust;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.IdentityGrpc;
import coop.sahkar.proto.v1.TokenRequest;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import org.jspecify.annotations.Nullable;

/**
 * A coordinator with TLS. Its gateway has a clock of its own, so that a public certificate can age
 * by years while the node certificates stay valid.
 */
final class TlsNode implements AutoCloseable {
    static final String NAME = "pool.test";

    /** Raft elects a leader only after a stretched timeout. */
    private static final Time NODE_TIME = Time.system(10);

    final ManualTime time = new ManualTime(Instant.now(), TestDefaults.TIMEOUT_FACTOR).resume();
    final List<String> notes = new CopyOnWriteArrayList<>();
    final Path data;
    final Coordinator coordinator;
    private final String host;
    private final int port;
    private @Nullable Gateway gateway;

    private TlsNode(CoordinatorOptions options, String host, int port) throws IOException {
        this.data = options.dataDirectory();
        this.host = host;
        this.port = port;
        this.coordinator =
                Coordinator.start(options.withRaft("127.0.0.1", FreePort.pick()), NODE_TIME);
    }

    /** Founds a co-operative whose gateway will listen on 127.0.0.1. */
    static TlsNode found(Path data, int port) throws Exception {
        var _ =
                CaBootstrap.create(
                        data, "forest", "c1", List.of(NAME, "127.0.0.1"), NODE_TIME.unixMillis());
        return new TlsNode(CoordinatorOptions.single("c1", data), "127.0.0.1", port);
    }

    /**
     * Adds a coordinator whose gateway will listen on the same port of another loopback address.
     */
    TlsNode join(Path otherData, String id, String otherHost) throws Exception {
        var _ =
                new Joining(NodeFolder.in(otherData), NODE_TIME)
                        .join(token(Role.COORDINATOR), id, List.of(NAME));
        return new TlsNode(
                CoordinatorOptions.single(id, otherData).withJoinAddress(address()),
                otherHost,
                port);
    }

    JoinToken token(Role role) {
        TokenRequest request =
                TokenRequest.newBuilder().setRole(role.toWire()).setUses(1).setMinutes(10).build();
        byte[] secret =
                call(
                                coordinator.transport(),
                                channel ->
                                        IdentityGrpc.newBlockingStub(channel).issueToken(request))
                        .getSecret()
                        .toByteArray();
        return JoinToken.of(
                List.of(address()),
                coordinator.transport().tls().orElseThrow().credentials().authority(),
                secret,
                role);
    }

    /** Starts or restarts the gateway; {@link #startCertificates} is a separate step. */
    void serve(String publicHost, CertificateSource source) {
        if (gateway != null) {
            gateway.close();
        }
        gateway =
                Gateway.start(
                        withOwnClock(),
                        GatewayOptions.defaults()
                                .withAddress(host, port)
                                .withPublicAddress(new PublicAddress(publicHost, port))
                                .withCertificateSource(source));
        coordinator.announce(address(), true, new TreeMap<>());
    }

    private GatewayPool withOwnClock() {
        return (GatewayPool)
                Proxy.newProxyInstance(
                        getClass().getClassLoader(),
                        new Class<?>[] {GatewayPool.class},
                        (_, method, arguments) -> {
                            try {
                                return method.getName().equals("time")
                                        ? time
                                        : method.invoke(coordinator, arguments);
                            } catch (InvocationTargetException e) {
                                throw Objects.requireNonNull(e.getCause());
                            }
                        });
    }

    void startCertificates() {
        Objects.requireNonNull(gateway).certificates().start(notes::add);
    }

    CertificateStatus status() {
        return Objects.requireNonNull(gateway).certificates().status();
    }

    String address() {
        return host + ":" + port;
    }

    Path poolCa() {
        return data.resolve("tls/ca.pem");
    }

    /** Makes a gRPC call with the public name in SNI. */
    <R> R call(Transport transport, Function<ManagedChannel, R> call) {
        ManagedChannel channel =
                transport.to(address(), PeerRule.COORDINATOR).overrideAuthority(NAME).build();
        try {
            return call.apply(channel);
        } finally {
            channel.shutdownNow();
        }
    }

    /** Completes a handshake, verifying the chain against {@code root} and the host name. */
    SSLSocket connect(String name, Path root, List<String> versions, String... alpn)
            throws IOException {
        SSLSocket socket =
                (SSLSocket)
                        PublicTrust.including(root)
                                .sslContext()
                                .getSocketFactory()
                                .createSocket(new Socket(host, port), name, port, true);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        parameters.setProtocols(versions.toArray(String[]::new));
        parameters.setApplicationProtocols(alpn);
        socket.setSSLParameters(parameters);
        socket.startHandshake();
        return socket;
    }

    /** The verified certificate that a browser gets. */
    X509Certificate browse(String name, Path root) throws IOException {
        try (SSLSocket socket =
                connect(name, root, List.of("TLSv1.3", "TLSv1.2"), "h2", "http/1.1")) {
            return (X509Certificate) socket.getSession().getPeerCertificates()[0];
        }
    }

    /** Returns the whole response to a GET. */
    String get(Path root, String path) throws IOException {
        try (SSLSocket socket = connect(NAME, root, List.of("TLSv1.3"), "http/1.1")) {
            return exchange(
                    socket,
                    "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n"
                            .formatted(path, NAME));
        }
    }

    static String exchange(Socket socket, String request) throws IOException {
        socket.setSoTimeout((int) TestDefaults.HANG.toMillis());
        socket.getOutputStream().write(request.getBytes(StandardCharsets.UTF_8));
        return new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    }

    @Override
    public void close() {
        if (gateway != null) {
            gateway.close();
        }
        coordinator.close();
        time.close();
    }
}
