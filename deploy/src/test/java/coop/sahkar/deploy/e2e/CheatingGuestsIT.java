package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.common.net.InetAddresses;
import coop.sahkar.base.Release;
import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.accounts.SignupService;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.e2e.ModifiedWorker.Cheat;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.Moderation.Report;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.agent.WorkerNode;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.config.WorkerOptions;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Guests run {@link ModifiedWorker}s in a pool whose members hold the model in four stages, so that
 * routes prefer the guests. Requests use the default sampling, and come from three members in turn.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SystemStage
class CheatingGuestsIT {
    private static final Span HEAD = new Span(0, 3);
    private static final Span TAIL = new Span(3, 6);
    private static final Span WHOLE = new Span(0, 6);

    /** It takes the tail of the one who alters rows, and so shares its failures. */
    private static final String HONEST = "honest";

    private static final String LATE = "late";

    /** A sample of 2 % misses this many responses once in 600 million runs. */
    private static final int MAX_UNSAMPLED = 1_000;

    private static final String AT_THE_LIMIT = "\"max_tokens\":12,\"min_tokens\":12";

    /** A response also ends by a stop string, or by the model's own end token. */
    private static final List<String> ENDINGS =
            List.of(AT_THE_LIMIT, "\"stop\":[\"e\"]", "\"max_tokens\":200");

    private final List<AutoCloseable> resources = new ArrayList<>();
    private final List<String> keys = new ArrayList<>();
    private final SortedMap<String, List<Span>> spans = new TreeMap<>();
    private Path scratch;
    private Coordinator coordinator;
    private String address;
    private HttpClient http;
    private int requests;

    @BeforeAll
    void startPool(@TempDir Path folder) throws Exception {
        scratch = folder;
        Path data = folder.resolve("coordinator");
        CaBootstrap.create(
                data, "open", "c1", List.of(Pool.LOOPBACK), TestDefaults.TIME.unixMillis());
        coordinator =
                Coordinator.start(
                        CoordinatorOptions.single("c1", data)
                                .withStartTimeout((int) TestDefaults.HANG.toMillis()),
                        TestDefaults.TIME);
        resources.add(coordinator);
        Gateway gateway =
                Gateway.start(coordinator, GatewayOptions.defaults().withAddress(Pool.LOOPBACK, 0));
        resources.add(gateway);
        address = Pool.LOOPBACK + ":" + gateway.port();
        coordinator.announce(address);
        coordinator.freezePlacement();
        await().until(() ->
                state().cluster().replaysResponses() && !state().cluster().gateways().isEmpty());
        run("policy", "set", "signup.open=on", "tiers.member.requests_per_minute=0");
        for (String member : List.of("asha", "bela", "chen")) {
            keys.add(run("keys", "create", "--account", member).strip());
        }
        SSLContext tls = SSLContext.getInstance("TLS");
        tls.init(
                null,
                new TrustManager[] {
                    coordinator.transport().tls().orElseThrow().trust(PeerRule.COORDINATOR)
                },
                null);
        http = HttpClient.newBuilder().sslContext(tls).build();
        resources.add(http);
        startWorkers();
        serveTheModel();
    }

    private void startWorkers() throws Exception {
        Path modified = ModifiedWorker.build(scratch);
        startGuest(modified, Cheat.TEXT.label(), WHOLE, Cheat.TEXT);
        startGuest(modified, Cheat.TOKENS.label(), TAIL, Cheat.TOKENS);
        startGuest(modified, Cheat.ROWS.label(), HEAD, Cheat.ROWS);
        startGuest(modified, LATE, WHOLE);
        startInProcess("asha", new Span(0, 2), new Span(3, 4));
        startInProcess("bela", new Span(2, 3), new Span(4, 6));
        signUp(HONEST);
        startInProcess(HONEST, TAIL);
    }

    private void signUp(String name) {
        var _ =
                new SignupService(coordinator.accessControl().accounts(), TestDefaults.TIME)
                        .signUp(name, "", "", InetAddresses.forString("192.0.2.1"));
    }

    private String token(String name) {
        return coordinator.createAccountToken(
                new Actor(account(name).id(), "", "", 0), Role.WORKER, 60);
    }

    /** It overstates its speed, to attract requests. */
    private void startGuest(Path build, String name, Span span, Cheat... cheats) throws Exception {
        signUp(name);
        spans.put(name, List.of(span));
        Path home = Files.createDirectories(scratch.resolve(name));
        for (Cheat cheat : EnumSet.of(Cheat.SPEED, cheats)) {
            Files.createFile(home.resolve(cheat.label()));
        }
        Path token = Files.writeString(home.resolve("token"), token(name));
        List<String> command =
                List.of(
                        "worker",
                        "--join",
                        token.toString(),
                        "--coordinator",
                        address,
                        "--id",
                        name,
                        "--threads",
                        "1",
                        "--memory",
                        "1G",
                        "--speed",
                        "" + 100 * Pool.WORKER_SPEED);
        ProcessBuilder worker = new Distribution(home).of(build).command(command);
        worker.environment().put("SAHKAR_TIMEOUT_FACTOR", "" + TestDefaults.TIMEOUT_FACTOR);
        resources.add(Node.start(worker, name, scratch));
    }

    private void startInProcess(String name, Span... shards) throws Exception {
        spans.put(name, List.of(shards));
        WorkerOptions options =
                WorkerOptions.builder(scratch.resolve(name), List.of(address), Machine.read())
                        .name(name)
                        .joinToken(JoinToken.parse(token(name)))
                        .address(Pool.LOOPBACK, 0, Pool.LOOPBACK)
                        .home(Distribution.folder())
                        .software(Release.of(Distribution.folder()).name())
                        .threads(1)
                        .memoryBytes(1L << 30)
                        .decodeBytesPerSecond(Pool.WORKER_SPEED)
                        .build();
        WorkerNode worker = WorkerNode.start(options, WorkerListener.NONE, TestDefaults.TIME);
        resources.add(worker);
        resources.add(worker::abortDrain);
    }

    private void serveTheModel() throws Exception {
        PublishOptions options =
                PublishOptions.local(List.of(address), TestDefaults.TIME)
                        .withTransport(coordinator.transport());
        var publication =
                Publisher.publish(Distribution.bundledModel(), options, ProgressListener.NONE);
        resources.add(publication);
        await("all workers").until(() -> state().workers().keySet().equals(spans.keySet()));
        SortedMap<String, List<AssignedShard>> shards = new TreeMap<>();
        spans.forEach((id, all) ->
                shards.put(
                        id,
                        all.stream()
                                .map(span -> new AssignedShard(publication.modelId(), span, 8192))
                                .toList()));
        long parent = state().placement().generation();
        assertThat(
                        ((ReplicatedLog) coordinator.pool())
                                .propose(
                                        new Command.AdoptPlacement(
                                                new Placement(parent + 1, parent, shards))))
                .isEmpty();
        await("every worker to serve, and every guest to pass a witness's check")
                .until(
                        () -> coordinator.status().getWorkersList(),
                        all -> all.stream().allMatch(this::isChecked));
    }

    private boolean isChecked(WorkerStatus worker) {
        String id = worker.getHello().getWorkerId();
        return worker.getShardsList().stream()
                                .filter(shard -> shard.getState() == ShardState.SHARD_STATE_SERVING)
                                .count()
                        == spans.getOrDefault(id, List.of()).size()
                && (!coordinator.standings().isStranger(id)
                        || worker.getChecks().getCheckedCount() > 0);
    }

    @AfterAll
    void stopPool() throws Exception {
        for (AutoCloseable resource : resources.reversed()) {
            resource.close();
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"TEXT", "TOKENS", "ROWS"})
    void aConstantCheatIsOutWithin25ResponsesAndLosesItsEarnings(Cheat cheat) throws Exception {
        String guest = cheat.label();
        String allowed = cheat == Cheat.ROWS ? guest + "," + HONEST : guest;
        int responses = 0;
        while (account(guest).suspension().isEmpty()) {
            assertThat(++responses).as("%s: %s", guest, reports()).isLessThanOrEqualTo(25);
            long before = findings(guest);
            chat(allowed, guest, AT_THE_LIMIT);
            // A replay waits while the members' stages serve further requests.
            await("the response's finding")
                    .until(() ->
                            findings(guest) > before || !account(guest).suspension().isEmpty());
        }
        System.out.printf("%s: suspended after %d responses%n", guest, responses);

        assertThat(coordinator.standings().quarantine(guest)).isEmpty();
        assertThat(balance(guest)).isZero();
        await().until(() -> !post(guest, AT_THE_LIMIT).contains(guest));
        assertThat(account(HONEST).suspension()).isEmpty();
        assertThat(run("people", "reports")).contains(guest + " (guest) (suspended)");
        assertThat(run("record", "verify")).contains("is valid");
    }

    @Test
    void honestResponsesPassAndALaterCheatIsSampled() throws Exception {
        for (int i = 0; i < 30; i++) {
            chat(LATE, LATE, ENDINGS.get(i % ENDINGS.size()));
        }
        await("its credits").until(() -> balance(LATE) > 0);
        assertThat(findings(LATE)).isZero();

        Files.createFile(scratch.resolve(LATE).resolve(Cheat.TOKENS.label()));
        int responses = 0;
        while (account(LATE).suspension().isEmpty()) {
            assertThat(++responses).isLessThanOrEqualTo(MAX_UNSAMPLED + 25);
            chat(LATE, LATE, AT_THE_LIMIT);
        }
        System.out.printf("%s: suspended after %d altered responses%n", LATE, responses);
        assertThat(balance(LATE)).isZero();
    }

    /** Asks until a guest has served a response, or is suspended. */
    private void chat(String allowed, String guest, String ending) {
        await().pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(1))
                .until(() ->
                        post(allowed, ending).contains(guest)
                                || !account(guest).suspension().isEmpty());
    }

    /** Sends a request that these guests and the members may serve, and returns its route. */
    private String post(String guests, String ending) throws Exception {
        String body =
                """
                {"messages":[{"role":"user","content":"Tell me story number %d."}],%s}\
                """
                        .formatted(requests, ending);
        HttpResponse<String> response =
                http.send(
                        HttpRequest.newBuilder(
                                        URI.create("https://" + address + "/v1/chat/completions"))
                                .timeout(TestDefaults.HANG)
                                .header("x-api-key", keys.get(requests++ % keys.size()))
                                .header("x-sahkar-served-by", "@members," + guests)
                                .POST(HttpRequest.BodyPublishers.ofString(body))
                                .build(),
                        HttpResponse.BodyHandlers.ofString());
        assertThat(response.statusCode()).as(response.body()).isEqualTo(200);
        return response.headers().firstValue("x-sahkar-route").orElseThrow();
    }

    private PoolState state() {
        return coordinator.pool().state();
    }

    private Account account(String name) {
        return state().accounts().findByName(name).orElseThrow();
    }

    private List<Report> reports() {
        return state().accounts().moderation().reports();
    }

    private long balance(String guest) {
        return state().ledger().account(account(guest).recordName()).balanceMicros();
    }

    private long findings(String guest) {
        return reports().stream()
                .filter(report -> report.donors().contains(account(guest).id()))
                .count();
    }

    private String run(String... command) {
        String[] arguments =
                Stream.concat(
                                Stream.of(command),
                                Stream.of("-c", address, "--data", scratch.toString()))
                        .toArray(String[]::new);
        return Pool.succeeded(InProcessCli.run(Map.of("HOME", scratch.toString()), arguments));
    }
}
