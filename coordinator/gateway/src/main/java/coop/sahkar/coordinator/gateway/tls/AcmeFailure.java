package coop.sahkar.coordinator.gateway.tls;

import com.google.common.base.Ascii;
import com.google.common.base.Throwables;
import coop.sahkar.coordinator.gateway.core.CertificateSource.Acme;
import java.nio.channels.UnresolvedAddressException;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.stream.Stream;
import javax.net.ssl.SSLException;
import org.shredzone.acme4j.exception.AcmeNetworkException;
import org.shredzone.acme4j.exception.AcmeRateLimitedException;
import org.shredzone.acme4j.exception.AcmeServerException;

/**
 * A failed order.
 *
 * @param message the reason and the remedy, for the operator
 * @param retryAt the earliest time for the next order
 */
record AcmeFailure(String message, Instant retryAt) {
    /** At most four attempts in any hour: Let's Encrypt allows five failed validations. */
    private static final List<Duration> BACKOFF =
            Stream.of(1, 5, 15, 60, 180, 360).map(Duration::ofMinutes).toList();

    /** The longest period of Let's Encrypt's rate limits. */
    private static final Duration MAX_RETRY_AFTER = Duration.ofDays(7);

    private static final int MAX_DETAIL_CHARS = 400;

    /**
     * Explains an exception.
     *
     * @param absent the addresses of the coordinators that did not take the challenge
     * @param earlierFailures the number of consecutive failures before this one
     */
    static AcmeFailure of(
            Exception cause, Acme config, List<String> absent, int earlierFailures, Instant now) {
        Instant retryAt = now.plus(BACKOFF.get(Math.min(earlierFailures, BACKOFF.size() - 1)));
        if (cause instanceof AcmeRateLimitedException limited) {
            Instant allowed = limited.getRetryAfter().orElse(now.plus(BACKOFF.getLast()));
            Instant latest = now.plus(MAX_RETRY_AFTER);
            if (allowed.isAfter(retryAt)) {
                retryAt = allowed.isAfter(latest) ? latest : allowed;
            }
        }
        return new AcmeFailure(
                "Cannot get a certificate for %s from %s: %s. %s The next attempt is at %s, or after a restart."
                        .formatted(
                                config.host(),
                                config.caName(),
                                detail(cause),
                                remedy(cause, config, absent),
                                retryAt.truncatedTo(ChronoUnit.SECONDS)),
                retryAt);
    }

    /** One line of limited length, since the text may come from the CA. */
    private static String detail(Exception cause) {
        Throwable root = Throwables.getRootCause(cause);
        String text;
        if (root instanceof UnresolvedAddressException) {
            text = "its host name does not resolve";
        } else if (root.getMessage() != null) {
            text = root.getMessage();
        } else {
            text =
                    cause instanceof AcmeNetworkException
                            ? "the connection failed"
                            : root.toString();
        }
        String line = text.replaceAll("[\\p{Cntrl}\\s]+", " ").strip().replaceFirst("\\.$", "");
        return Ascii.truncate(line, MAX_DETAIL_CHARS, "...");
    }

    private static String remedy(Exception cause, Acme config, List<String> absent) {
        if (cause instanceof AcmeNetworkException) {
            return Throwables.getCausalChain(cause).stream()
                            .anyMatch(SSLException.class::isInstance)
                    ? "If this is a private CA, pass its root certificate with --acme-ca."
                    : "Check that this machine can reach %s.".formatted(config.directory());
        }
        String type =
                cause instanceof AcmeServerException server
                        ? server.getType().toString().replaceFirst(".*:", "")
                        : "";
        return switch (type) {
            case "dns" ->
                    "Create a DNS record (A or AAAA) that points %s to this machine."
                            .formatted(config.host());
            case "connection", "tls", "unauthorized", "incorrectResponse" ->
                    !absent.isEmpty()
                            ? "The CA tries only one address of %s, and no coordinator responded at %s. Start it, or remove its DNS record."
                                    .formatted(config.host(), String.join(" or ", absent))
                            : "Check that every DNS record of %s points to a coordinator, and that port 443 reaches it from the internet. Behind a proxy that terminates TLS, use --no-acme."
                                    .formatted(config.host());
            case "caa" -> "Allow this CA in the domain's CAA record.";
            case "rateLimited" -> "Wait for the CA's rate limit, or use --tls-cert and --tls-key.";
            case "invalidContact", "unsupportedContact" -> "Correct --acme-email.";
            case "rejectedIdentifier" ->
                    "Use another name for --public, or use --tls-cert and --tls-key.";
            default -> "Check --acme-directory, or use --tls-cert and --tls-key.";
        };
    }
}
