package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.limits.AccountLimiter;
import coop.sahkar.coordinator.limits.LimitDecision;
import coop.sahkar.coordinator.limits.QuotaRequest;
import coop.sahkar.coordinator.limits.Settlement;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.proto.v1.CoordinatorPass;
import coop.sahkar.proto.v1.LimitsGrpc;
import coop.sahkar.proto.v1.TakeRequest;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.io.IOException;
import java.net.InetAddress;
import java.net.http.HttpRequest;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import org.assertj.core.api.Assertions;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests that three coordinators with gateways enforce one shared rate limit. */
@SystemStage
class SharedLimitsTest {

    private static final int COORDINATORS = 3;

    @TempDir private Path folder = Path.of("");

    private final ManualTime time =
            new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR).resume();
    private final List<Coordinator> coordinators = new ArrayList<>();
    private final List<Gateway> gateways = new ArrayList<>();
    private final List<Caller> callers = new ArrayList<>();

    @BeforeEach
    void start() throws IOException {
        String first = "";
        for (int i = 0; i < COORDINATORS; i++) {
            int port = FreePort.pick();
            String address = "127.0.0.1:" + port;
            CoordinatorOptions options =
                    CoordinatorOptions.single("c" + i, folder.resolve("c" + i))
                            .withRaft("127.0.0.1", FreePort.pick())
                            .withAdvertised(List.of(address));
            Coordinator coordinator =
                    Coordinator.start(
                            first.isEmpty() ? options : options.withJoinAddress(first), time);
            coordinators.add(coordinator);
            gateways.add(
                    Gateway.start(
                            coordinator, GatewayOptions.defaults().withAddress("127.0.0.1", port)));
            coordinator.announce(address);
            callers.add(new Caller(gateways.getLast().url()));
            first = first.isEmpty() ? address : first;
        }
    }

    @AfterEach
    void stop() {
        time.resume();
        callers.forEach(Caller::close);
        gateways.forEach(Gateway::close);
        coordinators.forEach(Coordinator::close);
        time.close();
    }

    @Test
    void theLimitIsPoolWideAndOnlyCoordinatorsMayAcquireQuota() {
        Coordinator first = coordinators.getFirst();
        String host = HostKey.read(folder.resolve("c0")).orElseThrow();
        AccountService accountService = first.accessControl().accounts();
        var operator = ((ApiKeyAuthenticator.Result.Accepted) identify(first, host)).caller();
        accountService.changePolicy(
                operator,
                List.of(
                        new Setting("tiers.member.requests_per_minute", "12"),
                        new Setting("pool.max_waiting_generations", "0")),
                List.of());
        awaitLeaderConnections();
        String key =
                accountService.createKey(operator, "asha", "", "", "", Optional.empty()).secret();
        awaitAccountReplication();
        time.pause(); // all requests fall into one rate window
        assertThat(countAdmitted(key)).isEqualTo(12);
        assertThat(coordinators.stream().filter(c -> c.accessControl().usage().get().isPresent()))
                .as("coordinators that track usage")
                .hasSize(1);
        assertForgedPassIsDenied();
    }

    @Test
    void aFollowerExtendsAReservationUpToTheDailyLimit() {
        Coordinator first = coordinators.getFirst();
        String host = HostKey.read(folder.resolve("c0")).orElseThrow();
        var operator = ((ApiKeyAuthenticator.Result.Accepted) identify(first, host)).caller();
        first.accessControl()
                .accounts()
                .changePolicy(
                        operator,
                        List.of(
                                new Setting("tiers.anonymous.tokens_per_day", "1000"),
                                new Setting("tiers.anonymous.requests_per_minute", "2")),
                        List.of());
        awaitLeaderConnections();
        time.pause();
        List<AccountLimiter> limiters =
                coordinators.stream().map(one -> one.accessControl().allowances()).toList();
        QuotaRequest early = new QuotaRequest("early", "192.0.2.1", 1, 100, Workload.BATCH);
        QuotaRequest late = new QuotaRequest("late", "192.0.2.1", 1, 100, Workload.BATCH);
        assertThat(
                        List.of(
                                Caller.result(limiters.get(1).acquire(early)),
                                Caller.result(limiters.get(1).acquire(early.extendedTo(400))),
                                Caller.result(limiters.get(2).acquire(late)),
                                Caller.result(limiters.get(2).acquire(late.extendedTo(700))),
                                Caller.result(limiters.get(1).acquire(early.extendedTo(450)))))
                .map(decision -> ((LimitDecision.Granted) decision).deniedTokens())
                .containsExactly(0L, 0L, 0L, 100L, 50L);
    }

    @Test
    void aRequestWaitsForASlotThatAnotherCoordinatorHolds() {
        Coordinator first = coordinators.getFirst();
        String host = HostKey.read(folder.resolve("c0")).orElseThrow();
        var operator = ((ApiKeyAuthenticator.Result.Accepted) identify(first, host)).caller();
        AccountService accountService = first.accessControl().accounts();
        accountService.changePolicy(
                operator, List.of(new Setting("tiers.member.concurrent_sessions", "1")), List.of());
        awaitLeaderConnections();
        String key =
                accountService.createKey(operator, "asha", "", "", "", Optional.empty()).secret();
        awaitAccountReplication();
        time.pause();
        String asha =
                ((ApiKeyAuthenticator.Result.Accepted) identify(first, key)).caller().account();
        AccountLimiter holder = coordinators.get(1).accessControl().allowances();
        QuotaRequest batch = QuotaRequest.forSlot("batch", asha, Workload.BATCH);
        QuotaRequest chat = QuotaRequest.forSlot("chat", asha, Workload.INTERACTIVE);
        assertThat(List.of(batch, chat))
                .map(slot -> Caller.result(holder.acquire(slot)))
                .hasOnlyElementsOfType(LimitDecision.Granted.class);

        Caller caller = callers.get(2);
        String body = GatewayFixture.chat(",\"stream\":true");
        Caller.Streaming stream =
                caller.stream(
                        HttpRequest.newBuilder(
                                        caller.postRequest("/v1/chat/completions", body),
                                        (_, _) -> true)
                                .header("authorization", "Bearer " + key)
                                .header("x-sahkar-progress", "true")
                                .build());
        await().until(() -> {
            Caller.result(holder.acquire(chat)); // renews the lease
            time.advance(GatewayFixture.TICK);
            return stream.count("\"queue\":\"account\"") > 0;
        });
        holder.settle(new Settlement(chat.id(), asha, false, 0));
        time.resume();
        assertThat(stream.allLines()).anyMatch(line -> line.contains("model_not_found"));
    }

    /** How many of 36 requests are admitted. */
    private int countAdmitted(String key) {
        int admitted = 0;
        for (int i = 0; i < 36; i++) {
            Caller.Reply reply = chat(callers.get(i % COORDINATORS), key);
            assertThat(reply.status()).isIn(404, 429); // no model is published
            admitted += reply.status() == 404 ? 1 : 0;
        }
        return admitted;
    }

    private void awaitAccountReplication() {
        for (Coordinator coordinator : coordinators) {
            await().until(() -> accounts(coordinator).equals(accounts(coordinators.getFirst())));
        }
    }

    private static AccountRegistry accounts(Coordinator coordinator) {
        return coordinator.pool().state().accounts();
    }

    /** Warms up the connections to the leader; the first request can be slow on a busy machine. */
    private void awaitLeaderConnections() {
        for (Coordinator coordinator : coordinators) {
            String account = "warm-" + coordinator.id();
            await().until(() -> {
                String id = UUID.randomUUID().toString();
                coordinator
                        .accessControl()
                        .allowances()
                        .acquire(new QuotaRequest(id, account, 0, 0, Workload.BATCH))
                        .get(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS);
                return coordinators.stream()
                        .flatMap(c -> c.accessControl().usage().get().stream())
                        .flatMap(List::stream)
                        .anyMatch(used -> used.account().equals(account));
            });
        }
    }

    private void assertForgedPassIsDenied() {
        ManagedChannel channel =
                NettyChannelBuilder.forAddress("127.0.0.1", gateways.getFirst().port())
                        .usePlaintext()
                        .build();
        try {
            TakeRequest forged =
                    TakeRequest.newBuilder()
                            .setPass(
                                    CoordinatorPass.newBuilder()
                                            .setKeyId(aTicketKey())
                                            .setUntilMillis(time.unixMillis() + 1000))
                            .setId("x")
                            .setAccount("y")
                            .build();
            Assertions.assertThatThrownBy(() -> LimitsGrpc.newBlockingStub(channel).take(forged))
                    .isInstanceOfSatisfying(
                            StatusRuntimeException.class,
                            e ->
                                    assertThat(e.getStatus().getCode())
                                            .isEqualTo(Status.Code.PERMISSION_DENIED));
        } finally {
            channel.shutdownNow();
        }
    }

    private String aTicketKey() {
        return coordinators.getFirst().pool().state().ticketKeys().firstKey();
    }

    private static ApiKeyAuthenticator.Result identify(Coordinator coordinator, String key) {
        return coordinator
                .accessControl()
                .authenticator()
                .authenticate("Bearer " + key, null, InetAddress.getLoopbackAddress());
    }

    private static Caller.Reply chat(Caller caller, String key) {
        return caller.send(
                HttpRequest.newBuilder(
                                caller.postRequest("/v1/chat/completions", GatewayFixture.chat("")),
                                (_, _) -> true)
                        .header("authorization", "Bearer " + key)
                        .build());
    }
}
