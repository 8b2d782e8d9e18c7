package coop.sahkar.coordinator.cluster;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.GroupReply;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Asks the other coordinators' gateways whether this one is still a member. One that was removed
 * while it was down would otherwise wait forever, and former members that return after a recovery
 * could form a second pool.
 */
public final class RemovalMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RemovalMonitor.class);
    private static final int STARTING_POLL_MILLIS = 2_000;
    private static final int RUNNING_POLL_MILLIS = 30_000;
    private static final String REJOIN =
            "to take part again, join it anew: 'sahkar coordinator join %s' with an empty --data";

    private final String id;
    private final UUID groupId;
    private final Supplier<PoolState> state;
    private final Transport transport;
    private final Time time;
    private final CompletableFuture<String> removed = new CompletableFuture<>();
    private final PeriodicTask loop;

    /**
     * Creates the monitor without starting it.
     *
     * @param groupId the Raft group id
     * @param state the local state, which lists the other coordinators
     */
    public RemovalMonitor(
            String id, UUID groupId, Supplier<PoolState> state, Transport transport, Time time) {
        this.id = id;
        this.groupId = groupId;
        this.state = state;
        this.transport = transport;
        this.time = time;
        this.loop = new PeriodicTask("sahkar-removal", time);
    }

    /** Polls for a starting coordinator; the future completes with a message if it was removed. */
    public CompletableFuture<String> start() {
        loop.start(this::checkNow, STARTING_POLL_MILLIS);
        return removed;
    }

    /** Polls for a running coordinator, which learns of an ordinary removal through Raft. */
    CompletableFuture<String> watchForRecovery() {
        loop.start(
                () -> find(this::recovery).ifPresent(removed::complete),
                0,
                RUNNING_POLL_MILLIS,
                TimeUnit.MILLISECONDS);
        return removed;
    }

    /**
     * Queries the others immediately and returns the removal message; empty if no removal was
     * found.
     */
    public String checkNow() {
        if (!removed.isDone()) {
            find(this::removal).ifPresent(removed::complete);
        }
        return removed.getNow("");
    }

    /**
     * Returns a message if the pool runs without this coordinator, which must then not recover it.
     */
    public Optional<String> recoveryObstacle() {
        return find((gateway, group) -> removal(gateway, group).or(() -> otherLeader(group)));
    }

    private Optional<String> find(BiFunction<String, GroupReply, Optional<String>> message) {
        for (String gateway : state.get().cluster().gatewaysExcept(id).values()) {
            try {
                Optional<String> found =
                        message.apply(gateway, new ClusterClient(gateway, transport, time).group());
                if (found.isPresent()) {
                    return found;
                }
            } catch (CoordinatorException unreachable) {
                LOG.debug("cannot query the members from {}", gateway, unreachable);
            }
        }
        return Optional.empty();
    }

    private Optional<String> removal(String gateway, GroupReply group) {
        boolean excluded =
                group.getGroupId().equals(groupId.toString())
                        && !group.getLeaderId().isEmpty()
                        && group.getMembersCount() > 0
                        && group.getMembersList().stream().noneMatch(m -> m.getId().equals(id));
        return excluded
                ? Optional.of(
                        ("coordinator %s was removed from the pool; " + REJOIN)
                                .formatted(id, gateway))
                : recovery(gateway, group);
    }

    private Optional<String> recovery(String gateway, GroupReply group) {
        return GroupIds.replaces(UUID.fromString(group.getGroupId()), groupId)
                ? Optional.of(
                        ("coordinator %s was removed from the pool by a recovery; " + REJOIN)
                                .formatted(id, gateway))
                : Optional.empty();
    }

    private Optional<String> otherLeader(GroupReply group) {
        return group.getGroupId().equals(groupId.toString())
                        && group.getLeaderId().equals(group.getCoordinatorId())
                ? Optional.of(
                        "the pool still has a majority, which %s leads: start this coordinator with 'sahkar coordinator'"
                                .formatted(group.getLeaderId()))
                : Optional.empty();
    }

    @Override
    public void close() {
        loop.close();
    }
}
