package coop.sahkar.coordinator.cluster;

import coop.sahkar.coordinator.CoordinatorException;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GroupReply;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.JoinRequest;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Where a coordinator that wants to join knocks: the gateway of one that is a member. */
public final class ClusterClient {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterClient.class);
    private static final int LOOK_SECONDS = 10;
    private static final int JOIN_SECONDS = 60;

    /** A member on a busy machine can take longer, and goes on meanwhile. */
    private static final int TRIES = 3;

    private final String gateway;
    private final Transport transport;
    private final Time time;

    /**
     * @param gateway {@code host:port}
     * @param transport how it is dialled
     */
    public ClusterClient(String gateway, Transport transport, Time time) {
        this.gateway = gateway;
        this.transport = transport;
        this.time = time;
    }

    /**
     * The group behind it.
     *
     * @throws CoordinatorException in a sentence, if nobody is there
     */
    public GroupReply group() {
        return call(LOOK_SECONDS, ClusterClient::group);
    }

    private static GroupReply group(ClusterGrpc.ClusterBlockingStub stub) {
        return stub.group(GroupRequest.getDefaultInstance());
    }

    /** The same for one that wants to join it, and waits for a busy machine. */
    public GroupReply groupToJoin() {
        return patiently(LOOK_SECONDS, ClusterClient::group);
    }

    /**
     * Asks to be taken in; the log must be listening. Returns when it is a member.
     *
     * @throws CoordinatorException in a sentence, if it is not let in
     */
    public void join(String id, String raft, int knowsLevel) {
        JoinRequest request =
                JoinRequest.newBuilder().setId(id).setRaft(raft).setKnowsLevel(knowsLevel).build();
        patiently(JOIN_SECONDS, stub -> stub.join(request));
    }

    private GroupReply patiently(
            int seconds, Function<ClusterGrpc.ClusterBlockingStub, GroupReply> what) {
        for (int i = 1; ; i++) {
            try {
                return call(seconds, what);
            } catch (CoordinatorException e) {
                if (i == TRIES || !tookTooLong(e)) {
                    throw e;
                }
                LOG.info("{} has not answered yet, and is asked again", gateway);
            }
        }
    }

    private static boolean tookTooLong(CoordinatorException e) {
        return e.getCause() instanceof StatusRuntimeException said
                && said.getStatus().getCode() == Status.Code.DEADLINE_EXCEEDED;
    }

    private GroupReply call(
            int seconds, Function<ClusterGrpc.ClusterBlockingStub, GroupReply> what) {
        ManagedChannel channel =
                transport.to(gateway, PeerRule.COORDINATOR).proxyDetector(_ -> null).build();
        try {
            return what.apply(
                    ClusterGrpc.newBlockingStub(channel)
                            .withDeadlineAfter(time.stretch(seconds), TimeUnit.SECONDS));
        } catch (StatusRuntimeException e) {
            throw new CoordinatorException(
                    e.getStatus().getCode() == Status.Code.UNAVAILABLE
                            ? "no coordinator answers at %s: name the gateway of one that is a member, and join its co-operative first if it has one"
                                    .formatted(gateway)
                            : "the coordinator at %s does not take this one in: %s"
                                    .formatted(gateway, SpokenStatus.of(e.getStatus())),
                    e);
        } finally {
            channel.shutdownNow();
        }
    }
}
