package coop.sahkar.deploy.e2e;

import java.io.ByteArrayInputStream;
import java.io.InputStream;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.List;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLHandshakeException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;

/**
 * The part of curl that the PowerShell installer uses, for Wine. Like the curl.exe of Windows 10,
 * it has no TLS 1.3. It runs with only its own class files and the JDK.
 */
public final class Windows10Curl extends X509ExtendedTrustManager {
    private static final int HTTP_ERROR = 22;
    private static final int UNTRUSTED = 60;

    private Windows10Curl() {}

    public static void main(String[] arguments) throws Exception {
        List<String> options = List.of(arguments);
        TrustManagerFactory roots = TrustManagerFactory.getInstance("PKIX");
        KeyStore store = null;
        if (options.contains("--cacert")) {
            store = KeyStore.getInstance("PKCS12");
            store.load(null, null);
            byte[] pem = Files.readAllBytes(Path.of(options.get(options.indexOf("--cacert") + 1)));
            store.setCertificateEntry(
                    "ca",
                    CertificateFactory.getInstance("X.509")
                            .generateCertificate(new ByteArrayInputStream(pem)));
        }
        roots.init(store);
        SSLContext tls = SSLContext.getInstance("TLS");
        tls.init(
                null,
                options.contains("-fsSk")
                        ? new TrustManager[] {new Windows10Curl()}
                        : roots.getTrustManagers(),
                null);
        SSLParameters parameters = new SSLParameters(null, new String[] {"TLSv1.2"});
        parameters.setApplicationProtocols(new String[] {"http/1.1"});
        int exitCode;
        try (HttpClient client =
                HttpClient.newBuilder()
                        .version(HttpClient.Version.HTTP_1_1)
                        .sslContext(tls)
                        .sslParameters(parameters)
                        .build()) {
            HttpResponse<InputStream> response =
                    client.send(
                            HttpRequest.newBuilder(URI.create(options.getLast())).build(),
                            HttpResponse.BodyHandlers.ofInputStream());
            if (options.contains("--output")) {
                Files.copy(
                        response.body(),
                        Path.of(options.get(options.indexOf("--output") + 1)),
                        StandardCopyOption.REPLACE_EXISTING);
            } else {
                response.body().transferTo(System.out);
                System.out.flush();
            }
            exitCode = response.statusCode() == 200 ? 0 : HTTP_ERROR;
        } catch (SSLHandshakeException e) {
            if (!String.valueOf(e.getMessage()).contains("PKIX")) {
                throw e;
            }
            exitCode = UNTRUSTED;
        }
        System.exit(exitCode);
    }

    // The option -k accepts every server.

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type, SSLEngine engine) {}

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type, Socket socket) {}

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type) {}

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type, SSLEngine engine) {}

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type, Socket socket) {}

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type) {}

    @Override
    public X509Certificate[] getAcceptedIssuers() {
        return new X509Certificate[0];
    }
}
