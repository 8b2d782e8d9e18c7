package coop.sahkar.coordinator.gateway.tls;

import com.linecorp.armeria.common.HttpResponse;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.governance.reply.PoolReplies.PublicCertificate;
import java.time.Instant;
import java.util.Locale;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The certificate that browsers get from a gateway now.
 *
 * @param source where it comes from
 * @param expiresAt when it expires; null without TLS
 * @param problem why issuance, renewal or reloading fails, and what to do; null if nothing fails
 */
public record CertificateStatus(
        Source source, @Nullable Instant expiresAt, @Nullable String problem) {
    /** The origin of a certificate. */
    public enum Source {
        ACME,
        FILE,
        POOL
    }

    /** True if clients need not know the pool's CA. The operator vouches for a file's issuer. */
    public boolean trusted() {
        return source != Source.POOL;
    }

    /** The response of {@code GET /health/certificate}. */
    public HttpResponse toResponse() {
        return Json.reply(
                new PublicCertificate(
                        source.name().toLowerCase(Locale.ROOT),
                        trusted(),
                        Optional.ofNullable(expiresAt).map(Instant::getEpochSecond),
                        Optional.ofNullable(problem)));
    }
}
