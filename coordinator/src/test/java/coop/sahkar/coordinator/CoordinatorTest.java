package coop.sahkar.coordinator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.placement.PlacementController;
import coop.sahkar.coordinator.routing.EngineCriteria;
import coop.sahkar.coordinator.routing.EngineCriteria.Weights;
import coop.sahkar.coordinator.routing.RepairQuery;
import coop.sahkar.coordinator.routing.RouteOutlook;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.ledger.LedgerPolicy;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.v1.CoordinatorMessage;
import coop.sahkar.proto.v1.EngineReport;
import coop.sahkar.proto.v1.GetManifestRequest;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PublishReply;
import coop.sahkar.proto.v1.PublishRequest;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.TicketKey;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerMessage;
import coop.sahkar.proto.v1.WorkerReport;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import io.grpc.Server;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Order(1)
class CoordinatorTest {
    private static final Manifest TINY = Fixtures.manifest("tiny", 6);
    private static final Policy FAST_POLICY =
            new Policy(
                    8192,
                    64,
                    2048,
                    600_000,
                    3000,
                    200,
                    300,
                    1024,
                    256,
                    16 << 20,
                    8,
                    5_000,
                    60_000,
                    0,
                    0,
                    true,
                    LedgerPolicy.DEFAULT);

    @TempDir Path directory;

    @AutoClose
    private final ManualTime time =
            new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR).resume();

    /** The coordinator connects to a model's sources, and plans without those that refuse. */
    @AutoClose
    private final ServerSocket source =
            new ServerSocket(0, 1_000, InetAddress.getLoopbackAddress());

    private Coordinator coordinator;
    private Server server;
    private ManagedChannel channel;

    CoordinatorTest() throws IOException {}

    @BeforeEach
    void start() throws IOException {
        coordinator =
                Coordinator.start(
                        CoordinatorOptions.single("c1", directory.resolve("data"))
                                .withPolicy(FAST_POLICY),
                        time);
        NettyServerBuilder builder =
                NettyServerBuilder.forAddress(
                        new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
        coordinator.services().forEach(builder::addService);
        server = builder.build().start();
        channel =
                NettyChannelBuilder.forAddress("127.0.0.1", server.getPort())
                        .usePlaintext()
                        .build();
    }

    @AfterEach
    void stop() {
        channel.shutdownNow();
        server.shutdownNow();
        coordinator.close();
    }

    @Test
    void publishesPlacesRoutesAndSigns() {
        String id = publish(3);
        List<FakeWorker> workers = workers("a", "b", "c");
        awaitReady();
        assertThat(coordinator.pool().state().placement().generation()).isEqualTo(1);
        Ticket ticket = selectTicket("tiny", 100, Set.of()).ticket();
        assertThat(ticket.modelId()).isEqualTo(id);
        assertThat(ticket.epoch()).isEqualTo(1);
        assertThat(ticket.maxPositions()).isEqualTo(100);
        assertThat(ticket.stages()).extracting(RouteStage::workerId).containsExactly("a", "b", "c");
        SealedTicket sealed = selectTicket(id, 0, Set.of());
        TicketKey key = workers.getFirst().assignment().getTicketKeys(0);
        Tickets.Opened opened =
                Tickets.open(
                        Tickets.toWire(sealed),
                        keyId -> Tickets.publicKey(key.getPublicKey().toByteArray()),
                        time.unixMillis());
        assertThat(opened).isInstanceOf(Tickets.Valid.class);
        assertThat(sealed.ticket().maxPositions()).isEqualTo(512);
    }

    @Test
    void frozenPlacementKeepsServingAndIgnoresNewWorkers() {
        publish(3);
        workers("a", "b", "c");
        awaitReady();

        coordinator.freezePlacement();
        workers("d");

        time.pause();
        time.advance(Duration.ofMillis(2 * PlacementController.MAX_DEBOUNCE_MILLIS));
        assertThat(coordinator.pool().state().placement().of("d")).isEmpty();
        assertThat(selectTicket("tiny", 100, Set.of()).ticket().stages())
                .extracting(RouteStage::workerId)
                .containsExactly("a", "b", "c");
    }

    @Test
    void aRestartKeepsModelsAndPlacementAndMovesNothing() throws IOException {
        publish(3);
        workers("a", "b", "c");
        awaitReady();
        long generation = coordinator.pool().state().placement().generation();
        time.pause();
        stop();
        start();
        assertThat(coordinator.models()).hasSize(1);
        assertThat(coordinator.models().getFirst().getReady()).isFalse();
        workers("c", "a", "b");
        awaitReady();
        assertThat(coordinator.pool().state().placement().generation()).isEqualTo(generation);
        assertThat(coordinator.pool().state().ticketKeys()).hasSize(1);
    }

    @Test
    void healsWhenAWorkerIsKilledAndWhenItReturns() {
        publish(3);
        List<FakeWorker> workers = workers("a", "b", "c");
        awaitReady();
        time.pause(); // or the gap could be repaired before it is seen
        workers.get(1).kill();
        await().until(() -> !coordinator.models().getFirst().getReady());
        time.resume();
        awaitReady();
        assertThat(finishedRoute()).extracting(RouteStage::workerId).containsExactly("a", "c");
        workers("b");
        await().untilAsserted(() -> assertThat(finishedRoute()).hasSize(3));
    }

    /** Ends its session at once, since a shard with sessions is not unloaded. */
    private List<RouteStage> finishedRoute() {
        Ticket ticket = selectTicket("tiny", 10, Set.of()).ticket();
        coordinator.routes().release(ticket);
        return ticket.stages();
    }

    @Test
    void silentWorkerIsOfflineAfterTheStretchedLease() {
        time.pause();
        FakeWorker silent =
                new FakeWorker(channel, "a", 1_000_000_000, Limits.PROTOCOL_VERSION, true);
        await().until(() -> !silent.received.isEmpty());
        long leaseMillis = (long) FAST_POLICY.leaseMillis() * TestDefaults.TIMEOUT_FACTOR;
        assertThat(silent.received.getFirst().getWelcome().getLeaseMillis()).isEqualTo(leaseMillis);
        time.jump(Duration.ofMillis(leaseMillis - 1));
        assertThat(coordinator.status().getWorkers(0).getPresent()).isTrue();
        time.jump(Duration.ofMillis(1));
        assertThat(coordinator.status().getWorkers(0).getPresent()).isFalse();
    }

    @Test
    void namesWhatIsMissing() {
        assertThat(problem("tiny", 1).kind()).isEqualTo(Problem.Kind.MODEL_NOT_FOUND);
        publish(0);
        Problem alone = problem("tiny", 1);
        assertThat(alone.kind()).isEqualTo(Problem.Kind.MODEL_INCOMPLETE);
        await().untilAsserted(() ->
                assertThat(problem("tiny", 1).message())
                        .isEqualTo(
                                "No worker serves layers 0 to 5 of tiny (6 in all)."
                                        + " tiny waits for workers: none is online."
                                        + " Start one with \"sahkar worker\", or invite donors with \"sahkar invite\"."));
        assertThat(problem("tiny", 513).kind()).isEqualTo(Problem.Kind.CONTEXT_LENGTH_EXCEEDED);
    }

    @Test
    void routesAroundWorkersAndRefusesWhenFull() {
        publish(0);
        workers("a", "b");
        awaitReady();
        await().untilAsserted(() ->
                assertThat(selectTicket("tiny", 1, Set.of("a")).ticket().stages()).hasSize(1));
        assertThat(selectTicket("tiny", 1, Set.of("a")).ticket().head().workerId()).isEqualTo("b");
        time.pause(); // reservations expire with time
        for (int i = 0; i < 4; i++) {
            if (selectRoute("tiny", 500, Set.of("b")) instanceof RouteResult.NoRoute noRoute) {
                assertThat(noRoute.problem().kind()).isEqualTo(Problem.Kind.OVERLOADED);
                assertThat(noRoute.problem().retryAfterMillis()).isPositive();
                return;
            }
        }
        throw new AssertionError("a cache of 1024 positions took four sessions of 500");
    }

    @Test
    void rejectsMalformedOrIncompatibleWorkersAndKeepsTheOthers() {
        publish(0);
        workers("good");
        awaitReady();
        FakeWorker old = new FakeWorker(channel, "old", 1, 99);
        FakeWorker garbled = new FakeWorker(channel, "no/slashes");
        FakeWorker twice = new FakeWorker(channel, "twice");
        twice.send(WorkerMessage.getDefaultInstance());
        await().until(() -> old.ended && garbled.ended && twice.ended);
        assertThat(old.refusal()).contains("protocol 99");
        assertThat(garbled.refusal()).contains("worker_id").contains("no/slashes");
        assertThat(twice.refusal()).contains("empty message");
        assertThat(coordinator.models().getFirst().getReady()).isTrue();
        assertThat(coordinator.pool().state().workers()).doesNotContainKeys("old", "no/slashes");
    }

    @Test
    void refusesAWorkerFromBeforeTheBaseline() {
        WorkerHello.Builder hello = FakeWorker.hello("old");
        List<String> names = new ArrayList<>(hello.getCapabilitiesList());
        names.remove("reasoning_phase");
        FakeWorker old =
                new FakeWorker(channel, hello.clearCapabilities().addAllCapabilities(names), false);

        await().until(() -> old.ended);
        assertThat(old.refusal())
                .contains("worker old runs a release before 0.4.0", "sahkar upgrade");
        assertThat(coordinator.pool().state().workers()).doesNotContainKey("old");
    }

    @Test
    void anotherStreamOfTheSameWorkerReplacesTheFirst() {
        FakeWorker first = workers("a").getFirst();
        FakeWorker second = workers("a").getFirst();
        await().until(() -> first.ended);
        assertThat(first.refusal()).contains("attached again");
        assertThat(second.ended).isFalse();
        assertThat(coordinator.status().getWorkers(0).getPresent()).isTrue();
    }

    @Test
    void aLeavingWorkerLeavesThePlacement() {
        publish(0);
        FakeWorker a = workers("a").getFirst();
        awaitReady();
        a.leave();
        await().until(() -> coordinator.pool().state().placement().assignments().isEmpty());
        assertThat(coordinator.status().getWorkers(0).getPresent()).isFalse();
    }

    @Test
    void leavingWorkerServesUntilItsReplacementIsReady() {
        publish(0);
        FakeWorker a = workers("a").getFirst();
        awaitReady();
        FakeWorker b = new FakeWorker(channel, "b", 1_000_000_000, Limits.PROTOCOL_VERSION, true);
        await().until(() -> b.assignment().getShardsCount() == 1);
        a.leave();
        await().until(() -> coordinator.status().getWorkers(0).getLeaving());
        time.advance(Duration.ofSeconds(1));
        awaitAssignmentsSent(a);
        assertThat(a.assignment().getShardsCount()).isEqualTo(1);
        assertThat(selectTicket("tiny", 1, Set.of()).ticket().head().workerId()).isEqualTo("a");
        b.serve();
        await().until(() -> a.assignment().getShardsCount() == 0);
        assertThat(selectTicket("tiny", 1, Set.of()).ticket().head().workerId()).isEqualTo("b");
    }

    @Test
    void withdrawsAModelWithNoticeAndThenUnassignsItsShards() throws IOException {
        String id = publish(0);
        FakeWorker a = workers("a").getFirst();
        awaitReady();
        assertThat(models().getManifest(GetManifestRequest.newBuilder().setModelId(id).build()))
                .isEqualTo(TINY);
        Caller operator = operator();
        coordinator.announce("127.0.0.1:1");
        await().until(() -> !coordinator.pool().state().cluster().gateways().isEmpty());
        AccountService accounts = coordinator.accessControl().accounts();
        accounts.models().scheduleWithdrawal(operator, "tiny", OptionalLong.of(3_600_000));
        assertThat(coordinator.models().getFirst().getGoneAtMillis())
                .isGreaterThan(time.unixMillis() + 3_000_000);
        assertThat(selectTicket("tiny", 1, Set.of()).ticket().head().workerId()).isEqualTo("a");
        assertThat(accounts.models().cancelWithdrawal(operator, id).withdrawnAtMillis()).isZero();

        accounts.models().scheduleWithdrawal(operator, "tiny", OptionalLong.empty());
        await().until(() -> a.assignment().getShardsCount() == 0);
        assertThatThrownBy(() ->
                        accounts.models()
                                .scheduleWithdrawal(operator, "tiny", OptionalLong.empty()))
                .isInstanceOf(AccountService.RefusedException.class)
                .hasMessageContaining("No such model");
    }

    /** A new gateway address follows the assignment on the worker's stream, so it is a barrier. */
    private void awaitAssignmentsSent(FakeWorker worker) {
        coordinator.announce("127.0.0.1:" + server.getPort());
        await().until(() -> worker.received.stream().anyMatch(CoordinatorMessage::hasCoordinators));
    }

    private String url(String scheme, String path) {
        return scheme + "://127.0.0.1:" + source.getLocalPort() + path;
    }

    private Caller operator() throws IOException {
        String key = HostKey.read(directory.resolve("data")).orElseThrow();
        ApiKeyAuthenticator.Result result =
                coordinator
                        .accessControl()
                        .authenticator()
                        .authenticate("Bearer " + key, null, InetAddress.getLoopbackAddress());
        return ((ApiKeyAuthenticator.Result.Accepted) result).caller();
    }

    @Test
    void rejectsAnInconsistentManifestWithAReason() {
        PublishRequest inconsistent =
                PublishRequest.newBuilder()
                        .setManifest(TINY.toBuilder().setBlockCount(9))
                        .addSources("http://h/f")
                        .build();
        assertThatThrownBy(() -> models().publish(inconsistent))
                .isInstanceOf(StatusRuntimeException.class)
                .hasMessageStartingWith("INVALID_ARGUMENT: the manifest cannot be right: block 6");
    }

    @Test
    void rejectsLockedForeignAndOtherCoordinatorsDirectories() throws IOException {
        Path data = directory.resolve("data");
        assertThatThrownBy(() -> Coordinator.start(CoordinatorOptions.single("c1", data), time))
                .isInstanceOf(CoordinatorException.class)
                .hasMessageContaining("another coordinator is running");
        Path foreign = Files.createDirectory(directory.resolve("foreign"));
        Files.writeString(foreign.resolve("thesis.txt"), "years of work");
        assertThatThrownBy(() -> Coordinator.start(CoordinatorOptions.single("c1", foreign), time))
                .isInstanceOf(CoordinatorException.class)
                .hasMessageContaining("it contains thesis.txt");
        assertThat(foreign.toFile().list()).containsExactly("thesis.txt");
        coordinator.close();
        assertThatThrownBy(() -> Coordinator.start(CoordinatorOptions.single("c2", data), time))
                .isInstanceOf(CoordinatorException.class)
                .hasMessageContaining("belongs to the coordinator c1");
    }

    @Test
    void ticketKeyIsReadableOnlyByItsOwner() throws IOException {
        Path key = directory.resolve("data").resolve("ticket-key");
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(key)))
                .isEqualTo("rw-------");
    }

    @Test
    void requestsAndReportsLatencyToTheNextStage() {
        publish(3);
        List<FakeWorker> workers = workers("a", "b", "c");
        awaitReady();
        await().untilAsserted(() -> {
            assertThat(workers.getFirst().peersToMeasure()).containsExactly("b");
            assertThat(workers.getLast().peersToMeasure()).containsExactly("a");
        });
        workers.getFirst().reportLatency("b", 420);
        await().until(() -> coordinator.status().getWorkers(0).getLatenciesCount() == 1);
        assertThat(coordinator.status().getWorkers(0).getLatencies(0).getMicros()).isEqualTo(420);
        workers.getFirst().leave();
        workers.getFirst().kill();
        await().until(() -> coordinator.status().getWorkers(0).getLatenciesCount() == 0);
    }

    @Test
    void reportsGpuMemory() {
        FakeWorker worker =
                new FakeWorker(channel, "a", 1_000_000_000, Limits.PROTOCOL_VERSION, true);
        WorkerReport report =
                WorkerReport.newBuilder()
                        .setSequence(1)
                        .setCardBytes(24_000)
                        .setCardBytesPerSecond(1)
                        .build();
        worker.send(WorkerMessage.newBuilder().setReport(report).build());
        await().until(() ->
                coordinator.status().getWorkersList().stream()
                        .anyMatch(one -> one.getCardBytes() == 24_000));
    }

    @Test
    void aModelThatIsPublishedAgainKeepsItsSettings() {
        String id = publish(3);
        PublishRequest.Builder again =
                PublishRequest.newBuilder()
                        .setManifest(TINY)
                        .addSources(url("http", "/other.gguf"));
        assertThat(models().publish(again.build()).getAlreadyPublished()).isTrue();
        assertThat(model(id).minStages()).isEqualTo(3);
        assertThat(model(id).sources()).containsExactly(url("http", "/other.gguf"));
        for (String publisher :
                List.of(url("sahkar", ""), "sahkar://127.0.0.1:" + server.getPort())) {
            var _ = models().publish(again.clearSources().addSources(publisher).build());
            assertThat(model(id).sources()).containsExactly(publisher, url("http", "/other.gguf"));
        }
        var _ = models().publish(again.setMinStages(0).build());
        assertThat(model(id).minStages()).isZero();
    }

    @Test
    void reportsTheUsableContextLength() {
        var _ =
                models().publish(
                                PublishRequest.newBuilder()
                                        .setManifest(TINY.toBuilder().setContextLength(1 << 20))
                                        .addSources(url("http", "/tiny.gguf"))
                                        .build());
        assertThat(coordinator.models().getFirst().getContextLength())
                .isEqualTo(coordinator.pool().state().policy().maxSessionPositions());
    }

    @Test
    void aRouteUsesOnlyWorkersWithTheRequiredCapability() {
        workers("old");
        String model = publish(1);
        awaitReady();
        RouteQuery query =
                new RouteQuery(
                        model,
                        64,
                        0,
                        Set.of(),
                        List.of(),
                        null,
                        0,
                        "",
                        Set.of(Capability.ENCODERS),
                        List.of(),
                        KvTerms.FIXED,
                        EngineCriteria.ANY);
        assertThat(coordinator.routes().select(query))
                .isInstanceOfSatisfying(
                        RouteResult.NoRoute.class,
                        noRoute -> {
                            assertThat(noRoute.problem().kind())
                                    .isEqualTo(Problem.Kind.MODEL_INCOMPLETE);
                            assertThat(noRoute.problem().message())
                                    .contains(
                                            "do not support encoder models now. Worker old: it is too old for encoder models; upgrade it");
                        });
        assertThat(selectTicket(model, 64, Set.of()).ticket().required()).isEmpty();

        new FakeWorker(channel, FakeWorker.hello("new").addCapabilities("encoders"), false);
        RouteResult result =
                await().until(
                                () -> coordinator.routes().select(query),
                                RouteResult.Found.class::isInstance);
        Ticket ticket = ((RouteResult.Found) result).route().ticket().ticket();
        assertThat(ticket.stages()).allMatch(stage -> stage.workerId().equals("new"));
        assertThat(ticket.required()).containsExactly(Capability.ENCODERS);
        assertThat(coordinator.status().getWorkersList())
                .filteredOn(worker -> worker.getMissingCapabilitiesList().contains("encoders"))
                .extracting(worker -> worker.getHello().getWorkerId())
                .containsExactly("old");
    }

    @Test
    void anEngineTakesOneSessionPerSlotAndFreesItAtOnce() {
        String id = publish(1);
        FakeWorker worker = engine("e", id, 16, 0);
        awaitReady();
        List<Ticket> running =
                Stream.generate(() -> selectTicket("tiny", 400, Set.of()).ticket())
                        .limit(16)
                        .toList();
        worker.serve(engineReport(id, 16, 16));
        await().until(() ->
                coordinator.status().getWorkers(0).getEngines(0).getShard().getSessions() == 16);
        assertThat(problem("tiny", 10).kind()).isEqualTo(Problem.Kind.OVERLOADED);
        assertThat(selectRoute("tiny", 1, Set.of()))
                .as("tokenizing")
                .isInstanceOfSatisfying(
                        RouteResult.Found.class,
                        found -> coordinator.routes().release(found.route().ticket().ticket()));

        coordinator.routes().release(running.getFirst());
        selectTicket("tiny", 400, Set.of());
        assertThat(problem("tiny", 10).kind()).isEqualTo(Problem.Kind.OVERLOADED);
        assertThat(problem("tiny", 401).kind()).isEqualTo(Problem.Kind.CONTEXT_LENGTH_EXCEEDED);
        assertThat(worker.assignment().getShardsList()).isEmpty();
        assertThat(coordinator.status().getWorkers(0).getHello().getLendsEngine()).isTrue();
        assertThat(coordinator.status().getWorkers(0).getMissingCapabilitiesList()).isEmpty();
    }

    @Test
    void anEngineSlotThatAnotherCoordinatorUsesIsTaken() {
        engine("e", publish(1), 1, 1);
        awaitReady();
        assertThat(problem("tiny", 10).kind()).isEqualTo(Problem.Kind.OVERLOADED);
    }

    @Test
    void anEngineWithAShortContextSharesAModelWithShards() {
        String id = publish(2);
        engine("e", id, 4, 0);
        awaitReady();
        workers("a", "b");
        await().until(() -> selectRoute("tiny", 500, Set.of("e")) instanceof RouteResult.Found);
        Ticket ring = selectTicket("tiny", 0, Set.of()).ticket();
        assertThat(ring.stages()).extracting(RouteStage::workerId).containsExactly("a", "b");

        assertThat(route("tiny", 500, Set.of(), new EngineCriteria(Weights.ANY, Set.of(), 100)))
                .isInstanceOfSatisfying(
                        RouteResult.Found.class,
                        found -> assertThat(found.route().engine().isPresent()).isTrue());
        assertThat(repair(ring, Weights.ANY, 100))
                .isInstanceOfSatisfying(
                        RouteResult.Found.class,
                        found -> {
                            assertThat(found.route().engine().product()).isEqualTo("Ollama");
                            assertThat(found.route().ticket().ticket().maxPositions())
                                    .isEqualTo(400);
                            assertThat(found.route().positions()).isEqualTo(ring.maxPositions());
                        });
        assertThat(repair(ring, Weights.ANY, 390)).isInstanceOf(RouteResult.NoRoute.class);
        assertThat(repair(ring, Weights.PUBLISHED, 100)).isInstanceOf(RouteResult.NoRoute.class);
        assertThat(
                        coordinator
                                .repairs()
                                .repair(
                                        new RepairQuery(
                                                ring, Set.of("b"), 2, RepairQuery.HeadPolicy.KEEP)))
                .isInstanceOfSatisfying(
                        RouteResult.NoRoute.class,
                        none -> assertThat(none.outlook()).isEqualTo(RouteOutlook.ANOTHER_HEAD));
        assertThat(route("tiny", 500, Set.of("a"), new EngineCriteria(Weights.ANY, Set.of(), 100)))
                .as("no route could continue it")
                .isInstanceOf(RouteResult.NoRoute.class);
    }

    @Test
    void aModelOnlyOnAnEngineHasNoRouteByIdOrAfterADecline() {
        engine("e", publish(1), 1, 0);
        awaitReady();
        await().until(() ->
                route("tiny", 10, Set.of(), new EngineCriteria(Weights.ANY, Set.of("e"), 1))
                                instanceof RouteResult.NoRoute(var problem, var outlook)
                        && problem.kind() == Problem.Kind.MODEL_INCOMPLETE
                        && outlook == RouteOutlook.NONE);
        assertThat(route("tiny", 10, Set.of(), new EngineCriteria(Weights.PUBLISHED, Set.of(), 1)))
                .isInstanceOfSatisfying(
                        RouteResult.NoRoute.class,
                        none ->
                                assertThat(none.problem().message())
                                        .endsWith(
                                                "A donor's own copy serves the name tiny, but not the id."));
    }

    @Test
    void onlyMembersMayLendAnEngine() {
        String id = publish(1);
        FakeWorker demoted = engine("e", id, 1, 0);
        awaitReady();
        ReplicatedLog log = (ReplicatedLog) coordinator.pool();
        assertThat(
                        log.propose(
                                new Command.PutAccount(
                                        new Account(
                                                "id-g", "g", Role.GUEST, AccessPolicy.MEMBER, 0))))
                .isEmpty();
        for (String worker : List.of("e", "f")) {
            NodeRecord node =
                    new NodeRecord(
                            coop.sahkar.proto.tls.Role.WORKER,
                            worker,
                            1,
                            new Encoded(new byte[1]),
                            0);
            assertThat(log.propose(new Command.EnrolNode(node.withOwner("id-g"), ""))).isEmpty();
        }
        demoted.serve();
        await().until(() -> !coordinator.models().getFirst().getReady());

        FakeWorker guest = engine("f", id, 1, 0);
        await().until(() -> guest.refusal().contains("only members may lend an engine"));
    }

    private FakeWorker engine(String workerId, String modelId, int slots, int sessions) {
        FakeWorker worker =
                new FakeWorker(
                        channel,
                        FakeWorker.hello(workerId)
                                .setMemoryBytes(0)
                                .setDecodeBytesPerSecond(0)
                                .setLendsEngine(true),
                        false);
        worker.serve(engineReport(modelId, slots, sessions));
        return worker;
    }

    private static EngineReport.Builder engineReport(String modelId, int slots, int sessions) {
        EngineReport.Builder engine =
                EngineReport.newBuilder().setProduct("Ollama").setOwnWeights(true);
        engine.getShardBuilder()
                .setModelId(modelId)
                .setState(ShardState.SHARD_STATE_SERVING)
                .setKvCells(400)
                .setMaxSessions(slots)
                .setSessions(sessions)
                .getSpanBuilder()
                .setEnd(6);
        return engine;
    }

    private RouteResult repair(Ticket ticket, Weights weights, int tokens) {
        return coordinator
                .repairs()
                .repair(
                        new RepairQuery(
                                ticket,
                                Set.of("b"),
                                2,
                                RepairQuery.HeadPolicy.MAY_REPLACE,
                                Set.of(),
                                new EngineCriteria(weights, Set.of(), tokens)));
    }

    private ModelRecord model(String id) {
        return Objects.requireNonNull(coordinator.pool().state().models().get(id));
    }

    private String publish(int minStages) {
        PublishReply reply =
                models().publish(
                                PublishRequest.newBuilder()
                                        .setManifest(TINY)
                                        .addSources(url("http", "/tiny.gguf"))
                                        .setMinStages(minStages)
                                        .build());
        assertThat(reply.getAlreadyPublished()).isFalse();
        return reply.getModelId();
    }

    /** Attaches workers at one instant, so that one plan covers them all. */
    private List<FakeWorker> workers(String... ids) {
        time.pause();
        List<FakeWorker> workers =
                List.of(ids).stream().map(id -> new FakeWorker(channel, id)).toList();
        await().until(() ->
                workers.stream()
                        .allMatch(
                                w -> w.received.stream().anyMatch(CoordinatorMessage::hasWelcome)));
        time.resume();
        return workers;
    }

    private void awaitReady() {
        await().pollInterval(Duration.ofMillis(20))
                .until(() -> coordinator.models().getFirst().getReady());
    }

    private RouteResult selectRoute(String model, int positions, Set<String> avoid) {
        return route(model, positions, avoid, EngineCriteria.ANY);
    }

    private RouteResult route(
            String model, int positions, Set<String> avoid, EngineCriteria engines) {
        RouteQuery query =
                new RouteQuery(
                        model,
                        positions,
                        0,
                        avoid,
                        List.of(),
                        null,
                        0,
                        "",
                        Set.of(),
                        List.of(),
                        KvTerms.FIXED,
                        engines);
        return coordinator.routes().select(query);
    }

    private SealedTicket selectTicket(String model, int positions, Set<String> avoid) {
        RouteResult result = selectRoute(model, positions, avoid);
        assertThat(result).isInstanceOf(RouteResult.Found.class);
        return ((RouteResult.Found) result).route().ticket();
    }

    private Problem problem(String model, int positions) {
        RouteResult result = selectRoute(model, positions, Set.of());
        assertThat(result).isInstanceOf(RouteResult.NoRoute.class);
        return ((RouteResult.NoRoute) result).problem();
    }

    private ModelsGrpc.ModelsBlockingStub models() {
        return ModelsGrpc.newBlockingStub(channel);
    }
}
