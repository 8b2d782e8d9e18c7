package coop.sahkar.coordinator.cluster;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.GroupReply;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Asks the other coordinators' gateways whether this one is still a member. One that was removed
 * while it was down would otherwise wait forever, and former members that return after a recovery
 * could form a second pool. These ask without their certificates, which may be revoked, and
 * remember a recovery in their data directories.
 */
public final class RemovalMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RemovalMonitor.class);
    private static final int STARTING_POLL_MILLIS = 2_000;
    private static final int RUNNING_POLL_MILLIS = 30_000;
    private static final String REJOIN =
            "to take part again, join it anew: 'sahkar coordinator join %s' with an empty --data";

    private static final String REPLACED_FILE = "replaced";

    /** How long a start waits for the replies; a lost machine sends none. */
    private static final int STARTUP_WAIT_MILLIS = 3_000;

    private final String id;
    private final Path replacedFile;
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
            String id,
            UUID groupId,
            Path directory,
            Supplier<PoolState> state,
            Transport transport,
            Time time) {
        this.id = id;
        this.groupId = groupId;
        this.replacedFile = directory.resolve(REPLACED_FILE);
        this.state = state;
        this.transport = transport;
        this.time = time;
        this.loop = new PeriodicTask("sahkar-removal", time);
    }

    /** Polls for a starting coordinator; the future completes with a message if it was removed. */
    public CompletableFuture<String> start() {
        rememberedRecovery().ifPresent(removed::complete);
        loop.start(this::checkNow, STARTING_POLL_MILLIS);
        return removed;
    }

    /**
     * Looks for a recovery before a coordinator serves, since former members may have a majority.
     */
    public Optional<String> recoveryBeforeServing() {
        CompletableFuture<Optional<String>> found =
                CompletableFuture.supplyAsync(this::findRecovery, Thread::startVirtualThread);
        long waitMillis = time.stretch(STARTUP_WAIT_MILLIS);
        var timeout =
                time.timer()
                        .schedule(
                                () -> found.complete(Optional.empty()),
                                waitMillis,
                                TimeUnit.MILLISECONDS);
        try {
            return found.join();
        } finally {
            timeout.cancel(false);
        }
    }

    /** Polls for a running coordinator, which learns of an ordinary removal through Raft. */
    CompletableFuture<String> watchForRecovery() {
        loop.start(
                () -> findRecovery().ifPresent(removed::complete),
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
            find(this::removal).or(this::findRecovery).ifPresent(removed::complete);
        }
        return removed.getNow("");
    }

    /**
     * Returns a message if the pool runs without this coordinator, which must then not recover it.
     */
    public Optional<String> recoveryObstacle() {
        return find((gateway, group) -> removal(gateway, group).or(() -> otherLeader(group)))
                .or(this::queryRecovery);
    }

    private Optional<String> find(BiFunction<String, GroupReply, Optional<String>> message) {
        return ask(gateway ->
                message.apply(gateway, new ClusterClient(gateway, transport, time).group()));
    }

    private Optional<String> findRecovery() {
        return rememberedRecovery().or(this::queryRecovery);
    }

    private Optional<String> queryRecovery() {
        return ask(gateway ->
                recovery(
                        gateway,
                        new ClusterClient(gateway, transport.anonymous(), time).groupId()));
    }

    private Optional<String> ask(Function<String, Optional<String>> query) {
        for (String gateway : state.get().cluster().gatewaysExcept(id).values()) {
            try {
                Optional<String> found = query.apply(gateway);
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
                : Optional.empty();
    }

    private Optional<String> recovery(String gateway, UUID group) {
        if (!GroupIds.replaces(group, groupId)) {
            return Optional.empty();
        }
        try {
            AtomicFiles.writeString(replacedFile, groupId + "\n" + gateway + "\n");
        } catch (IOException e) {
            LOG.warn("{} cannot be written: {}", replacedFile, e.getMessage());
        }
        return Optional.of(recoveryMessage(gateway));
    }

    private Optional<String> rememberedRecovery() {
        try {
            List<String> lines = Files.readAllLines(replacedFile);
            return lines.size() == 2 && lines.getFirst().equals(groupId.toString())
                    ? Optional.of(recoveryMessage(lines.getLast()))
                    : Optional.empty();
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    private String recoveryMessage(String gateway) {
        return ("coordinator %s was removed from the pool by a recovery; " + REJOIN)
                .formatted(id, gateway);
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
