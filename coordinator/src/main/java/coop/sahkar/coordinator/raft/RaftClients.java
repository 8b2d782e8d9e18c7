package coop.sahkar.coordinator.raft;

import com.google.common.base.Throwables;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.client.retry.RequestTypeDependentRetryPolicy;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftClientRequestProto.TypeCase;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.AlreadyClosedException;
import org.apache.ratis.protocol.exceptions.RaftRetryFailureException;
import org.apache.ratis.protocol.exceptions.ReconfigurationTimeoutException;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.retry.RetryPolicy;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Manages the Ratis client through which a coordinator talks to its Raft group. A membership change
 * replaces the client; the previous one stays open for calls in progress. Thread-safe.
 */
final class RaftClients implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RaftClients.class);
    private static final int RETRY_MILLIS = 100;

    /** A membership change waits for the new member to catch up with the log. */
    private static final int RECONFIGURE_TIMEOUT_MILLIS = 20_000;

    private static final int RECONFIGURE_ATTEMPTS = 50;

    private final RaftNode node;
    private final RaftProperties properties;
    private final Parameters parameters;
    private final Time time;
    private Set<String> knownPeers;
    private List<RaftPeer> peers;
    private @Nullable RaftClient previous;
    private RaftClient client;
    private String leader = "";
    private boolean closed;

    /**
     * Creates a client for this node alone.
     *
     * @param parameters the TLS configuration
     */
    RaftClients(RaftNode node, RaftProperties properties, Parameters parameters, Time time) {
        this.node = node;
        this.properties = properties;
        this.parameters = parameters;
        this.time = time;
        RaftPeer self = RaftNode.peer(node.self());
        this.peers = List.of(self);
        this.knownPeers = peerKeys(peers);
        this.client = build(peers);
    }

    private static Set<String> peerKeys(Collection<RaftPeer> members) {
        return members.stream()
                .map(peer -> peer.getId() + "@" + peer.getAddress())
                .collect(Collectors.toCollection(TreeSet::new));
    }

    /** Replaces the client if the membership has changed. */
    synchronized void updatePeers(Collection<RaftPeer> members) {
        Set<String> peerKeys = peerKeys(members);
        if (closed || members.isEmpty() || peerKeys.equals(knownPeers)) {
            return;
        }
        knownPeers = peerKeys;
        peers = List.copyOf(members);
        replaceClient();
    }

    private void replaceClient() {
        close(previous);
        previous = client;
        client = build(peers);
    }

    /**
     * Handles a failed command. Once one command has timed out, a Ratis client rejects all later
     * ones and must be replaced.
     *
     * @return true if the failure means that the client is unusable
     */
    synchronized boolean replaceIfDead(RaftClient used, Throwable failure) {
        boolean dead = isClientDead(failure);
        if (!closed && dead && used.getId().equals(client.getId())) {
            replaceClient();
        }
        return dead;
    }

    private static boolean isClientDead(Throwable failure) {
        for (Throwable t = failure; t != null; t = t.getCause()) {
            if (t instanceof RaftRetryFailureException || t instanceof AlreadyClosedException) {
                return true;
            }
        }
        return false;
    }

    synchronized RaftClient current() {
        return client;
    }

    /**
     * Returns a client that targets the given leader. A Ratis client sticks to the leader it knows
     * until a call fails, and calls to a partitioned leader fail late.
     *
     * @param leaderId empty if unknown
     */
    synchronized RaftClient forLeader(String leaderId) {
        boolean known = peers.stream().anyMatch(peer -> peer.getId().toString().equals(leaderId));
        if (!closed && known && !leaderId.equals(leader)) {
            leader = leaderId;
            replaceClient();
        }
        return client;
    }

    /**
     * Creates a client with a long timeout and limited retries, for membership changes. The caller
     * closes it.
     */
    RaftClient newAdminClient(Collection<RaftPeer> members) {
        RetryPolicy limitedRetries =
                RetryPolicies.retryUpToMaximumCountWithFixedSleep(
                        Math.toIntExact(time.stretch(RECONFIGURE_ATTEMPTS)),
                        RaftSettings.millis(RETRY_MILLIS));
        return build(
                withTimeout(RECONFIGURE_TIMEOUT_MILLIS),
                List.copyOf(members),
                event ->
                        isStagingTimeout(event.getCause())
                                ? RetryPolicy.NO_RETRY_ACTION
                                : limitedRetries.handleAttemptFailure(event));
    }

    /** True if a new member stopped responding before it voted. It is probed before any retry. */
    static boolean isStagingTimeout(@Nullable Throwable failure) {
        return failure != null
                && Throwables.getCausalChain(failure).stream()
                        .anyMatch(ReconfigurationTimeoutException.class::isInstance);
    }

    /** Creates a client for one server that does not retry. The caller closes it. */
    RaftClient newProbeClient(RaftPeer peer, int timeoutMillis) {
        return build(withTimeout(timeoutMillis), List.of(peer), RetryPolicies.noRetry());
    }

    private RaftProperties withTimeout(int millis) {
        RaftProperties copy = new RaftProperties(properties);
        RaftClientConfigKeys.Rpc.setRequestTimeout(copy, RaftSettings.millis(time.stretch(millis)));
        return copy;
    }

    private RaftClient build(List<RaftPeer> members) {
        return build(properties, members, boundedRetryPolicy());
    }

    /**
     * Bounds the retries, because Ratis otherwise resends forever, even if no caller is waiting. A
     * command must not take effect long after its sender saw a failure, or again after its id has
     * left the deduplication history, and abandoned requests must not pile up.
     */
    private RetryPolicy boundedRetryPolicy() {
        RetryPolicy retry = RetryPolicies.retryForeverWithSleep(RaftSettings.millis(RETRY_MILLIS));
        TimeDuration timeout = RaftSettings.millis(time.stretch(CommandSubmitter.TIMEOUT_MILLIS));
        return RequestTypeDependentRetryPolicy.newBuilder()
                .setRetryPolicy(TypeCase.WRITE, retry)
                .setTimeout(TypeCase.WRITE, timeout)
                .setRetryPolicy(TypeCase.READ, retry)
                .setTimeout(TypeCase.READ, timeout)
                .build();
    }

    private RaftClient build(RaftProperties config, List<RaftPeer> members, RetryPolicy retry) {
        return RaftClient.newBuilder()
                .setProperties(config)
                .setParameters(parameters)
                .setRaftGroup(RaftGroup.valueOf(node.group(), members))
                .setLeaderId(initialLeader(members))
                .setRetryPolicy(retry)
                .build();
    }

    private @Nullable RaftPeerId initialLeader(List<RaftPeer> members) {
        return members.stream()
                .map(RaftPeer::getId)
                .filter(id -> members.size() == 1 || id.toString().equals(leader))
                .findFirst()
                .orElse(null);
    }

    @Override
    public synchronized void close() {
        closed = true;
        close(previous);
        close(client);
    }

    private static void close(@Nullable RaftClient client) {
        try {
            if (client != null) {
                client.close();
            }
        } catch (IOException e) {
            LOG.debug("a Raft client did not close cleanly", e);
        }
    }
}
