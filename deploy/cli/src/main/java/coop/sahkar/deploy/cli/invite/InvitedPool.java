package coop.sahkar.deploy.cli.invite;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.CoordinatorAddressParser;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.connect.PoolLink;
import coop.sahkar.deploy.cli.connect.PoolLocator;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.terminal.TerminalText;
import coop.sahkar.governance.reply.PoolReplies.About;
import coop.sahkar.proto.tls.InvitationLink;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.util.Collections;
import java.util.List;
import javax.net.ssl.SSLException;

/**
 * The pool that an invitation link points to, verified against the link's pin.
 *
 * @param about the response of {@code GET /v1/about}
 */
record InvitedPool(InvitationLink link, PoolHttp http, About about) {
    /** Connects without sending the link's secret. */
    static InvitedPool connect(InvitationLink link, Path data) {
        List<String> address = List.of(link.baseUrl().replaceFirst("^https?://", ""));
        if (!link.pin().isEmpty()) {
            List<String> withPort =
                    List.of(CoordinatorAddressParser.parse(link.baseUrl()).toString());
            List<String> located = PoolLocator.locate(data, link.pin(), withPort);
            address = located.equals(withPort) ? address : located;
        }
        if (link.pin().isEmpty() && link.baseUrl().startsWith("https:")) {
            return connectWithoutPin(link.baseUrl(), PoolHttp.publiclyTrusted(address, _ -> ""));
        }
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
        if (!link.pin().isEmpty() && !PoolLink.pinOf(pool.about()).equals(link.pin())) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The link does not match the pool at %s; check that you copied it exactly, or ask for a new one."
                            .formatted(link.baseUrl()));
        }
        return pool;
    }

    /** A publicly trusted certificate vouches for the pool's own CA. */
    private static InvitedPool connectWithoutPin(String baseUrl, PoolHttp http) {
        try {
            About about = http.get("/v1/about", About.class);
            return new InvitedPool(
                    new InvitationLink(baseUrl, "", PoolLink.pinOf(about)), http, about);
        } catch (CommandFailure failure) {
            if (!(failure.getCause() instanceof SSLException)) {
                throw failure;
            }
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s has no publicly trusted certificate. To sign up, ask for an invitation link. To sign in, use the URL in your recovery file, or any invitation link to the pool, even a used one: these identify its CA."
                            .formatted(baseUrl),
                    failure);
        }
    }

    private static InvitedPool connect(InvitationLink link, PoolHttp http) {
        return new InvitedPool(link, http, http.get("/v1/about", About.class));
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
        return link.pin().isEmpty() ? "" : about.caCertificate().orElse("");
    }

    /** The addresses at which commands and nodes reach the pool. */
    List<String> coordinators() {
        return about.coordinators();
    }

    String baseUrl() {
        return link.baseUrl();
    }

    String name() {
        String name = about.name();
        return name.isEmpty() ? "the pool" : TerminalText.escape(name);
    }

    String contact() {
        String contact = about.contact();
        return contact.isEmpty() ? "its operator" : TerminalText.escape(contact);
    }
}
