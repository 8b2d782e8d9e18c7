package coop.sahkar.coordinator.cluster;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import coop.sahkar.base.files.AtomicFiles.Content;
import coop.sahkar.coordinator.common.ChunkedOutput;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.raft.RaftMembers;
import coop.sahkar.coordinator.raft.RaftNode;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.Cluster;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.record.Segment;
import coop.sahkar.governance.record.SegmentFile;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.BackupPart;
import coop.sahkar.proto.v1.BackupRequest;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GetSegmentRequest;
import coop.sahkar.proto.v1.GroupMember;
import coop.sahkar.proto.v1.GroupReply;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.JoinRequest;
import coop.sahkar.proto.v1.RemoveRequest;
import coop.sahkar.proto.v1.RestartCommandReply;
import coop.sahkar.proto.v1.RestartCommandRequest;
import coop.sahkar.proto.v1.SegmentPart;
import coop.sahkar.proto.v1.TransferRequest;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.io.OutputStream;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.IntSupplier;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The gRPC service for querying and changing the coordinators' Raft membership. Failures are gRPC
 * statuses with a user-facing description. Calls wait for the log on virtual threads.
 */
public final class ClusterService extends ClusterGrpc.ClusterImplBase implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterService.class);

    private final String coordinatorId;
    private final RatisLog log;
    private final IntSupplier attachedWorkers;
    private final SegmentPeers peers;
    private final Time time;
    private final ExecutorService executor = Executors.newVirtualThreadPerTaskExecutor();
    private volatile UnaryOperator<String> restartCommand =
            _ -> ClusterClient.defaultRestartCommand("HOST");

    /**
     * Creates the service.
     *
     * @param attachedWorkers supplies the number of workers attached to this coordinator
     */
    public ClusterService(
            String coordinatorId,
            RatisLog log,
            IntSupplier attachedWorkers,
            SegmentPeers peers,
            Time time) {
        this.peers = peers;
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
                    int level = Math.max(log.state().cluster().level(), FeatureLevel.BASELINE);
                    if (request.getKnowsLevel() < level) {
                        throw failure(
                                Status.FAILED_PRECONDITION,
                                "the pool needs feature level %d and this release knows %d: join with a newer one"
                                        .formatted(level, request.getKnowsLevel()));
                    }
                    log.members().add(parseAddress(request), request.getCheckedMembersList());
                    LOG.info("coordinator {} has joined", request.getId());
                    return describeGroup();
                });
    }

    /** Sets the command line that moves Raft to the interface that leads to a {@code host:port}. */
    public void setRestartCommand(UnaryOperator<String> command) {
        restartCommand = command;
    }

    @Override
    public void restartCommand(
            RestartCommandRequest request, StreamObserver<RestartCommandReply> out) {
        respond(
                out,
                () -> {
                    try {
                        String command = restartCommand.apply(request.getGateway());
                        return RestartCommandReply.newBuilder().setCommand(command).build();
                    } catch (IllegalArgumentException _) {
                        throw failure(Status.INVALID_ARGUMENT, "the gateway must be host:port");
                    }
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
                    requireOtherCopies(request.getId());
                    log.members().remove(request.getId());
                    LOG.info("coordinator {} is removed", request.getId());
                    return describeGroup();
                });
    }

    /**
     * Refuses to remove a coordinator that has the only reachable copy of a segment. One that does
     * not respond can always be removed.
     */
    private void requireOtherCopies(String id) {
        List<Segment> segments = log.state().governance().record().segments();
        if (segments.isEmpty()) {
            return;
        }
        Map<String, GroupReply> replies = new TreeMap<>(peers.query());
        replies.put(coordinatorId, describeGroup());
        GroupReply leaving = replies.remove(id);
        if (leaving == null || log.members().view().members().size() == 1) {
            return;
        }
        for (Segment segment : segments) {
            if (has(leaving, segment)
                    && replies.values().stream().noneMatch(reply -> has(reply, segment))) {
                throw failure(
                        Status.FAILED_PRECONDITION,
                        "coordinator %s has the only copy of %s of the public record: wait until another has fetched them, which 'sahkar doctor' shows"
                                .formatted(id, segment));
            }
        }
    }

    private static boolean has(GroupReply reply, Segment segment) {
        return reply.getSealedEntries() >= segment.end()
                && !reply.getMissingSegmentsList().contains(segment.start());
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
        stream(
                observer,
                bytes -> BackupPart.newBuilder().setBytes(bytes).build(),
                out ->
                        new PoolBackup(log.latest(), time.unixMillis())
                                .writeTo(out, log.segments()));
    }

    @Override
    public void getSegment(GetSegmentRequest request, StreamObserver<SegmentPart> observer) {
        stream(
                observer,
                bytes -> SegmentPart.newBuilder().setBytes(bytes).build(),
                out -> {
                    SegmentFile file = localSegment(request.getStart());
                    out.write(file.bytes());
                    return file;
                });
    }

    private SegmentFile localSegment(int start) {
        return log.state().governance().record().segments().stream()
                .filter(segment -> segment.start() == start)
                .findFirst()
                .flatMap(log.segments()::readLocal)
                .orElseThrow(() -> failure(Status.NOT_FOUND, "this coordinator lacks the segment"));
    }

    /** Streams content in chunks, no faster than the caller reads them. */
    private <T> void stream(
            StreamObserver<T> observer, Function<ByteString, T> part, Content<?> content) {
        var call = (ServerCallStreamObserver<T>) observer;
        Semaphore changed = new Semaphore(0);
        call.setOnReadyHandler(changed::release);
        call.setOnCancelHandler(changed::release);
        OutputStream out =
                new ChunkedOutput(chunk -> {
                    call.onNext(part.apply(UnsafeByteOperations.unsafeWrap(chunk)));
                    while (call.isCancelled() || !call.isReady()) {
                        if (call.isCancelled()
                                || !changed.tryAcquire(
                                        ChunkedOutput.STALL_TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
                            throw new IOException("the caller stopped reading");
                        }
                    }
                });
        runAsync(
                call,
                () -> {
                    try {
                        var _ = content.writeTo(out);
                        out.flush();
                        call.onCompleted();
                    } catch (IOException e) {
                        throw failure(Status.ABORTED, "the transfer was interrupted: try again");
                    }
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
        MerkleLog record = log.state().governance().record();
        reply.setSealedEntries(record.sealedSize());
        log.segments().missing(record).forEach(lost -> reply.addMissingSegments(lost.start()));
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

    private <T> void respond(StreamObserver<T> out, Supplier<T> call) {
        runAsync(
                out,
                () -> {
                    T reply = call.get();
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
