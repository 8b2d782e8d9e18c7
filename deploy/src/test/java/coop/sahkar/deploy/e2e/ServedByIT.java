package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.routing.RepairQuery;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.cli.connect.PoolCalls;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.GetEntriesRequest;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.LedgerGrpc;
import coop.sahkar.proto.v1.LedgerRequest;
import coop.sahkar.proto.v1.ListModelsRequest;
import coop.sahkar.proto.v1.ListProposalsRequest;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatusRequest;
import coop.sahkar.proto.v1.PublicRecordGrpc;
import coop.sahkar.proto.v1.Resume;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.agent.WorkerNode;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.config.WorkerOptions;
import io.grpc.Channel;
import io.grpc.ClientInterceptors;
import io.grpc.ManagedChannel;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.json.JsonMapper;

/**
 * An encrypted pool in which asha and bela own one worker each, and a third worker only claims to
 * be chen's. Tests who may serve a request, and what visitors learn about those workers over gRPC.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SystemStage
class ServedByIT {
    private static final String CHAT = "'messages':[{'role':'user','content':'Hi'}],'max_tokens':2";
    private static final String NO_WORKERS = "served_by allows (chen) do not serve";

    private final List<AutoCloseable> resources = new ArrayList<>();
    private Path scratch;
    private Coordinator coordinator;
    private String address;
    private String model;
    private String key = "";
    private HttpClient http;
    private ManagedChannel visitor;

    @BeforeAll
    void startPool(@TempDir Path folder) throws Exception {
        scratch = folder;
        Path data = folder.resolve("coordinator");
        CaBootstrap.create(
                data, "forest", "c1", List.of(Pool.LOOPBACK), TestDefaults.TIME.unixMillis());
        coordinator = startCoordinator(data);
        address = startGateway(coordinator, PageVisibility.POOL);
        await().until(() -> !coordinator.pool().state().cluster().gateways().isEmpty());
        for (String name : List.of("asha", "bela", "chen")) {
            key = Pool.succeeded(run("keys", "create", "--account", name)).strip();
            String id = coordinator.pool().state().accounts().findByName(name).orElseThrow().id();
            startWorker(
                    name,
                    name.equals("chen")
                            ? coordinator.createJoinToken(Actor.system(0), 60)
                            : coordinator.createAccountToken(
                                    new Actor(id, "", "", 0), Role.WORKER, 60));
        }
        PublishOptions options =
                PublishOptions.local(List.of(address), TestDefaults.TIME)
                        .withTransport(coordinator.transport());
        model =
                closeLater(
                                Publisher.publish(
                                        Distribution.bundledModel(),
                                        options,
                                        ProgressListener.NONE))
                        .modelId();
        await("a route through each worker alone")
                .until(() ->
                        coordinator.status().getWorkersList().stream()
                                        .filter(worker ->
                                                worker.getShardsList().stream()
                                                        .anyMatch(shard ->
                                                                shard.getState()
                                                                        == ShardState
                                                                                .SHARD_STATE_SERVING))
                                        .count()
                                == 3);
        SSLContext tls = SSLContext.getInstance("TLS");
        tls.init(
                null,
                new TrustManager[] {
                    coordinator.transport().tls().orElseThrow().trust(PeerRule.COORDINATOR)
                },
                null);
        http = closeLater(HttpClient.newBuilder().sslContext(tls).build());
        visitor = Transport.trusting(ca()).to(address, PeerRule.COORDINATOR).build();
        resources.add(visitor::shutdownNow);
    }

    private Coordinator startCoordinator(Path data) {
        return closeLater(
                Coordinator.start(
                        CoordinatorOptions.single("c1", data)
                                .withStartTimeout((int) TestDefaults.HANG.toMillis()),
                        TestDefaults.TIME));
    }

    private String startGateway(Coordinator node, PageVisibility visibility) {
        GatewayOptions options =
                GatewayOptions.defaults()
                        .withAddress(Pool.LOOPBACK, 0)
                        .withVisitorVisibility(visibility);
        String gateway = Pool.LOOPBACK + ":" + closeLater(Gateway.start(node, options)).port();
        node.announce(gateway);
        return gateway;
    }

    private void startWorker(String owner, String token) throws Exception {
        WorkerOptions options =
                WorkerOptions.builder(scratch.resolve(owner), List.of(address), Machine.read())
                        .name(owner + "-laptop")
                        .owner(owner)
                        .joinToken(JoinToken.parse(token))
                        .address(Pool.LOOPBACK, 0, Pool.LOOPBACK)
                        .home(Distribution.folder())
                        .threads(1)
                        .memoryBytes(1L << 30)
                        .decodeBytesPerSecond(Pool.WORKER_SPEED)
                        .build();
        resources.add(
                closeLater(WorkerNode.start(options, WorkerListener.NONE, TestDefaults.TIME))
                        ::abortDrain);
    }

    private <T extends AutoCloseable> T closeLater(T resource) {
        resources.add(resource);
        return resource;
    }

    @AfterAll
    void stopPool() throws Exception {
        for (AutoCloseable resource : resources.reversed()) {
            resource.close();
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "/v1/chat/completions " + CHAT,
                "/v1/chat/completions/input_tokens " + CHAT,
                "/v1/completions 'prompt':'Hi','max_tokens':2,'echo':true,'logprobs':1",
                "/v1/responses 'input':'Hi','max_output_tokens':16",
                "/v1/responses/input_tokens 'input':'Hi'",
                "/v1/messages " + CHAT,
                "/v1/messages/count_tokens " + CHAT,
                "/v1/embeddings 'input':'Hi'",
                "/completion 'prompt':'Hi','n_predict':2",
                "/tokenize 'content':'Hi'",
                "/detokenize 'tokens':[300]",
                "/apply-template " + CHAT,
                "/api/chat 'options':{'num_predict':2}," + CHAT,
                "/api/embed 'input':'Hi'"
            })
    void everyEndpointUsesOnlyProvenOwners(String request) throws Exception {
        String[] parts = request.split(" ", 2);

        HttpResponse<String> served = post(parts[0], parts[1] + ",'served_by':['asha']");
        assertThat(served.statusCode()).as(served.body()).isEqualTo(200);
        assertThat(post(parts[0], parts[1] + ",'served_by':'chen'").body()).contains(NO_WORKERS);
        assertThat(post(parts[0], parts[1], "x-sahkar-served-by", "chen").body())
                .contains(NO_WORKERS);
    }

    @Test
    void rerankInfillAndOllamaOptionsAreRestricted() throws Exception {
        assertThat(post("/v1/rerank", "'query':'a','documents':['b'],'served_by':'chen'").body())
                .contains(NO_WORKERS);
        assertThat(post("/v1/completions", "'prompt':'a','suffix':'b','served_by':'chen'").body())
                .contains(NO_WORKERS);
        assertThat(post("/api/chat", CHAT + ",'options':{'served_by':'chen'}").body())
                .contains(NO_WORKERS);
    }

    @ParameterizedTest
    @ValueSource(strings = {"[]", "''", "'asha,'", "7", "[7]", "'dev'"})
    void invalidListsAreRejected(String list) throws Exception {
        HttpResponse<String> response = post("/v1/chat/completions", CHAT + ",'served_by':" + list);

        assertThat(response.statusCode()).isEqualTo(400);
        assertThat(response.body()).contains("served_by");
    }

    @Test
    void requestsOnlyNarrowTheKeysList() {
        String restricted =
                Pool.succeeded(
                                run(
                                        "keys",
                                        "create",
                                        "--account",
                                        "asha",
                                        "--served-by",
                                        "bela,chen"))
                        .strip();
        assertThat(run("keys", "list").out()).contains("bela,chen");
        try (InferenceClient client =
                InferenceClient.builder()
                        .addresses(List.of(address))
                        .authority(ca())
                        .key(restricted)
                        .time(TestDefaults.TIME)
                        .build()) {
            assertThat(client.complete(ask("asha", "bela")).answering().route())
                    .extracting(RouteStage::workerId)
                    .containsOnly("bela-laptop");
            assertThatThrownBy(() -> client.complete(ask("asha")))
                    .hasMessageContaining("can only narrow");
            assertThatThrownBy(() -> client.countTokens(ask("chen")))
                    .hasMessageContaining(NO_WORKERS);
        }
    }

    @Test
    void promptCommandsObeyTheKeyAndTheOption() {
        String restricted =
                Pool.succeeded(run("keys", "create", "--account", "asha", "--served-by", "chen"))
                        .strip();

        assertThat(run("complete", "--key", restricted, "Hi").err()).contains(NO_WORKERS);
        assertThat(run("chat", "--served-by", "chen", "Hi").err()).contains(NO_WORKERS);
        assertThat(run("chat", "--served-by", "", "Hi").err()).contains("needs account names");
    }

    @Test
    void storedResponsesKeepTheirRestriction() throws Exception {
        String input = "'input':'Hi','max_output_tokens':16";
        String first = post("/v1/responses", input + ",'served_by':'asha'").body();
        String next =
                input + ",'previous_response_id':" + JsonMapper.shared().readTree(first).get("id");

        assertThat(post("/v1/responses", next).body())
                .contains("restricted to the workers of asha");
        assertThat(post("/v1/responses", next + ",'served_by':'asha'").statusCode()).isEqualTo(200);
    }

    @Test
    void repairsFollowTheSignedTicket() {
        Ticket first =
                signed(
                        coordinator
                                .routes()
                                .select(
                                        RouteQuery.newSession(model, 8)
                                                .withServedBy(List.of("asha", "bela"))));
        Ticket second = signed(repair(first, "asha-laptop"));

        assertThat(second.stages()).extracting(RouteStage::workerId).containsOnly("bela-laptop");
        assertThat(repair(second, "asha-laptop", "bela-laptop"))
                .isInstanceOfSatisfying(
                        RouteResult.NoRoute.class,
                        none -> assertThat(none.problem().field()).isEqualTo("served_by"));
    }

    @Test
    void visitorsResumeWithoutLearningNames() {
        GenerateRequest request =
                GenerateRequest.newBuilder()
                        .setModel(model)
                        .setPrompt("A worker")
                        .setMaxTokens(2)
                        .addServedBy("asha")
                        .build();
        List<GenerationEvent> events = generate(request);
        Started started = events.getFirst().getStarted();
        GenerateRequest.Builder resume =
                request.toBuilder()
                        .setResume(Resume.newBuilder().setPoint(started.getResume()).setAttempt(1));

        assertThat(started.toBuilder().clearCoordinators().toString())
                .doesNotContain("laptop", Pool.LOOPBACK);
        assertThat(generate(resume.build()).getFirst().getStarted().getRouteList())
                .isNotEmpty()
                .isEqualTo(started.getRouteList());
        assertThat(generate(resume.clearServedBy().build()).toString())
                .contains("served_by differs");
    }

    @Test
    void grpcShowsNamesOnlyToKeyHolders() {
        Channel member = ClientInterceptors.intercept(visitor, PoolCalls.withKey(key));
        List<Consumer<Channel>> calls =
                List.of(
                        c ->
                                assertThat(
                                                LedgerGrpc.newBlockingStub(c)
                                                        .read(LedgerRequest.getDefaultInstance()))
                                        .hasNext(),
                        c ->
                                PublicRecordGrpc.newBlockingStub(c)
                                        .getEntries(GetEntriesRequest.getDefaultInstance()),
                        c ->
                                AccountsGrpc.newBlockingStub(c)
                                        .listProposals(ListProposalsRequest.getDefaultInstance()),
                        c ->
                                ClusterGrpc.newBlockingStub(c)
                                        .group(GroupRequest.getDefaultInstance()));
        for (Consumer<Channel> call : calls) {
            assertThatThrownBy(() -> call.accept(visitor)).hasMessageContaining("API key");
            call.accept(member);
        }
        assertThat(statusAndModels(visitor))
                .contains(model)
                .doesNotContain("laptop", "asha", Pool.LOOPBACK);
        assertThat(statusAndModels(member)).contains("asha-laptop", Pool.LOOPBACK);
        assertThat(run("status").out()).contains("asha-laptop");
    }

    @Test
    void plaintextPoolThatShowsNothingStillServesItsOperator() {
        Path data = scratch.resolve("plaintext");
        String gateway =
                startGateway(startCoordinator(data.resolve("coordinator")), PageVisibility.NOTHING);
        Path stranger = scratch.resolve("stranger");

        assertThat(runAt(gateway, stranger, "ledger").err()).contains("API key");
        assertThat(runAt(gateway, stranger, "status").err()).contains("hides details");
        Pool.succeeded(runAt(gateway, data, "ledger"));
        assertThat(runAt(gateway, data, "status").err()).isEmpty();
    }

    private static String statusAndModels(Channel channel) {
        return PoolGrpc.newBlockingStub(channel)
                        .status(PoolStatusRequest.getDefaultInstance())
                        .toString()
                + ModelsGrpc.newBlockingStub(channel).list(ListModelsRequest.getDefaultInstance());
    }

    private List<GenerationEvent> generate(GenerateRequest request) {
        List<GenerationEvent> events = new ArrayList<>();
        GenerationGrpc.newBlockingStub(visitor).generate(request).forEachRemaining(events::add);
        return events;
    }

    /** Reads a route's ticket back from its signed bytes, as another coordinator would. */
    private Ticket signed(RouteResult result) {
        return Objects.requireNonNull(
                coordinator.verifyTicket(
                        Tickets.toWire(((RouteResult.Found) result).route().ticket())));
    }

    private RouteResult repair(Ticket ticket, String... lost) {
        return coordinator
                .repairs()
                .repair(
                        new RepairQuery(
                                ticket,
                                Set.of(lost),
                                ticket.epoch() + 1,
                                RepairQuery.HeadPolicy.MAY_REPLACE));
    }

    private InferenceRequest ask(String... servedBy) {
        return InferenceRequest.ask(model, "Hi")
                .with(GenerationOptions.builder().maxTokens(2).servedBy(servedBy).build());
    }

    private HttpResponse<String> post(String path, String fields, String... headers)
            throws Exception {
        String body = "{'model':'%s',%s}".formatted(model, fields).replace('\'', '"');
        HttpRequest.Builder request =
                HttpRequest.newBuilder(URI.create("https://" + address + path))
                        .timeout(TestDefaults.HANG)
                        .header(
                                "x-api-key",
                                HostKey.read(scratch.resolve("coordinator")).orElseThrow())
                        .POST(HttpRequest.BodyPublishers.ofString(body));
        return http.send(
                (headers.length == 0 ? request : request.headers(headers)).build(),
                HttpResponse.BodyHandlers.ofString());
    }

    private Path ca() {
        return scratch.resolve("coordinator/tls/ca.pem");
    }

    private InProcessCli.Run run(String... command) {
        return runAt(address, scratch, command);
    }

    private InProcessCli.Run runAt(String gateway, Path data, String... command) {
        String[] arguments =
                Stream.concat(
                                Stream.of(command),
                                Stream.of("-c", gateway, "--data", data.toString()))
                        .toArray(String[]::new);
        return InProcessCli.run(Map.of("HOME", scratch.toString()), arguments);
    }
}
