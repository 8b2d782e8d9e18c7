package coop.sahkar.coordinator.raft;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.proto.time.Time;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.Supplier;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.RaftLog;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Notices that the log has entries which are not applied, and makes no progress. Ratis does not: a
 * leader whose disk hangs keeps sending heartbeats and serving reads. Thread-safe.
 */
final class StallMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(StallMonitor.class);

    private static final int TICK_MILLIS = 500;

    /**
     * Less than {@link CommandSubmitter#TIMEOUT_MILLIS}, so that a new leader completes the waiting
     * writes.
     */
    private static final int MAX_STALL_MILLIS = 4_000;

    private final Supplier<RaftMembers> members;
    private final Path directory;
    private final long maxTicks;
    private final PeriodicTask loop;

    private long lastApplied;

    /** Ticks are counted, since a paused process has none. */
    private long stalledTicks;

    private volatile Optional<String> problem = Optional.empty();

    StallMonitor(Supplier<RaftMembers> members, Path directory, Time realTime) {
        this.members = members;
        this.directory = directory;
        this.maxTicks = realTime.stretch(MAX_STALL_MILLIS) / TICK_MILLIS;
        this.loop = new PeriodicTask("sahkar-log-progress", realTime);
    }

    void start() {
        loop.start(this::tick, TICK_MILLIS);
    }

    /** Says why no write completes here; empty if writes do, or if only a leader is missing. */
    Optional<String> problem() {
        return problem;
    }

    private void tick() {
        RaftServer.Division division = members.get().division();
        RaftLog log = division.getRaftLog();
        DivisionInfo info = division.getInfo();
        long applied = info.getLastAppliedIndex();
        long last = log.getNextIndex() - 1;
        boolean ownDisk = log.getFlushIndex() < last || applied < log.getLastCommittedIndex();
        boolean waits = applied < last && (ownDisk || info.getLeaderId() != null);
        stalledTicks = waits && applied == lastApplied ? stalledTicks + 1 : 0;
        lastApplied = applied;
        if (stalledTicks == 0) {
            problem.ifPresent(_ -> LOG.info("The log in {} is no longer stalled", directory));
            problem = Optional.empty();
        } else if (stalledTicks % maxTicks == 0) {
            onStalled(ownDisk, info.isLeader());
        }
    }

    private void onStalled(boolean ownDisk, boolean leader) {
        String cause =
                ownDisk
                        ? "this coordinator's disk completes no write; an operator must check it"
                        : "the coordinators have a leader, but complete no write; an operator must check the others' disks";
        if (problem.isEmpty()) {
            LOG.error("The log in {} is stalled: {}", directory, cause);
        }
        problem = Optional.of(cause);
        if (leader && ownDisk) {
            members.get().resign();
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
