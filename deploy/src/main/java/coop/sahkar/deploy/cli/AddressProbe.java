package coop.sahkar.deploy.cli;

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

/** What is found at an address where no coordinator could be asked, so that it can be named. */
enum AddressProbe {
    /** The name belongs to no machine. */
    NO_SUCH_MACHINE,
    /** The machine says that nothing listens there. */
    NOTHING_LISTENS,
    /** Nothing is heard of the machine. */
    SILENCE,
    /** A coordinator that speaks encrypted. */
    ENCRYPTED,
    /** A coordinator that speaks in the open. */
    OPEN,
    /** A coordinator in the open that is not ready: it reaches no majority of the others. */
    OPEN_WITHOUT_MAJORITY,
    /** Something else. */
    STRANGER;

    private static final Logger LOG = LoggerFactory.getLogger(AddressProbe.class);
    private static final int PATIENCE_MILLIS = 2_000;
    private static final int MOST_BYTES = 12;

    /** Looks; tells nobody anything but that somebody looks. */
    static AddressProbe at(CoordinatorAddress address) {
        return at(address, Time.system());
    }

    /**
     * Like {@link #at(CoordinatorAddress)}, with timeouts stretched by the factor of {@code time}.
     */
    static AddressProbe at(CoordinatorAddress address, Time time) {
        try (Socket socket = connected(address, time)) {
            Optional<String> said = ask(socket, address);
            if (said.isPresent()) {
                return said.get().endsWith(" 503") ? OPEN_WITHOUT_MAJORITY : OPEN;
            }
        } catch (ConnectException e) {
            return NOTHING_LISTENS;
        } catch (java.net.UnknownHostException e) {
            return NO_SUCH_MACHINE;
        } catch (IOException e) {
            return SILENCE;
        }
        return encrypted(address, time) ? ENCRYPTED : STRANGER;
    }

    private static Socket connected(CoordinatorAddress address, Time time) throws IOException {
        InetSocketAddress to = new InetSocketAddress(address.host(), address.port());
        if (to.isUnresolved()) {
            throw new java.net.UnknownHostException(address.host());
        }
        Socket socket = new Socket();
        try {
            int timeoutMillis = Math.toIntExact(time.stretch(PATIENCE_MILLIS));
            socket.connect(to, timeoutMillis);
            socket.setSoTimeout(timeoutMillis);
            return socket;
        } catch (IOException e) {
            socket.close();
            throw e;
        }
    }

    /** Protocol and status, such as {@code HTTP/1.1 200}; empty if that is not what is spoken. */
    private static Optional<String> ask(Socket socket, CoordinatorAddress address) {
        try {
            String question = "GET /health/ready HTTP/1.1\r\nHost: %s\r\n\r\n".formatted(address);
            socket.getOutputStream().write(question.getBytes(StandardCharsets.US_ASCII));
            byte[] begin = socket.getInputStream().readNBytes(MOST_BYTES);
            String said = new String(begin, StandardCharsets.ISO_8859_1);
            return said.startsWith("HTTP/1.") ? Optional.of(said) : Optional.empty();
        } catch (IOException e) {
            LOG.debug("{} does not speak HTTP in the open", address, e);
            return Optional.empty();
        }
    }

    /** Whether a certificate is shown, whosever it is: nothing is said to who shows it. */
    private static boolean encrypted(CoordinatorAddress address, Time time) {
        CertificateDetector seen = new CertificateDetector();
        try (Socket socket = connected(address, time)) {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, new TrustManager[] {seen}, null);
            try (SSLSocket tls =
                    (SSLSocket)
                            context.getSocketFactory()
                                    .createSocket(socket, address.host(), address.port(), true)) {
                tls.startHandshake();
            }
        } catch (IOException | GeneralSecurityException e) {
            LOG.debug("{} ends the handshake", address, e);
        }
        return seen.certificate;
    }

    /** Takes note that there is a certificate, and trusts none. */
    private static final class CertificateDetector implements X509TrustManager {
        private boolean certificate;

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type)
                throws java.security.cert.CertificateException {
            throw new java.security.cert.CertificateException("nobody is expected");
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type)
                throws java.security.cert.CertificateException {
            certificate = true;
            throw new java.security.cert.CertificateException("seen, and that is enough");
        }

        @Override
        public X509Certificate[] getAcceptedIssuers() {
            return new X509Certificate[0];
        }
    }
}
