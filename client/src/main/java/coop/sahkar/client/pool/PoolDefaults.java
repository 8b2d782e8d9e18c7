package coop.sahkar.client.pool;

import coop.sahkar.proto.Internal;
import coop.sahkar.proto.tls.PublicTrust;
import coop.sahkar.proto.tls.Transport;
import java.io.IOException;

/** The settings for a pool that come from the environment. */
@Internal
public final class PoolDefaults {
    private PoolDefaults() {}

    /** Returns the API key in {@code SAHKAR_API_KEY}; empty if there is none. */
    public static String key() {
        return System.getenv().getOrDefault("SAHKAR_API_KEY", "").strip();
    }

    /**
     * Returns TLS with the public CAs, or else plaintext.
     *
     * @throws IllegalArgumentException if {@code SSL_CERT_FILE} is unusable
     */
    public static Transport transport(boolean https) {
        try {
            return https ? Transport.publiclyTrusted(PublicTrust.system()) : Transport.OPEN;
        } catch (IOException e) {
            throw new IllegalArgumentException(e.getMessage(), e);
        }
    }
}
