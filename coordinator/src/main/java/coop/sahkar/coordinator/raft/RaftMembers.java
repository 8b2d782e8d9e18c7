package coop.sahkar.coordinator.raft;

import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.net.Socket;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.SetConfigurationRequest.Arguments;
import org.apache.ratis.protocol.SetConfigurationRequest.Mode;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.apache.ratis.protocol.exceptions.RaftRetryFailureException;
import org.apache.ratis.protocol.exceptions.ReconfigurationInProgressException;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.NetUtils;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Raft group membership: lists, adds and removes coordinators, and transfers leadership. Changes
 * affect one member at a time and use compare-and-set, so one of two concurrent changes is
 * rejected. These methods block; never call them from an event loop.
 */
public final class RaftMembers {
    private static final Logger LOG = LoggerFactory.getLogger(RaftMembers.class);

    /** The leader accepts no commands during a transfer, so this is no longer than an election. */
    private static final int TRANSFER_TIMEOUT_MILLIS = 2_000;

    /** Transfers are retried, because the election may be won by another member. */
    private static final int TRANSFER_ATTEMPTS = 4;

    private static final int POLL_MILLIS = 20;

    /** The time within which every member learns of a committed change. */
    private static final int PROPAGATION_MILLIS = 3_000;

    /** How long to wait for a change that is in progress. */
    private static final int RECONFIGURE_TIMEOUT_MILLIS = 60_000;

    private final RaftNode node;
    private final RaftServer server;
    private final RaftClients clients;
    private final RaftProbe probe;
    private final Runnable writeNoOp;
    private final Time realTime;

    /**
     * The group as this coordinator sees it.
     *
     * @param groupId the Raft group id
     * @param leaderId empty during an election
     * @param term the current term
     * @param appliedIndex the last entry applied locally
     * @param members sorted by id
     */
    public record View(
            UUID groupId, String leaderId, long term, long appliedIndex, List<Member> members) {
        public View {
            members = List.copyOf(members);
        }
    }

    /**
     * One member of the group.
     *
     * @param id the coordinator's id
     * @param raft its Raft address, {@code host:port}
     * @param commitIndex its last known commit index; most accurate on the leader
     */
    public record Member(String id, String raft, long commitIndex) {}

    /**
     * Creates an instance.
     *
     * @param writeNoOp writes a no-op entry
     * @param realTime the clock that Ratis runs on
     */
    RaftMembers(
            RaftNode node,
            RaftServer server,
            RaftClients clients,
            RaftProbe probe,
            Runnable writeNoOp,
            Time realTime) {
        this.node = node;
        this.server = server;
        this.clients = clients;
        this.probe = probe;
        this.writeNoOp = writeNoOp;
        this.realTime = realTime;
    }

    /** True if this coordinator is a member. */
    public boolean hasSelf() {
        return peers().stream().anyMatch(peer -> peer.getId().equals(node.peerId()));
    }

    /** Returns the current state of the group. */
    public View view() {
        RaftServer.Division division = division();
        List<Member> members = new ArrayList<>();
        for (RaftPeer peer : peersOf(node, division.getRaftConf())) {
            String id = peer.getId().toString();
            members.add(new Member(id, peer.getAddress(), commitIndexOf(division, id)));
        }
        members.sort(Comparator.comparing(Member::id));
        return new View(
                node.groupId(),
                Objects.toString(division.getInfo().getLeaderId(), ""),
                division.getInfo().getCurrentTerm(),
                division.getInfo().getLastAppliedIndex(),
                members);
    }

    private static long commitIndexOf(RaftServer.Division division, String id) {
        return division.getCommitInfos().stream()
                .filter(info -> info.getServer().getId().toStringUtf8().equals(id))
                .mapToLong(CommitInfoProto::getCommitIndex)
                .findFirst()
                .orElse(0);
    }

    /**
     * Checks that this coordinator has its configured address. Only a sole member may move; the
     * next join writes its new address to the configuration.
     *
     * @throws LogUnavailableException if the others dial another address
     */
    public void requireConfiguredAddress() {
        Collection<RaftPeer> members = peers();
        for (RaftPeer peer : members) {
            if (members.size() > 1 && peer.getId().equals(node.peerId())) {
                node.requireAddress(peer.getAddress());
            }
        }
    }

    /** Returns why this coordinator cannot reach another's Raft address; empty if it can. */
    public Optional<String> probe(String id, String raft) {
        return probe.error(RaftNode.peer(id, raft));
    }

    /** Returns why a member cannot reach the target; empty if it can. */
    public Optional<String> probeFrom(String id, String raft, RaftNode.Address target) {
        return probe.error(RaftNode.peer(id, raft), RaftNode.peer(target));
    }

    /**
     * Adds a member and returns once it has caught up and votes. Does nothing if it is already a
     * member.
     *
     * @param checked the ids of the members whose connections with the new one were tested
     * @throws LogUnavailableException if the change fails or the id is in use at another address
     */
    public void add(RaftNode.Address newMember, List<String> checked) {
        List<RaftPeer> current = peersOf(node, division().getRaftConf());
        RaftPeer peer = RaftNode.peer(newMember);
        for (RaftPeer known : current) {
            if (known.getId().equals(peer.getId())) {
                if (known.getAddress().equals(peer.getAddress())) {
                    return;
                }
                throw new LogUnavailableException(
                        "the pool has a coordinator %s already, at %s: choose another --id, or remove that one first"
                                .formatted(newMember.id(), known.getAddress()));
            }
        }
        if (!current.stream().allMatch(member -> checked.contains(member.getId().toString()))) {
            throw new LogUnavailableException(
                    "another coordinator has just joined: repeat the command");
        }
        List<RaftPeer> next = new ArrayList<>(current);
        next.add(peer);
        reconfigure(current, next);
    }

    /**
     * Removes a member, first transferring leadership if it is the leader. Does nothing if it is
     * not a member.
     *
     * @throws LogUnavailableException if the change fails or would leave no quorum
     */
    public void remove(String id) {
        List<RaftPeer> current = List.copyOf(peers());
        List<RaftPeer> next =
                current.stream().filter(peer -> !peer.getId().toString().equals(id)).toList();
        if (next.size() == current.size()) {
            return;
        }
        if (next.isEmpty()) {
            throw new LogUnavailableException(
                    "%s is the only coordinator: stop it instead of removing it".formatted(id));
        }
        QuorumCheck.beforeRemoval(probe, id, current, next);
        moveLeadershipFrom(id);
        reconfigure(current, next);
    }

    /** Transfers leadership away from a member, preferring the most up-to-date follower. */
    private void moveLeadershipFrom(String from) {
        for (int attempt = 1; view().leaderId().equals(from); attempt++) {
            try {
                transferLeadership("");
            } catch (LogUnavailableException e) {
                if (attempt >= TRANSFER_ATTEMPTS) {
                    throw e;
                }
                LOG.info("coordinator {} is still the leader: {}", from, e.getMessage());
            }
        }
    }

    /**
     * Makes another member the leader.
     *
     * @param id the new leader; empty for any follower
     * @throws LogUnavailableException if the transfer fails
     */
    public void transferLeadership(String id) {
        View view = view();
        String leader = view.leaderId();
        RaftPeerId target = transferTarget(view, id);
        if (target.toString().equals(leader)) {
            return;
        }
        try (RaftClient client = clients.newAdminClient(peersOf(node, division().getRaftConf()))) {
            check(
                    client.admin()
                            .transferLeadership(target, realTime.stretch(TRANSFER_TIMEOUT_MILLIS)));
        } catch (IOException e) {
            throw unavailable("leadership could not be transferred", e);
        }
        awaitLeader(target.toString());
    }

    /** Selects a member that responds, because a transfer blocks writes until it times out. */
    private RaftPeerId transferTarget(View view, String id) {
        List<RaftPeer> candidates =
                view.members().stream()
                        .filter(member ->
                                id.isEmpty()
                                        ? !member.id().equals(view.leaderId())
                                        : member.id().equals(id))
                        .sorted(Comparator.comparingLong(Member::commitIndex).reversed())
                        .map(member -> RaftNode.peer(member.id(), member.raft()))
                        .toList();
        if (candidates.isEmpty()) {
            throw new LogUnavailableException(
                    id.isEmpty()
                            ? "there is no other coordinator to lead"
                            : "no coordinator is called " + id);
        }
        return candidates.stream()
                .filter(peer -> probe.error(peer).isEmpty())
                .map(RaftPeer::getId)
                .findFirst()
                .orElseThrow(() ->
                        new LogUnavailableException(
                                "leadership was not transferred, because there is no response from %s: 'sahkar coordinator status' shows which coordinators run"
                                        .formatted(QuorumCheck.names(candidates))));
    }

    /**
     * Gives up leadership, if the remaining members can form a quorum. Ratis ignores closed
     * connections: followers notice a stopped leader only by their election timeout. This is best
     * effort and may delay a shutdown, so its timeouts are not scaled.
     */
    void resign() {
        try {
            RaftServer.Division division = division();
            Collection<RaftPeer> all = peers();
            List<RaftPeer> running =
                    all.stream()
                            .filter(peer -> !peer.getId().equals(node.peerId()))
                            .filter(RaftMembers::acceptsConnections)
                            .toList();
            if (2 * running.size() > all.size()) {
                RaftPeer successor =
                        Collections.max(
                                running,
                                Comparator.comparingLong(
                                        peer -> commitIndexOf(division, peer.getId().toString())));
                check(
                        server.transferLeadership(
                                new TransferLeadershipRequest(
                                        ClientId.randomId(),
                                        node.peerId(),
                                        node.group(),
                                        0,
                                        successor.getId(),
                                        TRANSFER_TIMEOUT_MILLIS)));
            }
        } catch (IOException | LogUnavailableException e) {
            LOG.info("leadership was not transferred: {}", e.getMessage());
        }
    }

    private static boolean acceptsConnections(RaftPeer peer) {
        try (Socket socket = new Socket()) {
            socket.connect(NetUtils.createSocketAddr(peer.getAddress()), TRANSFER_TIMEOUT_MILLIS);
            return true;
        } catch (IOException _) {
            return false;
        }
    }

    private void awaitLeader(String id) {
        long deadline =
                realTime.nanoTime()
                        + TimeUnit.MILLISECONDS.toNanos(realTime.stretch(TRANSFER_TIMEOUT_MILLIS));
        while (!view().leaderId().equals(id)) {
            if (realTime.nanoTime() > deadline) {
                throw new LogUnavailableException(
                        id
                                + " has not become the leader yet; check 'sahkar coordinator status' and try again");
            }
            realTime.park(POLL_MILLIS, TimeUnit.MILLISECONDS);
        }
    }

    private void reconfigure(List<RaftPeer> current, List<RaftPeer> next) {
        Arguments request =
                Arguments.newBuilder()
                        .setServersInCurrentConf(current)
                        .setServersInNewConf(next)
                        .setMode(Mode.COMPARE_AND_SET)
                        .build();
        long deadline =
                realTime.nanoTime()
                        + TimeUnit.MILLISECONDS.toNanos(
                                realTime.stretch(RECONFIGURE_TIMEOUT_MILLIS));
        try (NoOpWriter _ = new NoOpWriter(writeNoOp)) {
            while (!tryReconfigure(request, deadline) && !hasMembers(next)) {
                next.stream().filter(peer -> !current.contains(peer)).forEach(this::requireRunning);
                realTime.park(POLL_MILLIS, TimeUnit.MILLISECONDS);
            }
        }
    }

    /** Ends the join of a coordinator that has stopped, since it may return at another address. */
    private void requireRunning(RaftPeer joiner) {
        probe.error(joiner)
                .ifPresent(error -> {
                    throw new LogUnavailableException(
                            "coordinator %s stopped responding at %s (%s): repeat the join"
                                    .formatted(joiner.getId(), joiner.getAddress(), error));
                });
    }

    /** True if the local configuration has exactly these members and no change is in progress. */
    private boolean hasMembers(Collection<RaftPeer> members) {
        RaftConfiguration config = division().getRaftConf();
        return config.getPreviousPeers().isEmpty()
                && ids(config.getCurrentPeers()).equals(ids(members));
    }

    /** Waits briefly for the local configuration to show these members; false on timeout. */
    private boolean awaitMembers(Collection<RaftPeer> members) {
        long deadline =
                realTime.nanoTime()
                        + TimeUnit.MILLISECONDS.toNanos(realTime.stretch(PROPAGATION_MILLIS));
        while (!hasMembers(members)) {
            if (realTime.nanoTime() - deadline > 0) {
                return false;
            }
            realTime.park(POLL_MILLIS, TimeUnit.MILLISECONDS);
        }
        return true;
    }

    /**
     * Requests a membership change. A client that timed out retries and is then rejected because of
     * its own change, which is either in progress or done.
     *
     * @return true if the change is committed; false if a change is in progress or there is no
     *     leader
     */
    private boolean tryReconfigure(Arguments request, long deadlineNanos) {
        try (RaftClient client = clients.newAdminClient(peersOf(node, division().getRaftConf()))) {
            check(client.admin().setConfiguration(request));
            return true;
        } catch (IOException e) {
            boolean retryable =
                    rootCause(e) instanceof ReconfigurationInProgressException
                            || rootCause(e) instanceof RaftRetryFailureException
                            || RaftClients.isStagingTimeout(e);
            if (retryable && realTime.nanoTime() - deadlineNanos < 0) {
                return false;
            }
            if (awaitMembers(request.getServersInNewConf())) {
                return true;
            }
            throw unavailable("the set of coordinators could not be changed", e);
        }
    }

    private static Set<RaftPeerId> ids(Collection<RaftPeer> peers) {
        return peers.stream().map(RaftPeer::getId).collect(Collectors.toSet());
    }

    private static void check(RaftClientReply reply) throws IOException {
        if (!reply.isSuccess()) {
            throw reply.getException();
        }
    }

    private static Throwable rootCause(Throwable cause) {
        Throwable root = cause;
        while (root.getCause() != null) {
            root = root.getCause();
        }
        return root;
    }

    private static LogUnavailableException unavailable(String message, IOException cause) {
        Throwable root = rootCause(cause);
        return new LogUnavailableException(
                "%s (%s: %s); check the current members and try again"
                        .formatted(message, root.getClass().getSimpleName(), root.getMessage()),
                cause);
    }

    /**
     * Returns the members with this node's current address; a sole member may have restarted at a
     * new one.
     */
    static List<RaftPeer> peersOf(RaftNode node, RaftConfiguration config) {
        return config.getCurrentPeers().stream()
                .map(peer -> peer.getId().equals(node.peerId()) ? RaftNode.peer(node.self()) : peer)
                .toList();
    }

    private Collection<RaftPeer> peers() {
        return division().getRaftConf().getCurrentPeers();
    }

    RaftServer.Division division() {
        try {
            return server.getDivision(node.group());
        } catch (IOException e) {
            throw new LogUnavailableException("this coordinator's Raft server has stopped", e);
        }
    }
}
