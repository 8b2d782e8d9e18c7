package coop.sahkar.coordinator.cluster;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.raft.RaftMembers;
import coop.sahkar.coordinator.raft.RaftNode;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.Cluster;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.BackupPart;
import coop.sahkar.proto.v1.BackupRequest;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GroupMember;
import coop.sahkar.proto.v1.GroupReply;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.JoinRequest;
import coop.sahkar.proto.v1.RemoveRequest;
import coop.sahkar.proto.v1.TransferRequest;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.IntSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The gRPC service for querying and changing the coordinators' Raft membership. Failures are gRPC
 * statuses with a user-facing description. Calls wait for the log on virtual threads.
 */
public final class ClusterService extends ClusterGrpc.ClusterImplBase implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterService.class);
    private static final int BACKUP_CHUNK_BYTES = 1024 * 1024;

    private final String coordinatorId;
    private final RatisLog log;
    private final IntSupplier attachedWorkers;
    private final Time time;
    private final ExecutorService executor = Executors.newVirtualThreadPerTaskExecutor();

    /**
     * Creates the service.
     *
     * @param attachedWorkers supplies the number of workers attached to this coordinator
     */
    public ClusterService(
            String coordinatorId, RatisLog log, IntSupplier attachedWorkers, Time time) {
        this.time = time;
        this.coordinatorId = coordinatorId;
        this.log = log;
        this.attachedWorkers = attachedWorkers;
    }

    @Override
    public void group(GroupRequest request, StreamObserver<GroupReply> out) {
        respond(out, this::describeGroup);
    }

    @Override
    public void join(JoinRequest request, StreamObserver<GroupReply> out) {
        respond(
                out,
                () -> {
                    int level = log.state().cluster().level();
                    if (request.getKnowsLevel() < level) {
                        throw failure(
                                Status.FAILED_PRECONDITION,
                                "the pool is at feature level %d and this release knows %d: join with a newer one"
                                        .formatted(level, request.getKnowsLevel()));
                    }
                    log.members().add(parseAddress(request));
                    LOG.info("coordinator {} has joined", request.getId());
                    return describeGroup();
                });
    }

    private static RaftNode.Address parseAddress(JoinRequest request) {
        String raft = request.getRaft();
        int colon = raft.lastIndexOf(':');
        boolean valid = request.getId().matches("[A-Za-z0-9._-]{1,64}") && colon > 0;
        try {
            int port = valid ? Integer.parseInt(raft, colon + 1, raft.length(), 10) : 0;
            if (port > 0 && port < 65_536) {
                String host = raft.substring(0, colon).replace("[", "").replace("]", "");
                return new RaftNode.Address(request.getId(), host, port);
            }
        } catch (NumberFormatException e) {
            LOG.debug("invalid port in a join request", e);
        }
        throw failure(
                Status.INVALID_ARGUMENT,
                "a join request needs a valid id and a Raft address (host:port)");
    }

    @Override
    public void remove(RemoveRequest request, StreamObserver<GroupReply> out) {
        respond(
                out,
                () -> {
                    boolean known =
                            log.members().view().members().stream()
                                    .anyMatch(m -> m.id().equals(request.getId()));
                    if (!known) {
                        throw failure(
                                Status.NOT_FOUND,
                                "no coordinator is called %s".formatted(request.getId()));
                    }
                    log.members().remove(request.getId());
                    LOG.info("coordinator {} is removed", request.getId());
                    return describeGroup();
                });
    }

    @Override
    public void transfer(TransferRequest request, StreamObserver<GroupReply> out) {
        respond(
                out,
                () -> {
                    log.members().transferLeadership(request.getId());
                    return describeGroup();
                });
    }

    @Override
    public void backup(BackupRequest request, StreamObserver<BackupPart> observer) {
        var out = (ServerCallStreamObserver<BackupPart>) observer;
        runAsync(
                out,
                () -> {
                    byte[] file = PoolBackup.write(log.latest(), time.unixMillis());
                    for (int offset = 0;
                            offset < file.length && !out.isCancelled();
                            offset += BACKUP_CHUNK_BYTES) {
                        int length = Math.min(BACKUP_CHUNK_BYTES, file.length - offset);
                        out.onNext(
                                BackupPart.newBuilder()
                                        .setBytes(ByteString.copyFrom(file, offset, length))
                                        .build());
                    }
                    out.onCompleted();
                });
    }

    private GroupReply describeGroup() {
        RaftMembers.View view = log.members().view();
        Cluster cluster = log.state().cluster();
        GroupReply.Builder reply =
                GroupReply.newBuilder()
                        .setGroupId(view.groupId().toString())
                        .setCoordinatorId(coordinatorId)
                        .setLeaderId(view.leaderId())
                        .setTerm(view.term())
                        .setAppliedIndex(view.appliedIndex())
                        .setWorkers(attachedWorkers.getAsInt())
                        .setLevel(cluster.level());
        for (RaftMembers.Member member : view.members()) {
            CoordinatorRecord announced = cluster.coordinators().get(member.id());
            reply.addMembers(
                    GroupMember.newBuilder()
                            .setId(member.id())
                            .setRaft(member.raft())
                            .setCommitIndex(member.commitIndex())
                            .setGateway(announced == null ? "" : announced.gateway())
                            .setKnowsLevel(announced == null ? 0 : announced.supportedLevel()));
        }
        return reply.build();
    }

    private void respond(StreamObserver<GroupReply> out, Supplier<GroupReply> call) {
        runAsync(
                out,
                () -> {
                    GroupReply reply = call.get();
                    out.onNext(reply);
                    out.onCompleted();
                });
    }

    private void runAsync(StreamObserver<?> out, Runnable call) {
        try {
            executor.execute(() -> runMappingErrors(out, call));
        } catch (RejectedExecutionException e) {
            out.onError(failure(Status.UNAVAILABLE, "this coordinator is shutting down"));
        }
    }

    private static void runMappingErrors(StreamObserver<?> out, Runnable call) {
        try {
            call.run();
        } catch (StatusRuntimeException e) {
            out.onError(e);
        } catch (LogUnavailableException e) {
            out.onError(failure(Status.FAILED_PRECONDITION, String.valueOf(e.getMessage())));
        } catch (RuntimeException e) {
            LOG.error("a call to Cluster failed", e);
            out.onError(failure(Status.INTERNAL, "internal error in the coordinator; see its log"));
        }
    }

    private static StatusRuntimeException failure(Status status, String message) {
        return status.withDescription(message).asRuntimeException();
    }

    @Override
    public void close() {
        executor.shutdownNow();
    }
}
