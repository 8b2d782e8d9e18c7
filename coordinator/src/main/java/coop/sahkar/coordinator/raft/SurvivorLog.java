package coop.sahkar.coordinator.raft;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.GroupInfoReply;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.RaftLog;

/**
 * Reads the log of a stopped member without a quorum. The log is opened on loopback under an id
 * that no member can have, so that Ratis neither starts an election nor receives entries.
 */
public final class SurvivorLog implements AutoCloseable {
    private static final String READER_ID = "+recovery";
    private static final int REPLAY_TIMEOUT_MILLIS = 600_000;
    private static final int POLL_MILLIS = 10;

    private final String id;
    private final RatisLog log;
    private final RaftServer.Division division;
    private final Time time;

    /**
     * Opens the log of the coordinator {@code id}.
     *
     * @param port any free port
     */
    public SurvivorLog(
            String id, UUID groupId, Path directory, int port, Transport transport, Time time) {
        RaftNode.Address reader = new RaftNode.Address(READER_ID, "127.0.0.1", port);
        this.id = id;
        this.time = time;
        this.log =
                RatisLog.open(
                        new RaftNode(groupId, reader, List.of(), false),
                        directory,
                        () -> {
                            throw new IllegalStateException("this log is only read");
                        },
                        transport,
                        time);
        this.division = log.members().division();
    }

    /** The ids of the members, including those of an unfinished membership change. */
    public List<String> members() {
        return peers().stream().map(peer -> peer.getId().toString()).sorted().toList();
    }

    private List<RaftPeer> peers() {
        RaftConfiguration config = division.getRaftConf();
        return Stream.concat(config.getCurrentPeers().stream(), config.getPreviousPeers().stream())
                .distinct()
                .toList();
    }

    /**
     * Probes the others, and returns why this member must not replace the group; empty if it may.
     */
    public Optional<String> obstacle() {
        List<RaftPeer> running = new ArrayList<>();
        Optional<String> betterSurvivor = Optional.empty();
        boolean hasLeader = false;
        for (RaftPeer peer : peers()) {
            GroupInfoReply info = isSelf(peer) ? null : info(peer).orElse(null);
            if (info != null) {
                running.add(peer);
                hasLeader |= info.getRoleInfoProto().getRole() == RaftPeerRole.LEADER;
                if (isAhead(info)) {
                    betterSurvivor = Optional.of(peer.getId().toString());
                }
            }
        }
        if (hasLeader || isQuorumWithSelf(running)) {
            return Optional.of(
                    "the pool still has a majority, with %s: start this coordinator with 'sahkar coordinator', and remove lost ones with 'sahkar coordinator remove ID'"
                            .formatted(QuorumCheck.names(running)));
        }
        return betterSurvivor.map(
                "coordinator %s has a newer log: stop it, and run 'sahkar coordinator recover' there"
                        ::formatted);
    }

    private boolean isSelf(RaftPeer peer) {
        return peer.getId().toString().equals(id);
    }

    private Optional<GroupInfoReply> info(RaftPeer peer) {
        try {
            return Optional.of(log.probe().info(peer));
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    private boolean isAhead(GroupInfoReply other) {
        var theirs = other.getLogInfoProto().getLastEntry();
        var own = division.getRaftLog().getLastEntryTermIndex();
        var last = own != null ? own : division.getStateMachine().getLastAppliedTermIndex();
        return theirs.getTerm() == last.getTerm()
                ? theirs.getIndex() > last.getIndex()
                : theirs.getTerm() > last.getTerm();
    }

    private boolean isQuorumWithSelf(List<RaftPeer> others) {
        List<RaftPeer> live =
                peers().stream().filter(peer -> isSelf(peer) || others.contains(peer)).toList();
        RaftConfiguration config = division.getRaftConf();
        return Stream.of(config.getCurrentPeers(), config.getPreviousPeers())
                .allMatch(members -> members.isEmpty() || QuorumCheck.isMajority(live, members));
    }

    /**
     * Returns the state after the log's last entry. That includes the entries beyond the local
     * commit index, which the lost leader may have acknowledged. The old group's state machine does
     * not adopt those, so they reach none of its snapshots.
     */
    public PoolState finalState() throws IOException {
        RaftLog entries = division.getRaftLog();
        long committed = entries.getLastCommittedIndex();
        long deadline = time.monotonicMillis() + time.stretch(REPLAY_TIMEOUT_MILLIS);
        while (division.getInfo().getLastAppliedIndex() < committed) {
            if (log.failure().isDone()) {
                throw log.failure().join();
            }
            if (time.monotonicMillis() > deadline) {
                throw new LogUnavailableException("the log was not read in time: try again");
            }
            time.park(POLL_MILLIS, TimeUnit.MILLISECONDS);
        }
        PoolStateMachine machine = (PoolStateMachine) division.getStateMachine();
        PoolState state = machine.state();
        for (long index = committed + 1; index < entries.getNextIndex(); index++) {
            LogEntryProto entry = Objects.requireNonNull(entries.get(index));
            if (entry.hasStateMachineLogEntry()) {
                state = machine.apply(state, entry).state();
            }
        }
        return state;
    }

    @Override
    public void close() {
        log.close();
    }
}
