package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import coop.sahkar.proto.NetworkErrors;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.util.regex.Pattern;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;

/** Tells a rejected certificate from other reasons why a TLS connection fails. */
@Internal
public final class TlsFailures {
    private static final int MAX_CAUSES = 16;
    private static final Pattern CERTIFICATE_ALERT =
            Pattern.compile(NetworkErrors.CERTIFICATE_ALERT);

    private TlsFailures() {}

    /** True if this side rejected the peer's certificate as expired or not yet valid. */
    public static boolean isOutsideValidity(@Nullable Throwable failure) {
        Throwable cause = failure;
        for (int i = 0; cause != null && i < MAX_CAUSES; i++, cause = cause.getCause()) {
            if (cause instanceof CertificateExpiredException
                    || cause instanceof CertificateNotYetValidException) {
                return true;
            }
        }
        return false;
    }

    /**
     * True if this side rejected the peer's certificate, or the peer reported that it rejected
     * ours. False for timeouts and closed connections, which a restarting peer also causes.
     */
    public static boolean isCertificateRejection(@Nullable Throwable failure) {
        Throwable cause = failure;
        for (int i = 0; cause != null && i < MAX_CAUSES; i++, cause = cause.getCause()) {
            if (cause instanceof CertificateException
                    || (cause instanceof SSLException
                            && CERTIFICATE_ALERT
                                    .matcher(String.valueOf(cause.getMessage()))
                                    .find())) {
                return true;
            }
        }
        return false;
    }
}
