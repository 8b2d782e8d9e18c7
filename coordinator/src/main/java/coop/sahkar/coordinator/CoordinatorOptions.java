package coop.sahkar.coordinator;

import coop.sahkar.coordinator.raft.RaftNode;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Policy;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The startup options of a coordinator.
 *
 * @param id its id among its peers: letters, digits, dot, dash, underscore
 * @param dataDirectory holds its log, snapshots and key; created if absent
 * @param raftHost the Raft listen address
 * @param raftPort the Raft listen port; 0 picks a free one (single coordinator only)
 * @param joinAddress the {@code host:port} of a gateway of the pool to join at first start; null to
 *     found a pool, or if already a member
 * @param advertised the {@code host:port} addresses at which workers reach the pool's gateways;
 *     this coordinator's own comes first, since its relay is reached there
 * @param policy the policy to adopt at start; null keeps the current one
 * @param initialAccess the access policy if this start creates the pool
 * @param startTimeoutMillis how long to wait for the log to have a leader
 */
public record CoordinatorOptions(
        String id,
        Path dataDirectory,
        String raftHost,
        int raftPort,
        @Nullable String joinAddress,
        List<String> advertised,
        @Nullable Policy policy,
        AccessPolicy initialAccess,
        int startTimeoutMillis) {

    public static final int DEFAULT_RAFT_PORT = RaftNode.DEFAULT_PORT;

    public CoordinatorOptions {
        advertised = List.copyOf(advertised);
    }

    /** Returns options for a single coordinator on loopback, with a free Raft port. */
    public static CoordinatorOptions single(String id, Path dataDirectory) {
        return new Builder(id, dataDirectory).build();
    }

    public CoordinatorOptions withPolicy(Policy newPolicy) {
        return with(b -> b.policy = newPolicy);
    }

    public CoordinatorOptions withInitialAccess(AccessPolicy access) {
        return with(b -> b.initialAccess = access);
    }

    public CoordinatorOptions withRaft(String host, int port) {
        return with(b -> {
            b.raftHost = host;
            b.raftPort = port;
        });
    }

    /** Returns a copy with the gateway addresses that are advertised to workers. */
    public CoordinatorOptions withAdvertised(List<String> gateways) {
        return with(b -> b.advertised = gateways);
    }

    /** Returns a copy that joins this gateway's pool at first start. */
    public CoordinatorOptions withJoinAddress(String gateway) {
        return with(b -> b.joinAddress = gateway);
    }

    /** Returns a copy with the given timeout for leader election. */
    public CoordinatorOptions withStartTimeout(int millis) {
        return with(b -> b.startTimeoutMillis = millis);
    }

    private CoordinatorOptions with(Consumer<Builder> change) {
        Builder builder = new Builder(id, dataDirectory);
        builder.raftHost = raftHost;
        builder.raftPort = raftPort;
        builder.joinAddress = joinAddress;
        builder.advertised = advertised;
        builder.policy = policy;
        builder.initialAccess = initialAccess;
        builder.startTimeoutMillis = startTimeoutMillis;
        change.accept(builder);
        return builder.build();
    }

    /** The components by name, with their defaults. */
    private static final class Builder {
        final String id;
        final Path dataDirectory;
        String raftHost = "127.0.0.1";
        int raftPort;
        @Nullable String joinAddress;
        List<String> advertised = List.of();
        @Nullable Policy policy;
        AccessPolicy initialAccess = AccessPolicy.DEFAULT;
        int startTimeoutMillis = 30_000;

        Builder(String id, Path dataDirectory) {
            this.id = id;
            this.dataDirectory = dataDirectory;
        }

        CoordinatorOptions build() {
            return new CoordinatorOptions(
                    id,
                    dataDirectory,
                    raftHost,
                    raftPort,
                    joinAddress,
                    advertised,
                    policy,
                    initialAccess,
                    startTimeoutMillis);
        }
    }
}
