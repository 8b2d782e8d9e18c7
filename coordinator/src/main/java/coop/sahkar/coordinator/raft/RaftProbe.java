package coop.sahkar.coordinator.raft;

import com.google.common.base.Throwables;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.proto.NetworkErrors;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionService;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorCompletionService;
import java.util.function.Predicate;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.protocol.GroupInfoReply;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.exceptions.GroupMismatchException;
import org.apache.ratis.thirdparty.io.grpc.Status;

/**
 * Tests whether one coordinator reaches another's Raft server, with Raft's own port and TLS.
 *
 * <p>A probe is Ratis' group info request, which every release serves, and whose reply identifies
 * the server. To test a link that starts at another member, this coordinator sends that member a
 * stale read with the target's id and address. The reply is the probe's error, or empty.
 */
final class RaftProbe {
    private static final int TIMEOUT_MILLIS = 10_000;
    private static final Executor THREADS = Thread.ofVirtual().name("raft-probe")::start;

    private final RaftNode node;
    private final RaftClients clients;
    private final PeerAddresses addresses;

    RaftProbe(RaftNode node, RaftClients clients, PeerAddresses addresses) {
        this.node = node;
        this.clients = clients;
        this.addresses = addresses;
    }

    /**
     * Returns a server's view of the group.
     *
     * @throws IOException unless this peer of this group responds at the peer's address
     */
    GroupInfoReply info(RaftPeer peer) throws IOException {
        try (RaftClient client = clients.newProbeClient(peer, TIMEOUT_MILLIS)) {
            GroupInfoReply reply = client.getGroupManagementApi(peer.getId()).info(node.group());
            String id = reply.getRoleInfoProto().getSelf().getId().toStringUtf8();
            if (!id.equals(peer.getId().toString())) {
                throw new IOException("coordinator %s responds there".formatted(id));
            }
            return reply;
        } catch (RuntimeException e) {
            throw new IOException(e); // Ratis passes gRPC's unchecked failures on.
        }
    }

    /** Returns why {@code from} cannot reach {@code to}; empty if it can. */
    Optional<String> error(RaftPeer from, RaftPeer to) {
        try {
            if (from.equals(to)) {
                return Optional.empty();
            }
            if (!from.getId().equals(node.peerId())) {
                return Optional.of(requestProbe(from, to)).filter(error -> !error.isEmpty());
            }
            var _ = info(to);
            addresses.onReached(to);
            return Optional.empty();
        } catch (IOException | RuntimeException e) {
            return Optional.of(describe(e));
        }
    }

    /** Returns why this coordinator cannot reach a peer; empty if it can. */
    Optional<String> error(RaftPeer to) {
        return error(RaftNode.peer(node.self()), to);
    }

    private String requestProbe(RaftPeer from, RaftPeer to) throws IOException {
        try (RaftClient client = clients.newProbeClient(from, 2 * TIMEOUT_MILLIS)) {
            Message target = Message.valueOf(to.getId() + " " + to.getAddress());
            RaftClientReply reply = client.io().sendStaleRead(target, 0, from.getId());
            if (!reply.isSuccess()) {
                throw reply.getException();
            }
            return reply.getMessage().getContent().toStringUtf8();
        }
    }

    /** Runs the probe that another coordinator has requested. */
    CompletableFuture<Message> serve(Message request) {
        return CompletableFuture.supplyAsync(
                () -> {
                    String[] target = request.getContent().toStringUtf8().split(" ", 2);
                    return Message.valueOf(error(RaftNode.peer(target[0], target[1])).orElse(""));
                },
                THREADS);
    }

    private static String describe(Exception failure) {
        Throwable root = Throwables.getRootCause(failure);
        if (root instanceof GroupMismatchException) {
            return "a coordinator of another pool responds there";
        }
        return Status.fromThrowable(failure).getCode() == Status.Code.DEADLINE_EXCEEDED
                ? "timed out"
                : NetworkErrors.describe(root);
    }

    /**
     * Tests candidates concurrently, and returns those that have passed as soon as they are enough,
     * so that a dead member does not cost a timeout.
     */
    static <T> List<T> passing(List<T> candidates, Predicate<T> test, Predicate<List<T>> enough) {
        CompletionService<Optional<T>> results = new ExecutorCompletionService<>(THREADS);
        for (T candidate : candidates) {
            var _ = results.submit(() -> Optional.of(candidate).filter(test));
        }
        List<T> passed = new ArrayList<>();
        try {
            for (int i = 0; i < candidates.size() && !enough.test(passed); i++) {
                results.take().resultNow().ifPresent(passed::add);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new LogUnavailableException("interrupted while probing the coordinators", e);
        }
        return passed;
    }
}
