package coop.sahkar.worker.agent.config;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Joining;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.Renewal;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.Revocations;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The worker's TLS certificate: obtained with a join token, stored in the data directory and
 * renewed before it expires. Without one, the worker uses plaintext.
 */
public final class WorkerCertificate implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(WorkerCertificate.class);
    private static final int MAX_COORDINATORS = 32;

    private final NodeFolder folder;
    private final @Nullable NodeTls tls;
    private final Time time;
    private final LinkedHashMap<String, List<Long>> revokedByCoordinator = new LinkedHashMap<>();
    private @Nullable Renewal renewal;

    private WorkerCertificate(NodeFolder folder, @Nullable NodeTls tls, Time time) {
        this.folder = folder;
        this.tls = tls;
        this.time = time;
    }

    /**
     * Loads the certificate, or joins with the token to obtain one.
     *
     * @throws WorkerException if it belongs to another node or cannot be obtained
     */
    public static WorkerCertificate open(WorkerOptions options, String workerId, Time time)
            throws WorkerException {
        NodeFolder folder = NodeFolder.in(options.data());
        try {
            Credentials credentials = folder.credentials().orElse(null);
            JoinToken token = options.joinToken();
            boolean joined =
                    token != null && credentials != null && token.isFor(credentials.authority());
            if (token != null && !joined) {
                if (token.role() != Role.WORKER) {
                    throw new WorkerException(
                            "the token is for a %s, not for a worker"
                                    .formatted(token.role().word()));
                }
                credentials = new Joining(folder, time).join(token, workerId, List.of());
            }
            if (credentials == null) {
                return new WorkerCertificate(folder, null, time);
            }
            NodeName name = credentials.name();
            if (name.role() != Role.WORKER || !name.id().equals(workerId)) {
                throw new WorkerException(
                        "the certificate in %s belongs to %s, but this is worker %s: use that name, or join again"
                                .formatted(folder.path(), name, workerId));
            }
            return new WorkerCertificate(folder, new NodeTls(credentials, time::unixMillis), time);
        } catch (IdentityException e) {
            throw new WorkerException(String.valueOf(e.getMessage()), e);
        }
    }

    /** Mutual TLS if there is a certificate, otherwise plaintext. */
    public Transport transport() {
        return tls == null ? Transport.OPEN : Transport.of(tls);
    }

    public void startRenewal(Supplier<List<String>> coordinators) {
        NodeTls nodeTls = tls;
        if (nodeTls != null) {
            renewal =
                    Renewal.start(
                            nodeTls, Renewal.from(new Joining(folder, time), coordinators), time);
        }
    }

    /**
     * Stores a coordinator's revocation list. The union of all lists applies, so that a lagging
     * coordinator cannot undo a revocation.
     */
    public synchronized void updateRevocations(String coordinator, Revocations revocations) {
        if (tls != null) {
            revokedByCoordinator.remove(coordinator);
            revokedByCoordinator.put(coordinator, revocations.getEnrolmentsList());
            if (revokedByCoordinator.size() > MAX_COORDINATORS) {
                revokedByCoordinator.pollFirstEntry();
            }
            tls.revocations()
                    .replace(revokedByCoordinator.values().stream().flatMap(List::stream).toList());
            try {
                folder.addRevoked(revocations.getEnrolmentsList());
            } catch (IdentityException e) {
                LOG.warn("'sahkar upgrade' will not know of a revocation: {}", e.getMessage());
            }
        }
    }

    @Override
    public void close() {
        if (renewal != null) {
            renewal.close();
        }
    }
}
