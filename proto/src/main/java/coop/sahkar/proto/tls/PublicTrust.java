package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** The root certificates for servers that are verified by host name, as browsers do. */
@Internal
public final class PublicTrust {
    private static final String ROOTS_VARIABLE = "SSL_CERT_FILE";

    private final X509TrustManager manager;

    private PublicTrust(X509TrustManager manager) {
        this.manager = manager;
    }

    /**
     * Trusts the JVM's roots, and those in the file that {@code SSL_CERT_FILE} names.
     *
     * @throws IOException if that file cannot be read or has no certificate
     */
    public static PublicTrust system() throws IOException {
        String file = System.getenv(ROOTS_VARIABLE);
        try {
            return of(file == null || file.isBlank() ? List.of() : read(Path.of(file)));
        } catch (IOException e) {
            throw new IOException(ROOTS_VARIABLE + ": " + e.getMessage(), e);
        }
    }

    /**
     * Trusts the JVM's roots, and those in a PEM file.
     *
     * @throws IOException if the file cannot be read or has no certificate
     */
    public static PublicTrust including(Path roots) throws IOException {
        return of(read(roots));
    }

    private static Collection<? extends Certificate> read(Path file) throws IOException {
        if (!Files.isRegularFile(file) || !Files.isReadable(file)) {
            throw new IOException(file + " is not a readable file");
        }
        try (InputStream in = Files.newInputStream(file)) {
            Collection<? extends Certificate> roots =
                    CertificateFactory.getInstance("X.509").generateCertificates(in);
            if (roots.isEmpty()) {
                throw new CertificateException("the file is empty");
            }
            return roots;
        } catch (CertificateException e) {
            throw new IOException(file + " contains no PEM certificate", e);
        }
    }

    private static PublicTrust of(Collection<? extends Certificate> extraRoots) throws IOException {
        try {
            TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
            factory.init((KeyStore) null);
            List<Certificate> roots = new ArrayList<>(extraRoots);
            roots.addAll(List.of(manager(factory).getAcceptedIssuers()));
            KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
            store.load(null, null);
            for (int i = 0; i < roots.size(); i++) {
                store.setCertificateEntry("root-" + i, roots.get(i));
            }
            factory.init(store);
            return new PublicTrust(manager(factory));
        } catch (GeneralSecurityException e) {
            throw new IOException("the JVM's root certificates cannot be loaded: " + e, e);
        }
    }

    private static X509TrustManager manager(TrustManagerFactory factory) {
        return (X509TrustManager) factory.getTrustManagers()[0];
    }

    /** The trust manager. It checks host names if the connection asks for that. */
    public X509TrustManager manager() {
        return manager;
    }

    /** Creates a client context with these roots. */
    public SSLContext sslContext() {
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, new TrustManager[] {manager}, null);
            return context;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("this JVM does not support TLS", e);
        }
    }
}
