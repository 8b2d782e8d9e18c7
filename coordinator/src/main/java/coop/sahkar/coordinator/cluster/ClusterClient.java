package coop.sahkar.coordinator.cluster;

import com.google.common.net.InetAddresses;
import com.google.protobuf.ByteString;
import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.raft.RaftNode;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.governance.record.Segment;
import coop.sahkar.governance.record.SegmentFile;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GetSegmentRequest;
import coop.sahkar.proto.v1.GroupReply;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.JoinRequest;
import coop.sahkar.proto.v1.RestartCommandRequest;
import coop.sahkar.proto.v1.SegmentPart;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A client for another coordinator's Cluster service, used to query its Raft group and to join it.
 */
public final class ClusterClient {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterClient.class);

    /**
     * The trailer with which a gateway that refuses to list its members still names their group.
     */
    public static final Metadata.Key<String> GROUP_ID =
            Metadata.Key.of("sahkar-group-id", Metadata.ASCII_STRING_MARSHALLER);

    private static final int QUERY_TIMEOUT_SECONDS = 10;
    private static final int JOIN_TIMEOUT_SECONDS = 60;
    private static final int SEGMENT_TIMEOUT_SECONDS = 120;

    /**
     * Timeouts are retried: a member on a busy machine may take longer, and keeps working on the
     * request.
     */
    private static final int MAX_ATTEMPTS = 3;

    private final String gateway;
    private final Transport transport;
    private final Time time;

    /**
     * Creates the client.
     *
     * @param gateway the member's {@code host:port}
     * @param transport plaintext or TLS
     */
    public ClusterClient(String gateway, Transport transport, Time time) {
        this.gateway = gateway;
        this.transport = transport;
        this.time = time;
    }

    /**
     * Queries the member's Raft group.
     *
     * @throws CoordinatorException if the member does not respond
     */
    public GroupReply group() {
        return call(QUERY_TIMEOUT_SECONDS, ClusterClient::group);
    }

    /**
     * Queries the id of the member's Raft group, which needs no right to see the members.
     *
     * @throws CoordinatorException if the member does not respond
     */
    UUID groupId() {
        try {
            return UUID.fromString(group().getGroupId());
        } catch (CoordinatorException e) {
            return Optional.ofNullable(Status.trailersFromThrowable(e))
                    .map(trailers -> trailers.get(GROUP_ID))
                    .map(UUID::fromString)
                    .orElseThrow(() -> e);
        }
    }

    private static GroupReply group(ClusterGrpc.ClusterBlockingStub stub) {
        return stub.group(GroupRequest.getDefaultInstance());
    }

    /** Queries the Raft group before joining it, retrying on timeouts. */
    public GroupReply groupWithRetries() {
        return callWithRetries(QUERY_TIMEOUT_SECONDS, ClusterClient::group);
    }

    /**
     * Requests membership and returns once it is granted. The local Raft server must already be
     * listening.
     *
     * @throws CoordinatorException if the request fails or is rejected
     */
    void join(RaftNode.Address self, List<String> checkedMembers) {
        JoinRequest request =
                JoinRequest.newBuilder()
                        .setId(self.id())
                        .setRaft(self.endpoint())
                        .setKnowsLevel(FeatureLevel.SUPPORTED)
                        .addAllCheckedMembers(checkedMembers)
                        .build();
        callWithRetries(JOIN_TIMEOUT_SECONDS, stub -> stub.join(request));
    }

    /**
     * Returns the command that restarts the member with a Raft address for this machine. The
     * gateway's name is resolved here, since the member's machine may map it to loopback.
     */
    String restartCommand() {
        String host =
                AddressScope.resolve(gateway).stream()
                        .findFirst()
                        .map(InetAddresses::toUriString)
                        .orElse("HOST");
        RestartCommandRequest request =
                RestartCommandRequest.newBuilder()
                        .setGateway(host + gateway.substring(gateway.lastIndexOf(':')))
                        .build();
        try {
            return call(QUERY_TIMEOUT_SECONDS, stub -> stub.restartCommand(request)).getCommand();
        } catch (CoordinatorException e) {
            LOG.debug("cannot query the restart command of {}", gateway, e);
            return defaultRestartCommand(host);
        }
    }

    static String defaultRestartCommand(String host) {
        return "sahkar coordinator --raft-listen %s:%d".formatted(host, RaftNode.DEFAULT_PORT);
    }

    /**
     * Downloads a sealed segment of the record; empty if the bytes do not match its checksum.
     *
     * @throws CoordinatorException if the member does not respond, or lacks the segment
     */
    Optional<SegmentFile> segment(Segment segment) {
        GetSegmentRequest request =
                GetSegmentRequest.newBuilder().setStart(segment.start()).build();
        byte[] file =
                call(
                        SEGMENT_TIMEOUT_SECONDS,
                        stub -> {
                            ByteString bytes = ByteString.EMPTY;
                            Iterator<SegmentPart> parts = stub.getSegment(request);
                            while (bytes.size() <= segment.fileBytes() && parts.hasNext()) {
                                bytes = bytes.concat(parts.next().getBytes());
                            }
                            return bytes.toByteArray();
                        });
        return segment.matches(file)
                ? Optional.of(new SegmentFile(segment, file))
                : Optional.empty();
    }

    private GroupReply callWithRetries(
            int timeoutSeconds, Function<ClusterGrpc.ClusterBlockingStub, GroupReply> rpc) {
        for (int i = 1; ; i++) {
            try {
                return call(timeoutSeconds, rpc);
            } catch (CoordinatorException e) {
                if (i == MAX_ATTEMPTS || !isTimeout(e)) {
                    throw e;
                }
                LOG.info("{} has not responded yet; retrying", gateway);
            }
        }
    }

    private static boolean isTimeout(CoordinatorException e) {
        return e.getCause() instanceof StatusRuntimeException cause
                && cause.getStatus().getCode() == Status.Code.DEADLINE_EXCEEDED;
    }

    private <T> T call(int timeoutSeconds, Function<ClusterGrpc.ClusterBlockingStub, T> rpc) {
        ManagedChannel channel =
                transport.to(gateway, PeerRule.COORDINATOR).proxyDetector(_ -> null).build();
        try {
            return rpc.apply(
                    ClusterGrpc.newBlockingStub(channel)
                            .withDeadlineAfter(time.stretch(timeoutSeconds), TimeUnit.SECONDS));
        } catch (StatusRuntimeException e) {
            throw new CoordinatorException(
                    e.getStatus().getCode() == Status.Code.UNAVAILABLE
                            ? "no coordinator responds at %s: specify the gateway of a pool member, and join its co-operative first if it has one"
                                    .formatted(gateway)
                            : "the coordinator at %s rejected this coordinator: %s"
                                    .formatted(gateway, SpokenStatus.of(e.getStatus())),
                    e);
        } finally {
            channel.shutdownNow();
        }
    }
}
