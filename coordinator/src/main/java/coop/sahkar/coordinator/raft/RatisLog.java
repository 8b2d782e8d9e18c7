package coop.sahkar.coordinator.raft;

import coop.sahkar.base.datafolder.DamagedDataException;
import coop.sahkar.base.net.PortProbe;
import coop.sahkar.coordinator.log.LogFormatException;
import coop.sahkar.coordinator.log.OutcomeCodec;
import coop.sahkar.coordinator.log.SegmentStore;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LogBrokenException;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import java.io.File;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.util.ExitUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The replicated log on Apache Ratis, for one node or several.
 *
 * <p>Ratis runs on the system clock, so every wait for it does too, scaled by the timeout factor.
 * Only the age of the state follows the injected clock.
 */
public final class RatisLog implements ReplicatedLog, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RatisLog.class);

    private static final String REMOVED_MESSAGE =
            "this coordinator was removed from the pool: start it with an empty data folder to join again";
    private static final int READ_TIMEOUT_MILLIS = 3_000;
    private static final int POLL_MILLIS = 10;
    private static final int DISK_PROBE_INTERVAL_MILLIS = 2_000;

    /**
     * Servers with one id in one JVM share Ratis's metric registries, and a server that starts
     * while another closes may get a null one. A start takes the write lock, and a close the read
     * lock.
     */
    private static final ReadWriteLock METRIC_REGISTRIES = new ReentrantReadWriteLock();

    private final RaftNode node;
    private final Path directory;
    private final RaftServer server;
    private final PoolStateMachine machine;
    private final RaftClients clients;
    private final PeerAddresses addresses;
    private final CommandSubmitter submitter;
    private final Supplier<CommandId> ids;
    private final CompletableFuture<LogBrokenException> failure = new CompletableFuture<>();
    private final ReadBarriers barriers = new ReadBarriers(this::writeBarrier);
    private final StalenessTracker staleness;
    private final StallMonitor stalls;
    private final Time time;
    private final Time realTime;
    private volatile boolean closing;

    private RatisLog(
            RaftNode node,
            RaftServer server,
            PoolStateMachine machine,
            Path directory,
            RaftProperties properties,
            Parameters parameters,
            Supplier<CommandId> ids,
            Time time) {
        this.node = node;
        this.time = time;
        this.realTime = Time.system(time.timeoutFactor());
        this.staleness = new StalenessTracker(this::checkQuorum, time);
        this.stalls = new StallMonitor(this::members, directory, realTime);
        this.directory = directory;
        this.server = server;
        this.machine = machine;
        this.ids = ids;
        this.clients = new RaftClients(node, properties, parameters, time);
        this.submitter = new CommandSubmitter(clients, machine, failure, this::leaderId, realTime);
        this.addresses = new PeerAddresses(node, server);
        machine.setProbe(probe());
        machine.onMembershipChange(this::refreshPeers);
        refreshPeers();
        var _ =
                machine.broken()
                        .thenAccept(cause -> {
                            if (!closing) {
                                failure.complete(
                                        machine.removed().isDone()
                                                ? new LogBrokenException(REMOVED_MESSAGE, cause)
                                                : stopped(directory, cause));
                            }
                        });
    }

    private static LogBrokenException stopped(Path directory, Throwable cause) {
        if (cause instanceof LogFormatException) {
            return new LogBrokenException(
                    "the log in %s has entries that this release cannot read: %s"
                            .formatted(directory, cause.getMessage()),
                    cause);
        }
        return WriteProbe.writeError(directory)
                .map(error -> unwritable(directory, error))
                .orElseGet(() ->
                        new LogBrokenException(
                                "the log in %s has stopped (%s): start this coordinator again"
                                        .formatted(directory, rootMessage(cause)),
                                cause));
    }

    private static LogBrokenException unwritable(Path directory, Throwable cause) {
        return new LogBrokenException(
                ("the log in %s cannot be written (%s): free some space on its "
                                + "disk, then start this coordinator again")
                        .formatted(directory, rootMessage(cause)),
                cause);
    }

    /**
     * Starts this coordinator's node and waits until it has applied everything committed so far.
     *
     * @param node its identity in the Raft group
     * @param directory holds the log and snapshots; created if absent
     * @param ids generates command ids
     * @param timeoutMillis how long to wait for a leader
     * @param transport TLS or plaintext between coordinators
     * @throws LogUnavailableException if the node cannot start or catch up
     */
    public static RatisLog start(
            RaftNode node,
            Path directory,
            Supplier<CommandId> ids,
            int timeoutMillis,
            Transport transport,
            Time time) {
        RatisLog log = open(node, directory, ids, transport, time);
        try {
            log.catchUp(timeoutMillis);
            return log;
        } catch (LogUnavailableException e) {
            log.close();
            throw e;
        }
    }

    /**
     * Starts this coordinator's node without waiting for a quorum, as a joining node must, since it
     * is not a member yet.
     *
     * @param transport TLS or plaintext between coordinators
     * @throws LogUnavailableException if the node cannot start
     */
    public static RatisLog open(
            RaftNode node,
            Path directory,
            Supplier<CommandId> ids,
            Transport transport,
            Time time) {
        return open(node, directory, ids, transport, PoolState.EMPTY, time);
    }

    private static RatisLog open(
            RaftNode node,
            Path directory,
            Supplier<CommandId> ids,
            Transport transport,
            PoolState initialState,
            Time time) {
        RaftProperties properties = RaftSettings.of(node, directory.toFile(), time);
        Parameters parameters = RaftTls.parameters(transport, time);
        PoolStateMachine machine =
                new PoolStateMachine(
                        initialState,
                        SegmentStore.beside(directory),
                        RaftFolder.of(directory, node));
        RaftServer server = startServer(node, directory.toFile(), properties, parameters, machine);
        RatisLog log =
                new RatisLog(node, server, machine, directory, properties, parameters, ids, time);
        log.staleness.start();
        log.stalls.start();
        return log;
    }

    /**
     * Creates a single-member log from a state. It consists of a snapshot with no earlier entries,
     * so that members who join later receive the snapshot.
     *
     * @param directory empty or absent
     * @throws LogUnavailableException if the log cannot be created or verified
     */
    public static void restore(
            RaftNode node,
            Path directory,
            Supplier<CommandId> ids,
            PoolState state,
            int timeoutMillis,
            Time time)
            throws IOException {
        RatisLog bootstrap = open(node, directory, ids, Transport.OPEN, state, time);
        try (bootstrap) {
            bootstrap.catchUp(timeoutMillis);
            bootstrap.awaitFirstEntry(timeoutMillis);
        }
        if (bootstrap.machine.getLatestSnapshot() == null) {
            bootstrap.machine
                    .takeSnapshot(); // Ratis skips the final snapshot if shutdown wins the race.
        }
        try (Stream<Path> files = Files.walk(directory)) {
            for (Path segment : files.filter(RatisLog::isSegment).toList()) {
                Files.delete(segment);
            }
        }
        try (RatisLog log = open(node, directory, ids, Transport.OPEN, time)) {
            log.catchUp(timeoutMillis);
            if (!SnapshotCodec.checksum(log.state()).equals(SnapshotCodec.checksum(state))) {
                throw new LogUnavailableException(
                        "the state restored to %s does not match the backup".formatted(directory));
            }
        }
    }

    /**
     * Waits for the first applied entry, which a snapshot needs. Reads can succeed slightly
     * earlier.
     */
    private void awaitFirstEntry(int timeoutMillis) {
        long deadline =
                realTime.nanoTime() + TimeUnit.MILLISECONDS.toNanos(time.stretch(timeoutMillis));
        while (machine.getLastAppliedTermIndex().getIndex() < 0) {
            if (realTime.nanoTime() > deadline) {
                throw new LogUnavailableException(
                        "the new log did not initialize in time: try again");
            }
            realTime.park(POLL_MILLIS, TimeUnit.MILLISECONDS);
        }
    }

    private static boolean isSegment(Path file) {
        return file.getFileName().toString().startsWith("log_");
    }

    /** Updates the clients with the current membership. */
    private void refreshPeers() {
        try {
            RaftServer.Division division = server.getDivision(node.group());
            clients.updatePeers(RaftMembers.peersOf(node, division.getRaftConf()));
            addresses.refresh();
        } catch (IOException | RuntimeException e) {
            LOG.debug("the members are not known yet", e);
        }
    }

    /** Returns the membership operations of this Raft group. */
    public RaftMembers members() {
        return new RaftMembers(node, server, clients, probe(), this::latest, realTime);
    }

    RaftProbe probe() {
        return new RaftProbe(node, clients, addresses);
    }

    private static RaftServer startServer(
            RaftNode node,
            File directory,
            RaftProperties properties,
            Parameters parameters,
            PoolStateMachine machine) {
        // Ratis calls System.exit if its port is taken or its log fails, but it shares this
        // process.
        ExitUtils.disableSystemExit();
        requireFreePort(node);
        recoverFiles(node, directory.toPath());
        RaftServer server = null;
        METRIC_REGISTRIES.writeLock().lock();
        try {
            server =
                    RaftServer.newBuilder()
                            .setServerId(node.peerId())
                            .setGroup(node.initialGroup())
                            .setProperties(properties)
                            .setParameters(parameters)
                            .setOption(RaftStorage.StartupOption.RECOVER)
                            .setStateMachine(machine)
                            .build();
            server.start();
            return server;
        } catch (IOException | RuntimeException e) {
            closeQuietly(server);
            throw cannotOpen(directory.toPath(), e);
        } finally {
            METRIC_REGISTRIES.writeLock().unlock();
        }
    }

    private static void recoverFiles(RaftNode node, Path directory) {
        try {
            new RaftRecovery(RaftFolder.of(directory, node), node).run();
        } catch (DamagedDataException e) {
            throw new LogUnavailableException(
                    "the Raft log cannot be opened, because " + e.getMessage(), e);
        } catch (IOException e) {
            throw cannotOpen(directory, e);
        }
    }

    private static LogUnavailableException cannotOpen(Path directory, Exception cause) {
        requireWritable(directory);
        return new LogUnavailableException(
                "the log in %s cannot be opened (%s): check that this user owns its files, and that no newer release has written them"
                        .formatted(directory, rootMessage(cause)),
                cause);
    }

    private static void requireWritable(Path directory) {
        WriteProbe.writeError(directory)
                .ifPresent(cause -> {
                    throw unwritable(directory, cause);
                });
    }

    private static void requireFreePort(RaftNode node) {
        RaftNode.Address self = node.self();
        try {
            PortProbe.check(new InetSocketAddress(self.host(), self.port()));
        } catch (IOException e) {
            throw new LogUnavailableException(
                    ("port %d on %s is taken or the address is not local (%s): stop what listens there or "
                                    + "choose another for the log with --raft-listen")
                            .formatted(self.port(), self.host(), e.getMessage()),
                    e);
        }
    }

    private static String rootMessage(Throwable failure) {
        Throwable root = failure;
        while (root.getCause() != null) {
            root = root.getCause();
        }
        return String.valueOf(root.getMessage());
    }

    private static void closeQuietly(@Nullable RaftServer server) {
        try {
            if (server != null) {
                server.close();
            }
        } catch (IOException | RuntimeException e) {
            LOG.debug("the log did not close cleanly", e);
        }
    }

    /**
     * Waits until everything committed so far is applied locally, using a Ratis read on this
     * member. In the second after a leader change it may miss the newest entries; see {@link
     * #latest}.
     *
     * @param timeoutMillis scaled by the timeout factor
     * @throws LogUnavailableException on timeout, or if the disk is not writable
     */
    public void catchUp(int timeoutMillis) {
        catchUp(timeoutMillis, new CompletableFuture<>());
    }

    /**
     * Like {@code catchUp(int)}, but can be aborted.
     *
     * @param abort completes with an error message when waiting is pointless
     */
    public void catchUp(int timeoutMillis, CompletableFuture<String> abort) {
        long startNanos = realTime.nanoTime();
        long deadline = startNanos + TimeUnit.MILLISECONDS.toNanos(time.stretch(timeoutMillis));
        long probeAt = startNanos + TimeUnit.MILLISECONDS.toNanos(DISK_PROBE_INTERVAL_MILLIS);
        while (true) {
            if (failure.isDone()) {
                throw failure.join();
            }
            if (abort.isDone()) {
                throw new LogUnavailableException(abort.join());
            }
            long remainingMillis = TimeUnit.NANOSECONDS.toMillis(deadline - realTime.nanoTime());
            if (remainingMillis <= 0) {
                throw new LogUnavailableException(
                        "no majority of the coordinators could be reached in %d s; %s"
                                .formatted(
                                        time.stretch(timeoutMillis) / 1000,
                                        LogUnavailableException.QUORUM_ADVICE));
            }
            if (realTime.nanoTime() - probeAt > 0) {
                requireWritable(directory);
                probeAt =
                        realTime.nanoTime()
                                + TimeUnit.MILLISECONDS.toNanos(DISK_PROBE_INTERVAL_MILLIS);
            }
            if (leaderId().isEmpty() || !members().hasSelf() || isLeaderStarting()) {
                realTime.park(POLL_MILLIS, TimeUnit.MILLISECONDS);
            } else if (tryQuorumRead(Math.min(remainingMillis, READ_TIMEOUT_MILLIS))) {
                return;
            }
        }
    }

    /**
     * In a group of one, Ratis serves reads before a new leader has committed the log's last
     * entries.
     */
    private boolean isLeaderStarting() {
        return info().map(i -> i.isLeader() && !i.isLeaderReady()).orElse(false);
    }

    private boolean tryQuorumRead(long timeoutMillis) {
        long startNanos = time.nanoTime();
        try {
            refreshPeers();
            submitter.await(
                    clients.current().async().sendReadOnlyUnordered(Message.EMPTY, node.peerId()),
                    timeoutMillis);
            staleness.confirm(startNanos);
            return true;
        } catch (LogUnavailableException e) {
            LOG.debug("the log is not ready yet", e);
            realTime.park(POLL_MILLIS, TimeUnit.MILLISECONDS);
            return false;
        }
    }

    @Override
    public Optional<Refusal> propose(Command command) {
        long startNanos = time.nanoTime();
        RaftClientReply reply;
        try {
            reply = submitter.send(new LoggedCommand(ids.get(), command, 0, time.unixMillis()));
        } catch (LogUnavailableException e) {
            throw stall().map(cause -> new LogUnavailableException(cause, e)).orElse(e);
        }
        staleness.confirm(startNanos);
        return Optional.ofNullable(
                OutcomeCodec.read(PoolStateMachine.bytes(reply.getMessage().getContent())));
    }

    /** Says why entries are not being committed and applied, unless only a leader is missing. */
    public Optional<String> stall() {
        return failure.isDone() ? Optional.empty() : stalls.problem();
    }

    @Override
    public PoolState latest() {
        barriers.await(time.stretch(CommandSubmitter.TIMEOUT_MILLIS));
        return state();
    }

    private void writeBarrier() {
        propose(new Command.Barrier());
    }

    private void checkQuorum() {
        if (!failure.isDone() && !leaderId().isEmpty() && members().hasSelf()) {
            tryQuorumRead(time.stretch(READ_TIMEOUT_MILLIS));
        }
    }

    @Override
    public long ageMillis() {
        return staleness.ageMillis();
    }

    @Override
    public PoolState state() {
        return machine.state();
    }

    @Override
    public SegmentStore segments() {
        return machine.segments();
    }

    @Override
    public void onChange(Runnable listener) {
        machine.onChange(listener);
    }

    /**
     * Completes when the local log has failed permanently, as on a full disk. No committed entry is
     * lost, but the coordinator must restart.
     */
    public CompletableFuture<LogBrokenException> failure() {
        return failure.copy();
    }

    /** Completes when the other coordinators report that this one has been removed. */
    public CompletableFuture<Void> removed() {
        return machine.removed().copy();
    }

    /** Returns the index of the last entry that is applied locally. */
    public long appliedIndex() {
        return machine.getLastAppliedTermIndex().getIndex();
    }

    /** Waits until an entry is applied locally, or throws {@link LogUnavailableException}. */
    public void awaitApplied(long index, long timeoutMillis) {

        machine.awaitApplied(
                index,
                realTime.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMillis),
                realTime);
    }

    @Override
    public boolean isLeader() {
        return info().map(i -> i.isLeader() && i.isLeaderReady()).orElse(false);
    }

    @Override
    public String leaderId() {
        return info().map(DivisionInfo::getLeaderId).map(RaftPeerId::toString).orElse("");
    }

    private Optional<DivisionInfo> info() {
        if (failure.isDone()) {
            return Optional.empty();
        }
        try {
            return Optional.of(server.getDivision(node.group()).getInfo());
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    @Override
    public void close() {
        closing = true;
        if (time.timeoutFactor() > 1 && isLeader()) {
            members().resign(); // Otherwise the others would wait for a scaled election timeout.
        }
        stop();
    }

    /** Stops this node without transferring leadership. */
    void stop() {
        closing = true;
        staleness.close();
        stalls.close();
        clients.close();
        METRIC_REGISTRIES.readLock().lock();
        try {
            server.close();
        } catch (IOException e) {
            LOG.warn("the log did not close cleanly: {}", e.getMessage());
        } finally {
            METRIC_REGISTRIES.readLock().unlock();
        }
    }
}
