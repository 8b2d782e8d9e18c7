package coop.sahkar.deploy.cli.connect;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.web.EnvProxySelector;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Optional;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509TrustManager;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The result of probing an address where a coordinator was expected, used for error messages. */
public enum AddressProbe {
    /** The host name does not resolve. */
    UNKNOWN_HOST,
    /** Nothing listens on the port. */
    CONNECTION_REFUSED,
    /** The connection timed out or the host is unreachable. */
    NO_RESPONSE,
    /** A coordinator that uses TLS. */
    TLS,
    /** A plaintext coordinator. */
    PLAINTEXT,
    /** A plaintext coordinator that is not ready, because it cannot reach a majority. */
    PLAINTEXT_NO_QUORUM,
    /** A server that terminates TLS, but not with a coordinator's certificate and HTTP/2. */
    TLS_PROXY,
    /** A plaintext HTTP server that is not a coordinator, or does not pass on HTTP/2. */
    HTTP_PROXY,
    /**
     * The host accepts connections, but a TLS handshake gets no reply, as if large packets were
     * lost.
     */
    STALLED,
    /** Connections go through the environment's proxy, so nothing was probed. */
    BEHIND_PROXY,
    /** Something other than a coordinator listens on the port. */
    OTHER_SERVICE;

    private static final Logger LOG = LoggerFactory.getLogger(AddressProbe.class);
    private static final int TIMEOUT_MILLIS = 2_000;
    private static final int STATUS_LINE_BYTES = 12;
    private static final String HTTP1 = "HTTP/1.";
    private static final String HTTP2 = "h2";

    /** The HTTP/2 client preface and an empty SETTINGS frame. */
    private static final String HTTP2_PREFACE =
            "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\0\0\0\4\0\0\0\0\0";

    /** True if nodes and commands cannot get through to a coordinator because of a proxy. */
    public boolean isProxy() {
        return this == TLS_PROXY || this == HTTP_PROXY;
    }

    /** Probes the address without sending credentials or user data. */
    public static AddressProbe probe(CoordinatorAddress address) {
        return probe(address, Time.system());
    }

    /**
     * Like {@link #probe(CoordinatorAddress)}, with timeouts stretched by the factor of {@code
     * time}.
     */
    public static AddressProbe probe(CoordinatorAddress address, Time time) {
        if (EnvProxySelector.ofPool(address.toString()).isPresent()) {
            return BEHIND_PROXY;
        }
        String statusLine;
        try {
            String request = "GET /health/ready HTTP/1.1\r\nHost: %s\r\n\r\n".formatted(address);
            statusLine = exchange(address, request, time);
            if (statusLine.matches("HTTP/1\\.. (200|503)")) {
                if (exchange(address, HTTP2_PREFACE, time).startsWith(HTTP1)) {
                    return HTTP_PROXY;
                }
                return statusLine.endsWith(" 503") ? PLAINTEXT_NO_QUORUM : PLAINTEXT;
            }
        } catch (ConnectException e) {
            return CONNECTION_REFUSED;
        } catch (java.net.UnknownHostException e) {
            return UNKNOWN_HOST;
        } catch (IOException e) {
            return NO_RESPONSE;
        }
        // HTTPS servers reply to plain HTTP with an error or a redirect.
        return probeTls(address, time)
                .orElse(statusLine.startsWith(HTTP1) ? HTTP_PROXY : OTHER_SERVICE);
    }

    private static Socket connect(CoordinatorAddress address, Time time) throws IOException {
        InetSocketAddress target = new InetSocketAddress(address.host(), address.port());
        if (target.isUnresolved()) {
            throw new java.net.UnknownHostException(address.host());
        }
        Socket socket = new Socket();
        try {
            int timeoutMillis = Math.toIntExact(time.stretch(TIMEOUT_MILLIS));
            socket.connect(target, timeoutMillis);
            socket.setSoTimeout(timeoutMillis);
            return socket;
        } catch (IOException e) {
            socket.close();
            throw e;
        }
    }

    /**
     * Sends a request on a new connection, and returns the start of the reply, such as {@code
     * HTTP/1.1 200}; empty if there is none.
     *
     * @throws IOException if the connection cannot be opened
     */
    private static String exchange(CoordinatorAddress address, String request, Time time)
            throws IOException {
        Socket socket = connect(address, time);
        try (socket) {
            socket.getOutputStream().write(request.getBytes(StandardCharsets.US_ASCII));
            byte[] prefix = socket.getInputStream().readNBytes(STATUS_LINE_BYTES);
            return new String(prefix, StandardCharsets.ISO_8859_1);
        } catch (IOException e) {
            LOG.debug("{} does not reply to plaintext HTTP", address, e);
            return "";
        }
    }

    /**
     * Starts a handshake as a node does, and aborts it at the server's certificate. Empty if the
     * server does not use TLS.
     */
    private static Optional<AddressProbe> probeTls(CoordinatorAddress address, Time time) {
        CertificateDetector detector = new CertificateDetector();
        try (Socket socket = connect(address, time)) {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, new TrustManager[] {detector}, null);
            try (SSLSocket tls =
                    (SSLSocket)
                            context.getSocketFactory()
                                    .createSocket(socket, address.host(), address.port(), true)) {
                SSLParameters parameters = tls.getSSLParameters();
                parameters.setProtocols(new String[] {NodeTls.PROTOCOL});
                parameters.setApplicationProtocols(new String[] {HTTP2});
                tls.setSSLParameters(parameters);
                tls.startHandshake();
            }
        } catch (IOException | GeneralSecurityException e) {
            LOG.debug("TLS probe handshake with {} ended", address, e);
            if (e instanceof SocketTimeoutException && detector.result == null) {
                return Optional.of(STALLED);
            }
            // A coordinator accepts this hello. A proxy may lack TLS 1.3, HTTP/2 or the host name.
            if (String.valueOf(e.getMessage()).contains("Received fatal alert")) {
                return Optional.of(TLS_PROXY);
            }
        }
        return Optional.ofNullable(detector.result);
    }

    /** A trust manager that records what kind of certificate it saw, and rejects all of them. */
    private static final class CertificateDetector implements X509TrustManager {
        private @Nullable AddressProbe result;

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type)
                throws CertificateException {
            throw new CertificateException("client certificates are not expected");
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type)
                throws CertificateException {
            result = NodeName.of(chain[0]).isPresent() ? TLS : TLS_PROXY;
            throw new CertificateException("probe only; the handshake is aborted");
        }

        @Override
        public X509Certificate[] getAcceptedIssuers() {
            return new X509Certificate[0];
        }
    }
}
