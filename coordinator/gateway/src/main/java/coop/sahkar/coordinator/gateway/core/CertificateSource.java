package coop.sahkar.coordinator.gateway.core;

import java.net.URI;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** Where the certificate for browsers and SDKs comes from. Nodes always get the pool's own. */
public sealed interface CertificateSource {
    /** No public certificate: every client gets the one from the pool's CA. */
    record PoolCa() implements CertificateSource {}

    /**
     * PEM files that the operator maintains.
     *
     * @param chain the certificate, followed by its intermediates
     * @param key the private key; may be the same file
     */
    record PemFiles(Path chain, Path key) implements CertificateSource {}

    /**
     * A certificate from an ACME CA.
     *
     * @param host the DNS name
     * @param directory the CA's directory URL
     * @param roots additional root certificates for that URL; null for none
     * @param email the account's contact; null for none
     * @param folder holds the account key and the certificate
     */
    record Acme(
            String host, URI directory, @Nullable Path roots, @Nullable String email, Path folder)
            implements CertificateSource {
        /** The default CA. */
        public static final URI LETS_ENCRYPT =
                URI.create("https://acme-v02.api.letsencrypt.org/directory");

        /** A file of this name in the folder makes the coordinator renew its certificate. */
        public static final String RENEWAL_REQUEST = "renew";

        /** The CA's name, for messages. */
        public String caName() {
            return directory.equals(LETS_ENCRYPT) ? "Let's Encrypt" : directory.getAuthority();
        }
    }
}
