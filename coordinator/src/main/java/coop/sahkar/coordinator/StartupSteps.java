package coop.sahkar.coordinator;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.coordinator.cluster.ClusterClient;
import coop.sahkar.coordinator.cluster.GroupJoiner;
import coop.sahkar.coordinator.cluster.RemovalMonitor;
import coop.sahkar.coordinator.raft.RaftNode;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AddTicketKey;
import coop.sahkar.coordinator.state.command.Command.SetAccess;
import coop.sahkar.coordinator.state.command.Command.SetPolicy;
import coop.sahkar.coordinator.state.command.LogBrokenException;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.RemovedException;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.GroupReply;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The one-time steps that a coordinator runs before it starts serving. */
final class StartupSteps {
    private static final Logger LOG = LoggerFactory.getLogger(StartupSteps.class);

    private StartupSteps() {}

    /**
     * Writes the local operator key. A failure is not fatal, because operator keys in the log work
     * as well.
     */
    static String createHostKey(CoordinatorOptions options, SecureRandom random) {
        try {
            return HostKey.generate(options.dataDirectory(), random);
        } catch (IOException e) {
            LOG.warn("cannot write the operator key to {}: {}", options.dataDirectory(), e);
            return "";
        }
    }

    /** Creates the identity of a coordinator that has no data yet. */
    static Identity newIdentity(CoordinatorOptions options, Transport transport, Time time) {
        if (options.joinAddress() == null) {
            return Identity.founder(options.id());
        }
        GroupReply group =
                new ClusterClient(options.joinAddress(), transport, time).groupWithRetries();
        if (group.getLevel() > FeatureLevel.SUPPORTED) {
            throw new CoordinatorException(
                    "the pool is at feature level %d and this release supports %d: join with a newer release"
                            .formatted(group.getLevel(), FeatureLevel.SUPPORTED));
        }
        if (group.getMembersList().stream().anyMatch(m -> m.getId().equals(options.id()))) {
            throw new CoordinatorException(
                    "the pool has a coordinator %s already: choose another --id, or remove that one first"
                            .formatted(options.id()));
        }
        return new Identity(options.id(), UUID.fromString(group.getGroupId()), true);
    }

    /** Requests membership in the Raft group to join, unless already a member. */
    static void join(
            CoordinatorOptions options,
            Transport transport,
            DataDirectory directory,
            RaftNode raftNode,
            RatisLog log,
            Time time) {
        String gateway = options.joinAddress();
        if (log.members().hasSelf()) {
            log.members().requireConfiguredAddress();
            return;
        }
        if (gateway == null) {
            if (LastKnownMembership.read(directory.path()).isEmpty()) {
                throw new CoordinatorException(
                        "coordinator %s has not joined its pool yet: repeat 'sahkar coordinator join HOST:PORT' with this data folder"
                                .formatted(options.id()));
            }
            return;
        }
        if (!directory.identity().joined()) {
            throw new CoordinatorException(
                    "%s belongs to a coordinator that founded its own pool: specify another data directory to join a pool"
                            .formatted(options.dataDirectory()));
        }
        new GroupJoiner(raftNode, log.members(), gateway, transport, time)
                .join(() -> saveMembership(directory.path(), raftNode.self().endpoint(), false));
    }

    /**
     * Runs a step that needs a quorum. A joining coordinator that votes repeats it until it is
     * stopped or removed, because its exit could cost the others their quorum.
     */
    private static void withQuorum(
            CoordinatorOptions options, RatisLog log, BooleanSupplier removed, Runnable step) {
        while (true) {
            try {
                step.run();
                return;
            } catch (LogUnavailableException e) {
                if (options.joinAddress() == null
                        || e instanceof LogBrokenException
                        || removed.getAsBoolean()
                        || Thread.currentThread().isInterrupted()
                        || !log.members().hasSelf()) {
                    throw e;
                }
                LOG.warn("This coordinator is a member, and keeps waiting: {}", e.getMessage());
            }
        }
    }

    /** Waits until the log is ready, unless the others have removed this coordinator. */
    static void catchUp(
            CoordinatorOptions options,
            Transport transport,
            DataDirectory directory,
            RatisLog log,
            Time time) {
        UUID group = directory.identity().groupId();
        try (RemovalMonitor removal =
                new RemovalMonitor(
                        options.id(), group, directory.path(), log::state, transport, time)) {
            try {
                CompletableFuture<String> removed = removal.start();
                withQuorum(
                        options,
                        log,
                        removed::isDone,
                        () -> log.catchUp(options.startTimeoutMillis(), removed));
                removal.recoveryBeforeServing()
                        .ifPresent(reason -> {
                            throw new LogUnavailableException(reason);
                        });
            } catch (LogUnavailableException e) {
                String removalReason =
                        removal.checkNow(); // Ratis closes the log of a node that is no longer a
                // voter
                throw removalReason.isEmpty() ? e : new RemovedException(removalReason, e);
            }
        }
    }

    /**
     * Sets the access policy of a new pool. It precedes the first ticket key, so that a start that
     * is interrupted cannot leave the pool open.
     */
    static void initializeAccess(RatisLog log, AccessPolicy access) {
        if (log.state().ticketKeys().isEmpty() && !access.equals(AccessPolicy.DEFAULT)) {
            propose(log, new SetAccess(access));
        }
    }

    /**
     * Publishes this coordinator's ticket key and the configured policy. A pool without ticket keys
     * is new, and starts with this release's default policy.
     */
    static void publishKeyAndPolicy(RatisLog log, TicketKeyRecord key, CoordinatorOptions options) {
        Policy configuredPolicy = options.policy();
        boolean newPool = log.state().ticketKeys().isEmpty();
        Policy policy = configuredPolicy == null && newPool ? Policy.DEFAULT : configuredPolicy;
        // The key comes last, so that a pool is still new after a crash between the two entries.
        if (policy != null && !Objects.equals(policy, log.state().policy())) {
            propose(log, new SetPolicy(policy));
        }
        if (!key.equals(log.state().ticketKeys().get(key.keyId()))) {
            withQuorum(
                    options, log, log.removed()::isDone, () -> propose(log, new AddTicketKey(key)));
        }
    }

    private static void propose(RatisLog log, Command command) {
        log.propose(command)
                .ifPresent(refusal -> {
                    throw new CoordinatorException(
                            "the pool rejected this coordinator: " + refusal.message());
                });
    }

    /** Saves the Raft address and membership for the next start. */
    static void saveMembership(Path directory, String raftEndpoint, boolean alone) {
        try {
            new LastKnownMembership(raftEndpoint, alone).write(directory);
        } catch (IOException e) {
            LOG.warn("{} cannot be written: {}", directory, e.getMessage());
        }
    }
}
