package coop.sahkar.coordinator.gateway.tls;

import com.google.common.net.InetAddresses;
import coop.sahkar.coordinator.gateway.core.CertificateSource.Acme;
import coop.sahkar.coordinator.gateway.tls.AcmeStore.Issued;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.PublicCertificateReply;
import coop.sahkar.proto.v1.PublicCertificateRequest;
import java.io.IOException;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.shredzone.acme4j.exception.AcmeException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Obtains a certificate from an ACME CA, and renews it when the CA's renewal information or the
 * operator asks for that, and at the latest after two thirds of its lifetime, or half of a short
 * one.
 *
 * <p>The coordinators behind one name share one certificate, because CAs limit duplicates. One that
 * needs a certificate first asks the others for theirs, and orders only if none has a current one.
 *
 * <p>Only one may order at a time: a TLS-ALPN-01 handshake names the host but not the order, so a
 * coordinator could not choose between two challenges. They take turns by Lamport's one-bit
 * algorithm. A coordinator sets {@code ordering} when it sees no other flag, and then asks again.
 * It orders if there is still none, clears its flag if a lower id has set one, and otherwise keeps
 * it and asks again at the next refresh. This needs no leader and no quorum, and a coordinator that
 * cannot reach the CA does not block the others.
 */
final class AcmeCertificates implements CertificateProvider {
    private static final Logger LOG = LoggerFactory.getLogger(AcmeCertificates.class);

    /** Names without a dot, and reserved names (RFC 2606, 6761, 6762 and 8375). */
    private static final Pattern PRIVATE_NAME =
            Pattern.compile(
                    "[^.]+|.*\\.(localhost|local|internal|test|invalid|example|arpa|lan|home)"
                            + "|(.*\\.)?example\\.(com|net|org)");

    private static final Duration SHORT_LIFETIME = Duration.ofDays(10);
    static final Duration RENEWAL_INFO_INTERVAL = Duration.ofHours(6);

    private final Acme config;
    private final AcmeStore store;
    private final ChallengeResponder responder;
    private final CertificatePeers peers;
    private final Time time;

    private volatile @Nullable Issued issued;
    private volatile @Nullable AcmeFailure failure;
    private volatile @Nullable String saveProblem;
    private volatile boolean ordering;
    private int failures;
    private Instant suggestedRenewal = Instant.MAX;
    private Instant nextRenewalInfoAt = Instant.MIN;

    AcmeCertificates(Acme config, ChallengeResponder responder, CertificatePeers peers, Time time) {
        this.config = config;
        this.store = new AcmeStore(config);
        this.responder = responder;
        this.peers = peers;
        this.time = time;
        this.issued = store.load().orElse(null);
        if (config.directory().equals(Acme.LETS_ENCRYPT)
                && !InetAddresses.isInetAddress(config.host())
                && PRIVATE_NAME.matcher(config.host()).matches()) {
            failure =
                    new AcmeFailure(
                            "Let's Encrypt issues no certificates for %s, which is not a public DNS name. Use a registered domain for --public, or use --tls-cert and --tls-key, or --no-acme."
                                    .formatted(config.host()),
                            Instant.MAX);
        }
    }

    @Override
    public void refresh() throws InterruptedException {
        pollRenewalInfo();
        if (store.takeRenewalRequest()) {
            suggestedRenewal = Instant.MIN;
        }
        if (isDue()) {
            renew();
        }
        Issued current = issued;
        if (saveProblem != null && current != null) {
            save(current);
        }
    }

    private void pollRenewalInfo() throws InterruptedException {
        Issued current = issued;
        if (current == null || isDue() || time.now().isBefore(nextRenewalInfoAt)) {
            return;
        }
        nextRenewalInfoAt = time.now().plus(RENEWAL_INFO_INTERVAL);
        try {
            suggestedRenewal =
                    new AcmeClient(config, time)
                            .suggestedRenewal(store.accountKey(), current.certificate().leaf())
                            .orElse(Instant.MAX);
        } catch (AcmeException | IOException | RuntimeException e) {
            LOG.info("The CA's renewal information cannot be read: {}", e.toString());
        }
    }

    private boolean isDue() {
        Issued current = issued;
        return current == null
                || !time.now().isBefore(suggestedRenewal)
                || !time.now().isBefore(current.renewAt())
                || !time.now().isBefore(current.certificate().expiresAt());
    }

    private void renew() throws InterruptedException {
        if (!ordering) {
            boolean contended = !pollPeers().isEmpty();
            AcmeFailure last = failure;
            if (contended || !isDue() || (last != null && time.now().isBefore(last.retryAt()))) {
                return;
            }
            ordering = true;
        }
        List<String> rivals = pollPeers();
        boolean precedesAll = rivals.stream().allMatch(id -> id.compareTo(peers.selfId()) > 0);
        if (isDue() && !rivals.isEmpty() && precedesAll) {
            return;
        }
        try {
            if (isDue() && rivals.isEmpty()) {
                order();
            }
        } finally {
            ordering = false;
        }
    }

    /** Adopts any newer certificate, and returns the ids of the coordinators that are ordering. */
    private List<String> pollPeers() {
        List<PublicCertificateReply> replies = peers.get(config);
        replies.forEach(this::adoptIfNewer);
        return replies.stream()
                .filter(PublicCertificateReply::getOrdering)
                .map(PublicCertificateReply::getCoordinatorId)
                .toList();
    }

    private void adoptIfNewer(PublicCertificateReply reply) {
        Issued current = issued;
        Instant renewAt = Instant.ofEpochMilli(reply.getRenewAtMillis());
        if (reply.getPem().isEmpty() || (current != null && !renewAt.isAfter(current.renewAt()))) {
            return;
        }
        try {
            install(Issued.parse(reply.getPem(), renewAt));
        } catch (IOException e) {
            LOG.info(
                    "ignoring the certificate of {}: {}", reply.getCoordinatorId(), e.getMessage());
        }
    }

    private void order() throws InterruptedException {
        List<String> absent = new ArrayList<>();
        Issued current = issued;
        // A CA refuses to replace what another account has ordered, so only the first attempt asks.
        X509Certificate replaced =
                current == null || failures > 0 ? null : current.certificate().leaf();
        try {
            String pem =
                    new AcmeClient(config, time)
                            .order(
                                    store.accountKey(),
                                    replaced,
                                    validation -> absent.addAll(publish(validation)));
            ServerCertificate certificate = ServerCertificate.parse(pem, pem);
            // Counted on this clock, so that skew against the CA cannot cause a renewal loop.
            Duration lifetime = certificate.lifetime();
            Instant renewAt =
                    time.now()
                            .plusSeconds(
                                    lifetime.compareTo(SHORT_LIFETIME) < 0
                                            ? lifetime.toSeconds() / 2
                                            : lifetime.toSeconds() * 2 / 3);
            install(new Issued(certificate, pem, renewAt));
        } catch (AcmeException
                | IOException
                | RuntimeException e) { // some of acme4j's are unchecked
            LOG.debug("the ACME order failed", e);
            failure = AcmeFailure.of(e, config, absent, failures++, time.now());
        }
    }

    /** Returns the addresses of the coordinators that cannot respond to the challenge. */
    private List<String> publish(byte[] validation) throws IOException {
        responder.respond(config.host(), validation);
        return peers.challenge(config.host(), validation);
    }

    private void install(Issued newer) throws IOException {
        ServerCertificate certificate = newer.certificate();
        if (!certificate.covers(config.host()) || !time.now().isBefore(certificate.expiresAt())) {
            throw new IOException(
                    "the certificate is for another name, or has expired by this machine's clock");
        }
        save(newer);
        failure = null;
        failures = 0;
        suggestedRenewal = Instant.MAX;
        // Not at once, so that a CA that wants every certificate renewed causes no loop.
        nextRenewalInfoAt = time.now().plus(RENEWAL_INFO_INTERVAL);
        issued = newer;
    }

    private void save(Issued current) {
        try {
            store.save(current);
            saveProblem = null;
        } catch (IOException e) {
            saveProblem =
                    "Cannot save the certificate in %s (%s), so a restart would order another. Check the free space and the permissions."
                            .formatted(config.folder(), e.getMessage());
        }
    }

    /** Returns this coordinator's state for another one. */
    PublicCertificateReply.Builder describe(PublicCertificateRequest request) {
        PublicCertificateReply.Builder reply = PublicCertificateReply.newBuilder();
        if (request.getHost().equals(config.host())) {
            // Read before the certificate: an order that has ended has also installed its result.
            reply.setOrdering(ordering);
            Issued current = issued;
            if (current != null && request.getDirectory().equals(config.directory().toString())) {
                reply.setPem(current.pem()).setRenewAtMillis(current.renewAt().toEpochMilli());
            }
        }
        return reply;
    }

    @Override
    public @Nullable ServerCertificate certificate() {
        Issued current = issued;
        return current == null ? null : current.certificate();
    }

    @Override
    public @Nullable String problem() {
        AcmeFailure last = failure;
        return last == null ? saveProblem : last.message();
    }
}
