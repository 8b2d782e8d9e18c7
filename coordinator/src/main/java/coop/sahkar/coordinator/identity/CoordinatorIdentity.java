package coop.sahkar.coordinator.identity;

import coop.sahkar.coordinator.common.CoordinatorException;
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
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A coordinator's TLS identity. Without a certificate in its data directory, the coordinator is
 * anonymous and all traffic is plaintext.
 */
public final class CoordinatorIdentity implements AutoCloseable {
    private final NodeFolder folder;
    private final @Nullable NodeTls tls;
    private final @Nullable CertificateAuthority authority;
    private final Time time;
    private @Nullable Renewal renewal;

    private CoordinatorIdentity(
            NodeFolder folder,
            @Nullable NodeTls tls,
            @Nullable CertificateAuthority authority,
            Time time) {
        this.folder = folder;
        this.tls = tls;
        this.authority = authority;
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
            return new CoordinatorIdentity(
                    folder, new NodeTls(credentials, time::unixMillis), authority, time);
        } catch (IdentityException e) {
            throw new CoordinatorException(String.valueOf(e.getMessage()), e);
        }
    }

    /** Returns the transport for connections to other nodes: TLS or plaintext. */
    public Transport transport() {
        return tls == null ? Transport.OPEN : Transport.of(tls);
    }

    /** Returns the certificate authority (CA); empty if this coordinator lacks its key. */
    Optional<CertificateAuthority> authority() {
        return Optional.ofNullable(authority);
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
            renewal = Renewal.start(nodeTls, current -> renew(current, coordinators.get()), time);
        }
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

    private Credentials renew(Credentials current, List<String> coordinators)
            throws IdentityException {
        List<String> hosts = Hosts.of(current.certificate());
        CertificateAuthority ca = authority;
        if (ca == null) {
            return new Joining(folder, time).renew(current, coordinators, hosts);
        }
        try {
            Credentials renewedCredentials =
                    CaBootstrap.issue(ca, current.name(), hosts, time.unixMillis());
            folder.keep(renewedCredentials, List.of());
            return renewedCredentials;
        } catch (GeneralSecurityException e) {
            throw new IdentityException(String.valueOf(e.getMessage()), e);
        }
    }

    @Override
    public void close() {
        if (renewal != null) {
            renewal.close();
        }
    }
}
