package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.gateway.core.CertificateSource;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.tls.CertificateStatus;
import coop.sahkar.coordinator.gateway.tls.PublicCertificates;
import coop.sahkar.coordinator.gateway.tls.RedirectServer;
import coop.sahkar.deploy.cli.support.ResourceScope;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.Optional;
import java.util.function.Consumer;

/** Starts the public certificate and the HTTP redirect, and reports on both. */
final class PublicHttps {
    private PublicHttps() {}

    /** Starts to obtain or reload the certificate; the result is reported later. */
    static void startCertificate(
            PublicCertificates certificates, GatewayOptions options, Consumer<String> note) {
        describe(certificates.status(), options).ifPresent(note);
        certificates.start(note);
    }

    private static Optional<String> describe(CertificateStatus status, GatewayOptions options) {
        Instant expiry = status.expiresAt();
        String validity =
                expiry == null
                        ? ""
                        : ", valid until " + expiry.atOffset(ZoneOffset.UTC).toLocalDate();
        if (status.problem() != null) {
            return Optional.empty(); // logged as a warning
        }
        return switch (options.certificateSource()) {
            case CertificateSource.Acme acme when status.trusted() ->
                    Optional.of(
                            "Browsers get a certificate from %s%s; it is renewed automatically."
                                    .formatted(acme.caName(), validity));
            case CertificateSource.Acme acme ->
                    Optional.of(
                            "Requesting a certificate for %s from %s. This accepts the CA's terms of service%s; --no-acme turns it off."
                                    .formatted(
                                            acme.host(),
                                            acme.caName(),
                                            acme.directory()
                                                            .equals(
                                                                    CertificateSource.Acme
                                                                            .LETS_ENCRYPT)
                                                    ? " (https://letsencrypt.org/repository/)"
                                                    : ""));
            case CertificateSource.PemFiles files ->
                    Optional.of(
                            "Browsers get the certificate in %s%s."
                                    .formatted(files.chain(), validity));
            case CertificateSource.PoolCa _ -> Optional.empty();
        };
    }

    /** Redirects HTTP on an extra port. The pool also works without it. */
    static void startRedirect(
            int port,
            Coordinator coordinator,
            GatewayOptions options,
            ResourceScope lifetime,
            Consumer<String> note) {
        String baseUrl = options.baseUrl(coordinator);
        try {
            RedirectServer server =
                    lifetime.add(
                            RedirectServer.start(
                                    new InetSocketAddress(options.host(), port),
                                    baseUrl,
                                    coordinator.time()));
            note.accept("Port %d redirects HTTP to %s.".formatted(server.port(), baseUrl));
        } catch (IOException e) {
            note.accept(
                    "Port %d is not available (%s), so it does not redirect HTTP to HTTPS. The pool does not need it; --redirect-port off hides this message."
                            .formatted(port, e.getMessage()));
        }
    }
}
