package coop.sahkar.coordinator.gateway;

import static org.awaitility.Awaitility.await;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.FakeWorker;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.control.status.CoordinatorPeers;
import coop.sahkar.coordinator.gateway.core.DownloadSource;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.core.TrustedProxies;
import coop.sahkar.coordinator.operator.OperatorTools;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Joining;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.HeadGrpc;
import coop.sahkar.proto.v1.IdentityGrpc;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PublishRequest;
import coop.sahkar.proto.v1.ReachGrpc;
import coop.sahkar.proto.v1.RouteStageMessage;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.proto.v1.SignedTicket;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.proto.v1.TokenRequest;
import coop.sahkar.proto.v1.WhoReply;
import coop.sahkar.proto.v1.WhoRequest;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.SynchronousQueue;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/**
 * Real coordinators with a model on two fake workers, an account of each role, and open proposals.
 * Every name and address that visitors must not see is in {@link #hidden}.
 */
final class AccessTestPool implements AutoCloseable {
    static final String MODEL = "tiny";
    static final String OPERATOR = "quokka";
    static final String MEMBER = "narwhal";
    static final String GUEST = "axolotl";
    static final String GUEST_WORKER = "loft-quail";
    static final List<String> WORKERS = List.of("attic-ibex", "cellar-okapi");

    /**
     * Enough for the model, and so little that the planner rejects well-known models at once. With
     * a gigabyte, each listing of them searches for seconds for the number of donors that they
     * need.
     */
    private static final long WORKER_MEMORY_BYTES = 64_000_000;

    /** With the usual factor of tests, an election would take a minute. */
    private static final int CLUSTER_TIMEOUT_FACTOR = 15;

    /** Lost workers are not waited for. */
    private static final GatewayTimeouts TIMEOUTS =
            new GatewayTimeouts(60_000, 30_000, 60_000, 0, 0, 0, 1, 5_000, 5_000, 1);

    /** How the workers respond to a generation. */
    enum HeadBehaviour {
        SERVES,
        REPORTS_A_LOST_WORKER,
        DROPS_THE_CONNECTION
    }

    /** The credentials that a caller presents. */
    enum Sender {
        VISITOR,
        REVOKED_KEY,
        SERVICE,
        GUEST,
        MEMBER,
        /** A member's key that the operator issued. */
        ISSUED_KEY,
        OPERATOR,
        HOST_KEY,
        /** The certificate of {@link #GUEST_WORKER}. */
        GUEST_NODE,
        WORKER_NODE,
        PUBLISHER_NODE,
        COORDINATOR_NODE,
        REVOKED_NODE
    }

    /** A coordinator and its gateway. */
    record Node(Coordinator coordinator, Gateway gateway, Path data) {}

    /** The running coordinators, the founder first. */
    final List<Node> nodes = new CopyOnWriteArrayList<>();

    final List<String> hidden = new CopyOnWriteArrayList<>(WORKERS);
    final List<FakeWorker> workers = new ArrayList<>();
    volatile HeadBehaviour heads = HeadBehaviour.SERVES;

    /** The ticket of the latest generation. */
    volatile SignedTicket ticket = SignedTicket.getDefaultInstance();

    private final ManualTime time;
    private final List<AutoCloseable> resources = new ArrayList<>();
    private final Map<Sender, String> keys = new HashMap<>();
    private final Map<Sender, Transport> transports = new HashMap<>();
    private final Map<Sender, OperationClient> clients = new HashMap<>();
    private final List<RouteStageMessage> route = new CopyOnWriteArrayList<>();
    private final @Nullable PublicAddress publicAddress;
    private final Path directory;
    private final Coordinator coordinator;
    private final Gateway gateway;
    private final Transport user;
    private int newGuests;

    AccessTestPool(Path directory, boolean tls) throws Exception {
        this(directory, tls, 1);
    }

    AccessTestPool(Path directory, boolean tls, int coordinators) throws Exception {
        this.directory = directory;
        publicAddress = tls && coordinators > 1 ? new PublicAddress("localhost", 443) : null;
        time =
                closeLater(
                        new ManualTime(
                                        Instant.now(),
                                        coordinators > 1
                                                ? CLUSTER_TIMEOUT_FACTOR
                                                : TestDefaults.TIMEOUT_FACTOR)
                                .resume());
        Path data = directory.resolve("c1");
        if (tls) {
            NodeFolder folder =
                    CaBootstrap.create(
                            data, "forest", "c1", List.of("127.0.0.1"), time.unixMillis());
            if (coordinators > 1) {
                Files.delete(data.resolve("tls/share-authority")); // as in a pool of 0.3.0
            }
            transports.put(Sender.COORDINATOR_NODE, transport(folder.credentials().orElseThrow()));
        }
        user = tls ? Transport.trusting(data.resolve("tls/ca.pem")) : Transport.OPEN;
        coordinator = closeLater(Coordinator.start(coordinatorOptions("c1"), time));
        gateway = serve(coordinator, data);
        advanceUntil(() -> !state().cluster().gateways().isEmpty());
        keys.put(Sender.HOST_KEY, HostKey.read(data).orElseThrow());
        createAccounts();
        if (tls) {
            transports.put(Sender.WORKER_NODE, join(Role.WORKER, "shed-tapir"));
            transports.put(Sender.PUBLISHER_NODE, join(Role.CLIENT, "desk-lemur"));
            transports.put(Sender.REVOKED_NODE, join(Role.WORKER, "barn-gecko"));
            transports.put(Sender.GUEST_NODE, joinAsGuest());
            hidden.addAll(List.of("shed-tapir", "desk-lemur", GUEST_WORKER));
        }
        for (int i = 2; i <= coordinators; i++) {
            addCoordinator("c" + i, tls);
        }
        for (String id : WORKERS) {
            startWorker(id, tls ? join(Role.WORKER, id) : Transport.OPEN);
        }
        publishModel();
        if (coordinators > 1) { // whose leases are short enough to expire
            closeLater(new PeriodicTask("reports", time))
                    .start(() -> workers.forEach(FakeWorker::serve), 2_000);
        }
    }

    private Gateway serve(Coordinator node, Path data) {
        GatewayOptions options =
                GatewayOptions.defaults()
                        .withTrustedProxies(TrustedProxies.parse(List.of("127.0.0.1")))
                        .withPublicAddress(publicAddress);
        Gateway started =
                closeLater(Gateway.startServer(node, complete(options), new Tools(node.id())));
        node.announce("127.0.0.1:" + started.port());
        nodes.add(new Node(node, started, data));
        return started;
    }

    private void addCoordinator(String id, boolean tls) throws Exception {
        if (tls) {
            join(Role.COORDINATOR, id);
        }
        Path data = directory.resolve(id);
        serve(
                closeLater(
                        Coordinator.start(
                                coordinatorOptions(id)
                                        .withJoinAddress("127.0.0.1:" + gateway.port()),
                                time)),
                data);
        advanceUntil(() ->
                nodes.stream()
                        .allMatch(
                                node -> node.coordinator().coordinators().size() == nodes.size()));
    }

    private CoordinatorOptions coordinatorOptions(String id) throws IOException {
        return CoordinatorOptions.single(id, directory.resolve(id))
                .withRaft("127.0.0.1", FreePort.pick());
    }

    Node leader() {
        return awaitNode(true);
    }

    Node follower() {
        return awaitNode(false);
    }

    private Node awaitNode(boolean leader) {
        return await().until(
                        () ->
                                nodes.stream()
                                        .filter(node -> peers(node).isLeader() == leader)
                                        .findFirst(),
                        Optional::isPresent)
                .orElseThrow();
    }

    static CoordinatorPeers peers(Node node) {
        return node.coordinator().peers().orElseThrow();
    }

    /** Waits until every coordinator has applied what any of them has. */
    void awaitReplication() {
        long index =
                nodes.stream()
                        .mapToLong(node -> peers(node).self().getAppliedIndex())
                        .max()
                        .orElseThrow();
        nodes.forEach(node -> peers(node).catchUp(index));
    }

    /** Stops a coordinator and takes its data directory away. */
    void destroy(Node node) throws IOException {
        nodes.remove(node);
        resources.removeAll(List.of(node.gateway(), node.coordinator()));
        node.gateway().close();
        node.coordinator().close();
        Files.move(node.data(), directory.resolve("lost"));
    }

    private <T extends AutoCloseable> T closeLater(T resource) {
        resources.add(resource);
        return resource;
    }

    PoolState state() {
        return nodes.getFirst().coordinator().accessControl().accounts().localState();
    }

    void advanceUntil(Callable<Boolean> condition) {
        await().pollInterval(Duration.ofMillis(20))
                .until(() -> {
                    time.advance(Duration.ofMillis(200));
                    return condition.call();
                });
    }

    boolean modelIsReady() {
        return nodes.stream()
                .allMatch(node ->
                        node.coordinator().models().stream().anyMatch(ModelStatus::getReady));
    }

    /** Starts a further gateway of the coordinator, with the installer's routes. */
    Gateway gateway(GatewayOptions options) {
        GatewayPool pool = coordinator;
        return closeLater(Gateway.start(pool, complete(options)));
    }

    private GatewayOptions complete(GatewayOptions options) {
        Path empty = directory.resolve("distribution");
        DownloadSource downloads =
                new DownloadSource(empty, empty, directory.resolve("cache"), "1", Optional.empty());
        return options.withAddress("127.0.0.1", 0).withDownloads(downloads).withTimeouts(TIMEOUTS);
    }

    OperationClient client(Sender sender, Gateway to) {
        NodeTls coordinatorTls = coordinator.transport().tls().orElse(null);
        return closeLater(
                new OperationClient(
                        to.url(),
                        transports.getOrDefault(sender, user),
                        coordinatorTls,
                        keys.getOrDefault(sender, "none")));
    }

    /** Returns the sender's shared client. */
    OperationClient client(Sender sender) {
        return clients.computeIfAbsent(sender, _ -> newClient(sender));
    }

    OperationClient newClient(Sender sender) {
        return client(sender, gateway);
    }

    /**
     * Returns the id of a revoked key of the sender's account, which the sender may revoke again.
     */
    String spareKeyId(Sender sender) {
        String name = sender == Sender.GUEST ? GUEST : MEMBER;
        var accounts = state().accounts();
        return accounts.keysOf(accounts.findByName(name).orElseThrow().id()).stream()
                .filter(key -> !key.isActive())
                .findFirst()
                .orElseThrow()
                .id();
    }

    /** Runs a call with the key of a new guest, which the call may delete. */
    <T> T asNewGuest(OperationClient client, Supplier<T> call) {
        OperationClient visitor =
                client(Sender.VISITOR, nodes.getLast().gateway())
                        .header("x-forwarded-for", "198.51.100." + ++newGuests);
        client.header(
                "authorization",
                "Bearer "
                        + visitor.ok("POST", "/v1/signup", Map.of("name", "mayfly"))
                                .get("key")
                                .stringValue());
        awaitReplication();
        try {
            return call.get();
        } finally {
            client.header("authorization", "Bearer " + keys.get(Sender.GUEST));
        }
    }

    void set(String name, String value) {
        client(Sender.HOST_KEY)
                .ok("POST", "/v1/policy/settings", Map.of("settings", Map.of(name, value)));
    }

    private void createAccounts() {
        set("signup.open", "on");
        for (String tier : state().accounts().access().tiers().keySet()) {
            set("tiers.%s.requests_per_minute".formatted(tier), "0");
        }
        hidden.addAll(List.of(OPERATOR, MEMBER, GUEST, "pangolin"));
        keys.put(Sender.OPERATOR, issueKey(Sender.HOST_KEY, OPERATOR, "operator"));
        keys.put(Sender.MEMBER, issueKey(Sender.HOST_KEY, MEMBER, "member"));
        keys.put(Sender.SERVICE, issueKey(Sender.HOST_KEY, "pangolin", "service"));
        keys.put(Sender.ISSUED_KEY, issueKey(Sender.OPERATOR, MEMBER, "member"));
        JsonNode guest = client(Sender.VISITOR).ok("POST", "/v1/signup", Map.of("name", GUEST));
        keys.put(Sender.GUEST, guest.get("key").stringValue());
        for (Sender owner : List.of(Sender.GUEST, Sender.MEMBER)) {
            JsonNode spare = client(owner).ok("POST", "/v1/account/keys", Map.of());
            client(owner).ok("DELETE", "/v1/keys/" + spare.get("id").stringValue(), Map.of());
            keys.put(Sender.REVOKED_KEY, spare.get("key").stringValue());
        }
        OperationClient member = client(Sender.MEMBER);
        member.ok(
                "POST",
                "/v1/proposals",
                Map.of("why", "cheaper", "changes", Map.of("ledger.answer_price_micros", "7")));
        member.ok(
                "POST",
                "/v1/proposals",
                Map.of("why", "axolotl helps", "kind", "admit", "subject", GUEST));
    }

    private String issueKey(Sender issuer, String account, String role) {
        return client(issuer)
                .ok("POST", "/v1/keys", Map.of("account", account, "role", role))
                .get("secret")
                .stringValue();
    }

    private Transport transport(Credentials credentials) {
        return Transport.of(new NodeTls(credentials, time::unixMillis));
    }

    /** Enrols a node at the newest coordinator. */
    private Transport join(Role role, String id) throws Exception {
        Gateway newest = nodes.getLast().gateway();
        TokenRequest request =
                TokenRequest.newBuilder().setRole(role.toWire()).setUses(1).setMinutes(60).build();
        byte[] secret =
                IdentityGrpc.newBlockingStub(client(Sender.COORDINATOR_NODE, newest).channel())
                        .issueToken(request)
                        .getSecret()
                        .toByteArray();
        JoinToken token =
                JoinToken.of(
                        List.of("127.0.0.1:" + newest.port()),
                        coordinator.transport().tls().orElseThrow().credentials().authority(),
                        secret,
                        role);
        return transport(
                new Joining(NodeFolder.in(directory.resolve(id)), time)
                        .join(
                                token,
                                id,
                                role == Role.COORDINATOR ? List.of("127.0.0.1") : List.of()));
    }

    private Transport joinAsGuest() throws Exception {
        String token =
                client(Sender.GUEST)
                        .ok("POST", "/v1/account/machines", Map.of())
                        .get("token")
                        .stringValue();
        return transport(
                new Joining(NodeFolder.in(directory.resolve(GUEST_WORKER)), time)
                        .join(JoinToken.parse(token), GUEST_WORKER, List.of()));
    }

    /** Attaches the guest's worker, which stays on probation and so serves no layers. */
    FakeWorker startGuestWorker() {
        FakeWorker worker =
                new FakeWorker(
                        client(Sender.GUEST_NODE).channel(),
                        FakeWorker.hello(GUEST_WORKER)
                                .setMemoryBytes(WORKER_MEMORY_BYTES)
                                .setName(GUEST + "-pc")
                                .setDirectLinks(true),
                        false);
        advanceUntil(() -> state().workers().containsKey(GUEST_WORKER));
        return worker;
    }

    private void startWorker(String id, Transport transport) throws Exception {
        NettyServerBuilder builder =
                NettyServerBuilder.forAddress(
                                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                        .addService(new Head())
                        .addService(
                                new ReachGrpc.ReachImplBase() {
                                    @Override
                                    public void who(
                                            WhoRequest request, StreamObserver<WhoReply> out) {
                                        out.onNext(WhoReply.newBuilder().setWorkerId(id).build());
                                        out.onCompleted();
                                    }
                                });
        transport.tls().ifPresent(tls -> builder.sslContext(tls.serving(PeerRule.MEMBER)));
        var server = builder.build().start();
        resources.add(server::shutdownNow);
        String endpoint = "127.0.0.1:" + server.getPort();
        String name = "Wombat" + route.size();
        hidden.addAll(List.of(endpoint, name));
        int first = 3 * route.size();
        route.add(
                RouteStageMessage.newBuilder()
                        .setWorkerId(id)
                        .setEndpoint(endpoint)
                        .setSpan(SpanMessage.newBuilder().setFirst(first).setEnd(first + 3))
                        .build());
        for (Node node : nodes) {
            var channel =
                    transport
                            .to("127.0.0.1:" + node.gateway().port(), PeerRule.COORDINATOR)
                            .build();
            resources.add(channel::shutdownNow);
            workers.add(
                    new FakeWorker(
                            channel,
                            FakeWorker.hello(id)
                                    .setMemoryBytes(WORKER_MEMORY_BYTES)
                                    .setEndpoint(endpoint)
                                    .setName(name)
                                    .setDirectLinks(true)
                                    .setOwner(MEMBER),
                            false));
        }
    }

    private void publishModel() throws Exception {
        ServerSocket source =
                closeLater(new ServerSocket(0, 1_000, InetAddress.getLoopbackAddress()));
        String address = "127.0.0.1:" + source.getLocalPort();
        hidden.add(address);
        var _ =
                ModelsGrpc.newBlockingStub(client(Sender.COORDINATOR_NODE).channel())
                        .publish(
                                PublishRequest.newBuilder()
                                        .setManifest(Fixtures.manifest(MODEL, 6))
                                        .addSources("http://" + address + "/tiny.gguf")
                                        .addSources(
                                                "http://%s:password@%s/tiny.gguf"
                                                        .formatted(MEMBER, address))
                                        .setMinStages(WORKERS.size())
                                        .build());
        advanceUntil(this::modelIsReady);
    }

    /** A machine with one problem, and one model file that takes until it is cancelled to read. */
    private record Tools(String id) implements OperatorTools {
        @Override
        public List<Map<String, Object>> diagnose() {
            return List.of(Map.of("urgency", "soon", "what", "there is no backup"));
        }

        @Override
        public List<String> publishableFiles() {
            return List.of("/" + id + ".gguf");
        }

        @Override
        public OperatorTools.PublishedModel publish(
                String model, Options options, OperatorTools.ProgressListener listener)
                throws InterruptedException {
            listener.onNotice(id + " reads " + model);
            return new SynchronousQueue<OperatorTools.PublishedModel>().take();
        }
    }

    private final class Head extends HeadGrpc.HeadImplBase {
        @Override
        public void run(RunRequest request, StreamObserver<GenerationEvent> out) {
            ticket = request.getTicket();
            var call = new ScriptedHead.Call((ServerCallStreamObserver<GenerationEvent>) out);
            Started.Builder started =
                    Started.newBuilder()
                            .setModelId(state().models().firstKey())
                            .setPromptTokens(ScriptedHead.PROMPT_TOKENS)
                            .addAllRoute(route);
            out.onNext(GenerationEvent.newBuilder().setStarted(started).build());
            switch (heads) {
                case SERVES -> {
                    call.token(0, "hello");
                    call.finished(FinishReason.FINISH_REASON_STOP, 1);
                }
                case REPORTS_A_LOST_WORKER ->
                        call.failWithoutSpare(
                                WORKERS.getLast(), " at " + route.getLast().getEndpoint());
                case DROPS_THE_CONNECTION ->
                        out.onError(
                                Status.UNAVAILABLE
                                        .withDescription("reset: " + route.getLast().getEndpoint())
                                        .asRuntimeException());
            }
        }
    }

    @Override
    public void close() {
        for (AutoCloseable resource : resources.reversed()) {
            try {
                resource.close();
            } catch (Exception e) {
                throw new AssertionError(e);
            }
        }
    }
}
