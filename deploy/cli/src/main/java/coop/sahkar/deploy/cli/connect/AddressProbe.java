package coop.sahkar.deploy.cli.connect;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.cert.X509Certificate;
import java.util.Optional;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509TrustManager;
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
    /** Something other than a coordinator listens on the port. */
    OTHER_SERVICE;

    private static final Logger LOG = LoggerFactory.getLogger(AddressProbe.class);
    private static final int TIMEOUT_MILLIS = 2_000;
    private static final int STATUS_LINE_BYTES = 12;

    /** Probes the address without sending credentials or user data. */
    public static AddressProbe probe(CoordinatorAddress address) {
        return probe(address, Time.system());
    }

    /**
     * Like {@link #probe(CoordinatorAddress)}, with timeouts stretched by the factor of {@code
     * time}.
     */
    public static AddressProbe probe(CoordinatorAddress address, Time time) {
        try (Socket socket = connect(address, time)) {
            Optional<String> statusLine = requestHealth(socket, address);
            if (statusLine.isPresent()) {
                return statusLine.get().endsWith(" 503") ? PLAINTEXT_NO_QUORUM : PLAINTEXT;
            }
        } catch (ConnectException e) {
            return CONNECTION_REFUSED;
        } catch (java.net.UnknownHostException e) {
            return UNKNOWN_HOST;
        } catch (IOException e) {
            return NO_RESPONSE;
        }
        return presentsCertificate(address, time) ? TLS : OTHER_SERVICE;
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
     * Returns the start of the status line, such as {@code HTTP/1.1 200}; empty if the server does
     * not speak HTTP.
     */
    private static Optional<String> requestHealth(Socket socket, CoordinatorAddress address) {
        try {
            String request = "GET /health/ready HTTP/1.1\r\nHost: %s\r\n\r\n".formatted(address);
            socket.getOutputStream().write(request.getBytes(StandardCharsets.US_ASCII));
            byte[] prefix = socket.getInputStream().readNBytes(STATUS_LINE_BYTES);
            String statusLine = new String(prefix, StandardCharsets.ISO_8859_1);
            return statusLine.startsWith("HTTP/1.") ? Optional.of(statusLine) : Optional.empty();
        } catch (IOException e) {
            LOG.debug("{} does not speak plaintext HTTP", address, e);
            return Optional.empty();
        }
    }

    /**
     * True if the server presents any TLS certificate. The handshake is aborted before data is
     * sent.
     */
    private static boolean presentsCertificate(CoordinatorAddress address, Time time) {
        CertificateDetector detector = new CertificateDetector();
        try (Socket socket = connect(address, time)) {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, new TrustManager[] {detector}, null);
            try (SSLSocket tls =
                    (SSLSocket)
                            context.getSocketFactory()
                                    .createSocket(socket, address.host(), address.port(), true)) {
                tls.startHandshake();
            }
        } catch (IOException | GeneralSecurityException e) {
            LOG.debug("TLS probe handshake with {} ended", address, e);
        }
        return detector.sawCertificate;
    }

    /**
     * A trust manager that records whether a certificate was presented, and rejects all of them.
     */
    private static final class CertificateDetector implements X509TrustManager {
        private boolean sawCertificate;

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type)
                throws java.security.cert.CertificateException {
            throw new java.security.cert.CertificateException(
                    "client certificates are not expected");
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type)
                throws java.security.cert.CertificateException {
            sawCertificate = true;
            throw new java.security.cert.CertificateException(
                    "probe only; the handshake is aborted");
        }

        @Override
        public X509Certificate[] getAcceptedIssuers() {
            return new X509Certificate[0];
        }
    }
}
