package coop.sahkar.deploy.cli.doctor;

import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.governance.reply.ReplyJson;
import coop.sahkar.proto.tls.PublicTrust;
import io.grpc.netty.shaded.io.netty.handler.ssl.util.InsecureTrustManagerFactory;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectReader;
import tools.jackson.databind.node.MissingNode;

/**
 * The response to one HTTPS request, as a browser would get it from one IP address of a name. The
 * probe accepts any certificate in order to inspect it, and therefore sends no credentials.
 *
 * @param chain the server's certificates, its own first
 * @param body the JSON body; a missing node if there is none
 */
record HttpsProbe(List<X509Certificate> chain, JsonNode body) {
    private static final int MAX_RESPONSE_BYTES = 16 * 1024;

    /** The end of a chunked response follows the body. */
    private static final ObjectReader JSON =
            ReplyJson.MAPPER.reader().without(DeserializationFeature.FAIL_ON_TRAILING_TOKENS);

    /** Returns the body as a record of {@code governance.reply}; empty if it is something else. */
    <T> Optional<T> reply(Class<T> type) {
        try {
            return Optional.ofNullable(JSON.treeToValue(body, type));
        } catch (JacksonException _) {
            return Optional.empty();
        }
    }

    /**
     * Sends a GET request.
     *
     * @param name the name for SNI and the Host header
     * @param target where to connect
     * @param timeoutMillis the limit for the whole exchange
     * @throws IOException if there is no TLS server there, or it does not respond in time
     */
    static HttpsProbe get(
            PublicAddress name, InetSocketAddress target, String path, int timeoutMillis)
            throws IOException {
        try (Socket tcp = new Socket()) {
            tcp.connect(target, timeoutMillis);
            CompletableFuture.delayedExecutor(timeoutMillis, TimeUnit.MILLISECONDS)
                    .execute(() -> abort(tcp));
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, InsecureTrustManagerFactory.INSTANCE.getTrustManagers(), null);
            SSLSocket tls =
                    (SSLSocket)
                            context.getSocketFactory()
                                    .createSocket(tcp, name.host(), name.port(), true);
            String request =
                    "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n"
                            .formatted(path, name.endpoint());
            tls.getOutputStream().write(request.getBytes(StandardCharsets.US_ASCII));
            List<X509Certificate> chain =
                    Arrays.stream(tls.getSession().getPeerCertificates())
                            .map(X509Certificate.class::cast)
                            .toList();
            return new HttpsProbe(chain, readBody(tls.getInputStream()));
        } catch (GeneralSecurityException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private static void abort(Socket socket) {
        try {
            socket.close();
        } catch (IOException _) {
            // The probe has failed or finished either way.
        }
    }

    /** Stops at the end of the JSON, because a gateway closes the connection only seconds later. */
    private static JsonNode readBody(InputStream in) throws IOException {
        byte[] response = new byte[MAX_RESPONSE_BYTES];
        int length = 0;
        JsonNode body = MissingNode.getInstance();
        while (body.isMissingNode() && length < response.length) {
            int count = in.read(response, length, response.length - length);
            if (count < 0) {
                break;
            }
            length += count;
            body = json(new String(response, 0, length, StandardCharsets.UTF_8));
        }
        return body;
    }

    private static JsonNode json(String response) {
        int start = response.indexOf('{', response.indexOf("\r\n\r\n"));
        try {
            return start < 0 ? MissingNode.getInstance() : JSON.readTree(response.substring(start));
        } catch (JacksonException _) {
            return MissingNode.getInstance();
        }
    }

    X509Certificate certificate() {
        return chain.getFirst();
    }

    /** Whether the chain leads to a root of the JVM or of {@code SSL_CERT_FILE}. */
    boolean isTrustedHere() {
        try {
            PublicTrust.system()
                    .manager()
                    .checkServerTrusted(chain.toArray(X509Certificate[]::new), "UNKNOWN");
            return true;
        } catch (GeneralSecurityException | IOException _) {
            return false;
        }
    }
}
