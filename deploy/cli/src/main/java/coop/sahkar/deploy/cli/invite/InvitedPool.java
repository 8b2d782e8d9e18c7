package coop.sahkar.deploy.cli.invite;

import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.cli.support.CommandFailure;
import coop.sahkar.deploy.cli.support.ExitCode;
import coop.sahkar.proto.tls.InvitationLink;
import java.io.ByteArrayInputStream;
import java.nio.charset.StandardCharsets;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import javax.net.ssl.SSLException;
import tools.jackson.databind.JsonNode;

/**
 * The pool that an invitation link points to, verified against the link's pin.
 *
 * @param about the response of {@code GET /v1/about}
 */
record InvitedPool(InvitationLink link, PoolHttp http, JsonNode about) {
    /** Connects without sending the link's secret. */
    static InvitedPool connect(InvitationLink link) {
        List<String> address = List.of(link.baseUrl().replaceFirst("^https?://", ""));
        InvitedPool pool;
        try {
            pool = connect(link, PoolHttp.pinned(link.pin(), address, _ -> ""));
        } catch (CommandFailure failure) {
            if (!(failure.getCause() instanceof SSLException)) {
                throw failure;
            }
            // A reverse proxy presents its own certificate.
            pool = connect(link, PoolHttp.publiclyTrusted(address, _ -> ""));
        }
        if (!link.pin().isEmpty() && !pool.servesPinnedAuthority()) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The link does not match the pool at %s; check that you copied it exactly, or ask for a new one."
                            .formatted(link.baseUrl()));
        }
        return pool;
    }

    private static InvitedPool connect(InvitationLink link, PoolHttp http) {
        return new InvitedPool(link, http, http.get("/v1/about"));
    }

    private boolean servesPinnedAuthority() {
        try {
            Collection<? extends Certificate> certificates =
                    CertificateFactory.getInstance("X.509")
                            .generateCertificates(
                                    new ByteArrayInputStream(
                                            caPem().getBytes(StandardCharsets.UTF_8)));
            return certificates.size() == 1
                    && certificates.iterator().next() instanceof X509Certificate authority
                    && hasAuthority(authority);
        } catch (CertificateException _) {
            return false;
        }
    }

    boolean hasAuthority(X509Certificate authority) {
        return InvitationLink.pinOf(authority).equals(link.pin());
    }

    boolean isPoolOf(SavedAccount account) {
        return account.pin().equals(link.pin())
                && (!link.pin().isEmpty()
                        || !Collections.disjoint(account.coordinators(), coordinators()));
    }

    /** The CA certificate; empty for a pool without TLS. */
    String caPem() {
        return link.pin().isEmpty() ? "" : about.path("ca_certificate").asString("");
    }

    /** The addresses at which commands and nodes reach the pool. */
    List<String> coordinators() {
        return about.path("coordinators").valueStream().map(JsonNode::asString).toList();
    }

    String baseUrl() {
        return link.baseUrl();
    }

    String name() {
        String name = about.path("name").asString("").replaceAll("\\p{Cc}", " ");
        return name.isEmpty() ? "the pool" : name;
    }
}
