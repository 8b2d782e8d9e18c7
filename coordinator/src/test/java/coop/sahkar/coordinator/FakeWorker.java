package coop.sahkar.coordinator;

import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.AssignedShard;
import coop.sahkar.proto.v1.Assignment;
import coop.sahkar.proto.v1.CoordinatorMessage;
import coop.sahkar.proto.v1.EngineReport;
import coop.sahkar.proto.v1.PeerEndpoint;
import coop.sahkar.proto.v1.PeerLatencies;
import coop.sahkar.proto.v1.PeerLatency;
import coop.sahkar.proto.v1.ProtocolVersion;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.WorkerControlGrpc;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerLeaving;
import coop.sahkar.proto.v1.WorkerMessage;
import coop.sahkar.proto.v1.WorkerReport;
import io.grpc.Channel;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;

/** A fake worker that immediately reports its assigned shards as serving. */
public final class FakeWorker implements StreamObserver<CoordinatorMessage> {
    final String id;
    public final List<CoordinatorMessage> received = new CopyOnWriteArrayList<>();
    private final StreamObserver<WorkerMessage> out;
    private long sequence;
    private List<EngineReport> engines = List.of();
    volatile boolean ended;
    private final boolean defersServing;

    FakeWorker(Channel channel, String id, long memoryBytes, int protocolVersion) {
        this(channel, id, memoryBytes, protocolVersion, false);
    }

    /** With {@code defersServing}, the worker serves its assignment only after {@link #serve()}. */
    FakeWorker(
            Channel channel,
            String id,
            long memoryBytes,
            int protocolVersion,
            boolean defersServing) {
        this(channel, hello(id, memoryBytes, protocolVersion), defersServing);
    }

    public FakeWorker(Channel channel, WorkerHello.Builder hello, boolean defersServing) {
        this.id = hello.getWorkerId();
        this.defersServing = defersServing;
        this.out = WorkerControlGrpc.newStub(channel).attach(this);
        out.onNext(WorkerMessage.newBuilder().setHello(hello).build());
    }

    public static WorkerHello.Builder hello(String id) {
        return hello(id, 1_000_000_000, Limits.PROTOCOL_VERSION);
    }

    private static WorkerHello.Builder hello(String id, long memoryBytes, int protocolVersion) {
        return Capabilities.announce(WorkerHello.newBuilder(), Set.of())
                .setProtocol(
                        ProtocolVersion.newBuilder()
                                .setSpeaks(protocolVersion)
                                .setUnderstandsFrom(protocolVersion))
                .setWorkerId(id)
                .setEndpoint("127.0.0.1:4000")
                .setMemoryBytes(memoryBytes)
                .setDecodeBytesPerSecond(1_000_000_000)
                .setThreads(1);
    }

    FakeWorker(Channel channel, String id) {
        this(channel, id, 1_000_000_000, Limits.PROTOCOL_VERSION);
    }

    /** A gRPC stream is not thread-safe, and tests send while an assignment is being answered. */
    synchronized void send(WorkerMessage message) {
        out.onNext(message);
    }

    public void leave() {
        send(
                WorkerMessage.newBuilder()
                        .setLeaving(WorkerLeaving.newBuilder().setReason("test"))
                        .build());
    }

    public synchronized void kill() {
        out.onError(new IllegalStateException("the worker was killed"));
    }

    public Assignment assignment() {
        return received.stream()
                .filter(CoordinatorMessage::hasAssignment)
                .map(CoordinatorMessage::getAssignment)
                .reduce(Assignment.getDefaultInstance(), (first, second) -> second);
    }

    /** The ids of the peers in the latest latency measurement request. */
    public List<String> peersToMeasure() {
        return received.stream()
                .filter(CoordinatorMessage::hasMeasure)
                .map(m ->
                        m.getMeasure().getPeersList().stream()
                                .map(PeerEndpoint::getWorkerId)
                                .toList())
                .reduce(List.of(), (first, second) -> second);
    }

    void reportLatency(String peer, int micros) {
        send(
                WorkerMessage.newBuilder()
                        .setLatencies(
                                PeerLatencies.newBuilder()
                                        .addPeers(
                                                PeerLatency.newBuilder()
                                                        .setWorkerId(peer)
                                                        .setMicros(micros)))
                        .build());
    }

    String refusal() {
        return received.stream()
                .filter(CoordinatorMessage::hasRefused)
                .map(m -> m.getRefused().getMessage())
                .findFirst()
                .orElse("");
    }

    @Override
    public void onNext(CoordinatorMessage message) {
        received.add(message);
        if (message.hasAssignment() && !defersServing) {
            serve(message.getAssignment());
        }
    }

    synchronized void serve(EngineReport.Builder engine) {
        engines = List.of(engine.build());
        serve();
    }

    /** Reports the current assignment as serving. */
    public void serve() {
        serve(assignment());
    }

    private synchronized void serve(Assignment assignment) {
        WorkerReport.Builder report =
                WorkerReport.newBuilder()
                        .setSequence(++sequence)
                        .addAllEngines(engines)
                        .setGeneration(assignment.getGeneration());
        for (AssignedShard shard : assignment.getShardsList()) {
            report.addShards(
                    ShardReport.newBuilder()
                            .setModelId(shard.getModelId())
                            .setSpan(shard.getSpan())
                            .setState(ShardState.SHARD_STATE_SERVING)
                            .setKvCells(shard.getKvCells()));
        }
        send(WorkerMessage.newBuilder().setReport(report).build());
    }

    @Override
    public void onError(Throwable failure) {
        ended = true;
    }

    @Override
    public void onCompleted() {
        ended = true;
    }
}
