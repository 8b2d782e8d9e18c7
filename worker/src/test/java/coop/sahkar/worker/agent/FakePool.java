package coop.sahkar.worker.agent;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.AssignedShard;
import coop.sahkar.proto.v1.Assignment;
import coop.sahkar.proto.v1.CoordinatorMessage;
import coop.sahkar.proto.v1.GetManifestRequest;
import coop.sahkar.proto.v1.ListModelsReply;
import coop.sahkar.proto.v1.ListModelsRequest;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PublishReply;
import coop.sahkar.proto.v1.PublishRequest;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.SignedTicket;
import coop.sahkar.proto.v1.TicketKey;
import coop.sahkar.proto.v1.Welcome;
import coop.sahkar.proto.v1.WorkerControlGrpc;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerMessage;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Server;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * A fake coordinator controlled by the test: stores one model, assigns shards and signs tickets.
 */
final class FakePool implements AutoCloseable {
    private static final String KEY_ID = "k1";

    final Map<String, WorkerMessage> lastMessages = new ConcurrentHashMap<>();
    final Map<String, WorkerHello> hellos = new ConcurrentHashMap<>();
    private final Map<String, StreamObserver<CoordinatorMessage>> streams =
            new ConcurrentHashMap<>();
    private final KeyPair keys;
    private final Server server;
    private volatile @Nullable PublishRequest published;
    private long generation;
    private long sessions;

    FakePool() throws Exception {
        keys = KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
        server =
                NettyServerBuilder.forAddress(
                                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                        .addService(new Control())
                        .addService(new Models())
                        .build()
                        .start();
    }

    String address() {
        return "127.0.0.1:" + server.getPort();
    }

    private TicketKey key() {
        return TicketKey.newBuilder()
                .setKeyId(KEY_ID)
                .setPublicKey(ByteString.copyFrom(keys.getPublic().getEncoded()))
                .build();
    }

    boolean attached(String workerId) {
        return streams.containsKey(workerId);
    }

    /** Assigns exactly these spans to a worker. */
    void assign(String workerId, String modelId, int kvCells, Span... spans) {
        Assignment.Builder assignment =
                Assignment.newBuilder().setGeneration(++generation).addTicketKeys(key());
        for (Span span : spans) {
            assignment.addShards(
                    AssignedShard.newBuilder()
                            .setModelId(modelId)
                            .setSpan(Wire.toWire(span))
                            .setKvCells(kvCells)
                            .addAllSources(Objects.requireNonNull(published).getSourcesList()));
        }
        Objects.requireNonNull(streams.get(workerId))
                .onNext(CoordinatorMessage.newBuilder().setAssignment(assignment).build());
    }

    /** Whether the worker's last report lists this many shards, all of them serving. */
    boolean serving(String workerId, int shards) {
        WorkerMessage message = lastMessages.get(workerId);
        return message != null
                && message.hasReport()
                && message.getReport().getShardsCount() == shards
                && message.getReport().getShardsList().stream()
                        .allMatch(s -> s.getState() == ShardState.SHARD_STATE_SERVING);
    }

    /** Signs a ticket for a route through these workers, whose spans must be consecutive. */
    SignedTicket ticket(
            String modelId, int blockCount, List<String> workers, List<Span> spans, Time time) {
        List<RouteStage> stages = new ArrayList<>();
        for (int i = 0; i < workers.size(); i++) {
            WorkerHello hello = Objects.requireNonNull(hellos.get(workers.get(i)));
            stages.add(new RouteStage(workers.get(i), hello.getEndpoint(), spans.get(i)));
        }

        Ticket ticket =
                new Ticket(
                        new SessionId(1, ++sessions),
                        1,
                        modelId,
                        blockCount,
                        stages,
                        "",
                        256,
                        time.unixMillis() + TestDefaults.HANG.toMillis(),
                        generation);
        return Tickets.toWire(Tickets.seal(ticket, KEY_ID, keys.getPrivate()));
    }

    private final class Control extends WorkerControlGrpc.WorkerControlImplBase {
        @Override
        public StreamObserver<WorkerMessage> attach(StreamObserver<CoordinatorMessage> out) {
            return new StreamObserver<>() {
                private String workerId = "";

                @Override
                public void onNext(WorkerMessage message) {
                    if (message.hasHello()) {
                        workerId = message.getHello().getWorkerId();
                        hellos.put(workerId, message.getHello());
                        out.onNext(welcome());
                        streams.put(workerId, out);
                    }
                    lastMessages.put(workerId, message);
                }

                @Override
                public void onError(Throwable failure) {
                    streams.remove(workerId, out);
                }

                @Override
                public void onCompleted() {
                    streams.remove(workerId, out);
                    out.onCompleted();
                }
            };
        }
    }

    private CoordinatorMessage welcome() {
        return CoordinatorMessage.newBuilder()
                .setWelcome(
                        Welcome.newBuilder()
                                .setProtocol(ProtocolVersions.ours())
                                .setCoordinatorId("fake")
                                .setReportIntervalMillis(200)
                                .addTicketKeys(key())
                                .addCoordinators(address()))
                .build();
    }

    private final class Models extends ModelsGrpc.ModelsImplBase {
        @Override
        public void publish(PublishRequest request, StreamObserver<PublishReply> response) {
            published = request;
            Manifest manifest = request.getManifest();
            String digest = HexFormat.of().formatHex(manifest.getDigest().toByteArray());
            response.onNext(
                    PublishReply.newBuilder()
                            .setModelId(manifest.getName() + "@" + digest)
                            .build());
            response.onCompleted();
        }

        @Override
        public void list(ListModelsRequest request, StreamObserver<ListModelsReply> response) {
            response.onNext(ListModelsReply.getDefaultInstance());
            response.onCompleted();
        }

        @Override
        public void getManifest(GetManifestRequest request, StreamObserver<Manifest> response) {
            PublishRequest known = published;
            if (known == null) {
                response.onError(Status.NOT_FOUND.asException());
                return;
            }
            response.onNext(known.getManifest());
            response.onCompleted();
        }
    }

    @Override
    public void close() {
        server.shutdownNow();
    }
}
