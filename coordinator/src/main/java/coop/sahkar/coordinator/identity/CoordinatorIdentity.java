package coop.sahkar.coordinator.identity;

import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.Membership;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.command.Command.EnrolNode;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.Hosts;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.Joining;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.Renewal;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import io.netty.util.NetUtil;
import java.net.InetAddress;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A coordinator's TLS identity. Without a certificate in its data directory, the coordinator is
 * anonymous and all traffic is plaintext.
 */
public final class CoordinatorIdentity implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(CoordinatorIdentity.class);

    /** The pause between requests for a certificate with new names. */
    private static final int REISSUE_RETRY_SECONDS = 30;

    private final NodeFolder folder;
    private final @Nullable NodeTls tls;
    private volatile @Nullable CertificateAuthority authority;
    private volatile boolean sharing;
    private final Time time;
    private @Nullable Renewal renewal;
    private @Nullable ScheduledExecutorService reissuer;

    private CoordinatorIdentity(
            NodeFolder folder,
            @Nullable NodeTls tls,
            @Nullable CertificateAuthority authority,
            Time time) {
        this.folder = folder;
        this.tls = tls;
        this.authority = authority;
        this.sharing = folder.sharesAuthority();
        this.time = time;
    }

    /**
     * Loads the identity from the data directory.
     *
     * @param id the coordinator's id, which its certificate must match
     * @throws CoordinatorException if the certificate belongs to another node or cannot be read
     */
    public static CoordinatorIdentity read(Path dataDir, String id, Time time) {
        NodeFolder folder = NodeFolder.in(dataDir);
        try {
            Credentials credentials = folder.credentials().orElse(null);
            if (credentials == null) {
                return new CoordinatorIdentity(folder, null, null, time);
            }
            NodeName name = credentials.name();
            if (name.role() != Role.COORDINATOR || !name.id().equals(id)) {
                throw new CoordinatorException(
                        "the certificate in %s belongs to %s, but this is coordinator %s: use the certificate's id, or join again"
                                .formatted(folder.path(), name, id));
            }
            CertificateAuthority authority = folder.authority(new SecureRandom()).orElse(null);
            NodeTls tls = new NodeTls(credentials, time::unixMillis);
            CoordinatorIdentity identity = new CoordinatorIdentity(folder, tls, authority, time);
            if (authority != null) {
                folder.publish(authority);
            }
            if (authority != null
                    && !(isValid(credentials, time)
                            && CertificateAuthority.hasKeyIdentifiers(credentials.certificate()))) {
                // The log connects to itself with this certificate, before renewal starts.
                var _ = identity.renew(tls, null, List.of());
            } else if (!isValid(credentials, time)) {
                // It expired while this machine was off, and the other logs would refuse it.
                var _ =
                        identity.reissue(
                                tls, Hosts.of(credentials.certificate()), folder.coordinators());
            }
            return identity;
        } catch (IdentityException e) {
            throw new CoordinatorException(String.valueOf(e.getMessage()), e);
        }
    }

    private static boolean isValid(Credentials credentials, Time time) {
        X509Certificate certificate = credentials.certificate();
        return !time.now().isBefore(certificate.getNotBefore().toInstant())
                && time.now().isBefore(certificate.getNotAfter().toInstant());
    }

    /** Returns the transport for connections to other nodes: TLS or plaintext. */
    public Transport transport() {
        return tls == null ? Transport.OPEN : Transport.of(tls);
    }

    /** Returns the certificate authority (CA); empty if this coordinator lacks its key. */
    public Optional<CertificateAuthority> authority() {
        return Optional.ofNullable(authority);
    }

    /** Whether every voting member should have the CA key. */
    boolean isSharing() {
        return sharing;
    }

    synchronized void enableSharing() throws IdentityException {
        if (!sharing) {
            folder.shareAuthority();
            sharing = true;
        }
    }

    /** Saves the CA key from another coordinator, and issues certificates from then on. */
    void installAuthority(byte[] pem) throws IdentityException {
        CertificateAuthority copy;
        try {
            copy = CertificateAuthority.fromPem(pem, new SecureRandom());
        } catch (GeneralSecurityException e) {
            throw new IdentityException("the received key is invalid: " + e.getMessage(), e);
        }
        if (tls == null || !copy.certificate().equals(tls.credentials().authority())) {
            throw new IdentityException("the received key belongs to another co-operative");
        }
        enableSharing();
        // An operator may have copied the file by hand since this coordinator started.
        if (folder.authority(new SecureRandom()).isEmpty()) {
            folder.keep(copy);
        }
        folder.publish(copy);
        authority = copy;
    }

    /**
     * Keeps the revocation list in sync with the replicated log, and enrols this coordinator if
     * necessary.
     */
    public void attach(ReplicatedLog log) {
        NodeTls nodeTls = tls;
        if (nodeTls == null) {
            return;
        }
        Runnable syncRevocations =
                () -> nodeTls.revocations().replace(log.state().members().revoked().keySet());
        log.onChange(syncRevocations);
        syncRevocations.run();
        enrol(log, nodeTls.self());
    }

    /**
     * Starts renewing the certificate before it expires.
     *
     * @param coordinators the addresses of all coordinators, as {@code host:port}
     */
    public void startRenewal(Supplier<List<String>> coordinators) {
        NodeTls nodeTls = tls;
        if (nodeTls != null) {
            renewal = Renewal.start(nodeTls, _ -> renew(nodeTls, null, coordinators.get()), time);
        }
    }

    /**
     * Replaces the certificate unless it has exactly these names: at once if this coordinator has
     * the CA key, otherwise in the background, as soon as a coordinator that has it responds.
     *
     * @param hosts host names and IP addresses; those beyond a certificate's limit are dropped
     * @param others the addresses of the other coordinators
     */
    public void setHosts(List<String> hosts, Supplier<List<String>> others) {
        NodeTls nodeTls = tls;
        List<String> wanted = normalize(hosts);
        if (nodeTls == null
                || Set.copyOf(normalize(Hosts.of(nodeTls.credentials().certificate())))
                        .equals(Set.copyOf(wanted))) {
            return;
        }
        if (authority != null) {
            var _ = reissue(nodeTls, wanted, List.of());
            return;
        }
        ScheduledExecutorService scheduler = time.newScheduler("certificate-names");
        reissuer = scheduler;
        Runnable attempt =
                () -> {
                    if (reissue(nodeTls, wanted, others.get())) {
                        scheduler.shutdown();
                    }
                };
        var _ =
                scheduler.scheduleWithFixedDelay(
                        attempt, 0, REISSUE_RETRY_SECONDS, TimeUnit.SECONDS);
    }

    private boolean reissue(NodeTls nodeTls, List<String> hosts, List<String> coordinators) {
        try {
            var _ = renew(nodeTls, hosts, coordinators);
            LOG.info("The pool certificate now names {}", String.join(", ", hosts));
            return true;
        } catch (IdentityException e) {
            LOG.warn(
                    "No certificate for {} was issued: {}",
                    String.join(", ", hosts),
                    e.getMessage());
            return false;
        }
    }

    /** Gives every name and IP address one spelling. */
    private static List<String> normalize(List<String> hosts) {
        return hosts.stream()
                .map(host -> {
                    InetAddress address = NetUtil.createInetAddressFromIpAddressString(host);
                    return address == null
                            ? host.toLowerCase(Locale.ROOT)
                            : NetUtil.toAddressString(address);
                })
                .distinct()
                .limit(MembershipService.MAX_HOSTS)
                .toList();
    }

    private void enrol(ReplicatedLog log, NodeName self) {
        Membership members = log.state().members();
        if (members.nodes().containsKey(NodeRecord.key(self.role(), self.id()))) {
            return;
        }
        try {
            NodeRecord node =
                    new NodeRecord(
                            self.role(),
                            self.id(),
                            self.enrolment(),
                            new Encoded(folder.key().open()),
                            time.unixMillis());
            log.propose(new EnrolNode(node, ""))
                    .ifPresent(refusal -> {
                        throw new CoordinatorException(
                                "the co-operative refused to enrol this coordinator: "
                                        + refusal.message());
                    });
        } catch (IdentityException e) {
            throw new CoordinatorException(String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Installs a new certificate. Synchronized, so that a renewal cannot restore replaced names.
     *
     * @param newHosts null to keep the names
     */
    private synchronized Credentials renew(
            NodeTls nodeTls, @Nullable List<String> newHosts, List<String> coordinators)
            throws IdentityException {
        Credentials current = nodeTls.credentials();
        List<String> hosts = newHosts == null ? Hosts.of(current.certificate()) : newHosts;
        Credentials renewed = issue(current, hosts, coordinators);
        nodeTls.renew(renewed);
        return renewed;
    }

    private Credentials issue(Credentials current, List<String> hosts, List<String> coordinators)
            throws IdentityException {
        CertificateAuthority ca = authority;
        if (ca == null) {
            return new Joining(folder, time).renew(current, coordinators, hosts);
        }
        try {
            Credentials renewedCredentials =
                    CaBootstrap.issue(ca, current.name(), hosts, time.unixMillis());
            folder.keep(renewedCredentials, List.of());
            return renewedCredentials;
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            throw new IdentityException(String.valueOf(e.getMessage()), e);
        }
    }

    @Override
    public void close() {
        if (renewal != null) {
            renewal.close();
        }
        if (reissuer != null) {
            reissuer.shutdownNow();
        }
    }
}
