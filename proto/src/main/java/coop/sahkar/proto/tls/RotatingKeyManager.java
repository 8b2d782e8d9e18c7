package coop.sahkar.proto.tls;

import java.net.Socket;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.cert.X509Certificate;
import java.util.function.Supplier;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.X509ExtendedKeyManager;
import org.jspecify.annotations.Nullable;

/**
 * Presents the newest credentials in each handshake. The alias is the certificate's serial number,
 * so a handshake in progress keeps the credentials that it started with.
 */
final class RotatingKeyManager extends X509ExtendedKeyManager {
    private static final String KEY_TYPE = "EC";

    private final Supplier<Credentials> source;
    private volatile @Nullable Credentials previous;
    private volatile Credentials current;

    RotatingKeyManager(Supplier<Credentials> source) {
        this.source = source;
        this.current = source.get();
    }

    private String alias() {
        Credentials latest = source.get();
        Credentials known = current;
        if (!alias(latest).equals(alias(known))) {
            previous = known;
            current = latest;
        }
        return alias(latest);
    }

    private static String alias(Credentials credentials) {
        return credentials.certificate().getSerialNumber().toString(16);
    }

    private Credentials credentialsFor(String alias) {
        Credentials older = previous;
        return older != null && alias(older).equals(alias) ? older : current;
    }

    private @Nullable String chooseAlias(String[] types) {
        for (String type : types) {
            if (type.startsWith(KEY_TYPE)) {
                return alias();
            }
        }
        return null;
    }

    @Override
    public String[] getClientAliases(String type, Principal[] issuers) {
        return new String[] {alias()};
    }

    @Override
    public @Nullable String chooseClientAlias(String[] types, Principal[] issuers, Socket socket) {
        return chooseAlias(types);
    }

    @Override
    public @Nullable String chooseEngineClientAlias(
            String[] types, Principal[] issuers, SSLEngine engine) {
        return chooseAlias(types);
    }

    @Override
    public String[] getServerAliases(String type, Principal[] issuers) {
        return new String[] {alias()};
    }

    @Override
    public @Nullable String chooseServerAlias(String type, Principal[] issuers, Socket socket) {
        return chooseAlias(new String[] {type});
    }

    @Override
    public @Nullable String chooseEngineServerAlias(
            String type, Principal[] issuers, SSLEngine engine) {
        return chooseAlias(new String[] {type});
    }

    @Override
    public X509Certificate[] getCertificateChain(String alias) {
        Credentials credentials = credentialsFor(alias);
        return new X509Certificate[] {credentials.certificate(), credentials.authority()};
    }

    @Override
    public PrivateKey getPrivateKey(String alias) {
        return credentialsFor(alias).key();
    }
}
