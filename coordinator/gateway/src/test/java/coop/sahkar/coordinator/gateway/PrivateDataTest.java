package coop.sahkar.coordinator.gateway;

import static coop.sahkar.coordinator.gateway.AccessTestPool.MEMBER;
import static coop.sahkar.coordinator.gateway.AccessTestPool.MODEL;
import static coop.sahkar.coordinator.gateway.AccessTestPool.OPERATOR;
import static coop.sahkar.coordinator.gateway.AccessTestPool.WORKERS;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.AccessTestPool.HeadBehaviour;
import coop.sahkar.coordinator.gateway.AccessTestPool.Sender;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.LedgerGrpc;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PublicRecordGrpc;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.JsonNode;

/** Today's spending and the addresses of machines are only for their owners and the operators. */
@SystemStage
class PrivateDataTest {
    private static final Map<String, Object> COMPLETION = Map.of("model", MODEL, "prompt", "hi");

    @TempDir private Path directory;

    @Test
    void aRequestChangesNothingInWhatOthersReadOfTheLedger() throws Exception {
        try (AccessTestPool pool = new AccessTestPool(directory, true)) {
            Gateway gateway = showingNames(pool);
            List<OperationClient> others =
                    List.of(Sender.SERVICE, Sender.GUEST, Sender.VISITOR, Sender.WORKER_NODE)
                            .stream()
                            .map(sender -> pool.client(sender, gateway))
                            .toList();
            spend(pool, Sender.MEMBER, MEMBER);
            List<String> before = others.stream().map(PrivateDataTest::readLedger).toList();

            spend(pool, Sender.MEMBER, MEMBER);
            spend(pool, Sender.OPERATOR, OPERATOR);

            assertThat(others.stream().map(PrivateDataTest::readLedger)).isEqualTo(before);
            for (Sender sender : List.of(Sender.MEMBER, Sender.OPERATOR, Sender.HOST_KEY)) {
                OperationClient client = pool.client(sender);
                JsonNode statement = client.ok("GET", "/v1/ledger?account=" + MEMBER, Map.of());
                assertThat(statement.at("/data/0/spent_micros").asLong())
                        .isEqualTo(spent(pool, MEMBER));
                assertThat(statement.get("postings")).hasSize(3);
                JsonNode all = client.ok("GET", "/v1/ledger", Map.of()).get("data");
                assertThat(
                                all.findValues("balance_micros").stream()
                                        .mapToLong(JsonNode::asLong)
                                        .sum())
                        .isZero();
            }
            assertThat(
                            pool.client(Sender.MEMBER)
                                    .call(LedgerGrpc.getReadMethod(), "postings: true")
                                    .body())
                    .contains(MEMBER, "postings")
                    .doesNotContain(OPERATOR);
        }
    }

    private static Gateway showingNames(AccessTestPool pool) {
        return pool.gateway(GatewayOptions.defaults().withVisitorVisibility(PageVisibility.NAMES));
    }

    private static void spend(AccessTestPool pool, Sender sender, String account) {
        long before = spent(pool, account);
        pool.client(sender).ok("POST", "/v1/completions", COMPLETION);
        pool.advanceUntil(() -> spent(pool, account) > before);
    }

    private static long spent(AccessTestPool pool, String account) {
        return pool.state().ledger().account(account).spentMicros();
    }

    private static String readLedger(OperationClient client) {
        List<String> bodies = new ArrayList<>();
        for (String query : List.of("", "?givers=true", "?account=" + MEMBER)) {
            bodies.add(client.send("GET", "/v1/ledger" + query, Map.of()).body());
        }
        for (String request : List.of("", "account: '%s'".formatted(OPERATOR))) {
            bodies.add(client.call(LedgerGrpc.getReadMethod(), "postings: true " + request).body());
        }
        bodies.add(client.call(PublicRecordGrpc.getGetEntriesMethod(), "newest: 100").body());
        return String.join("\n", bodies);
    }

    /** The workers declare the member as their owner. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void onlyOwnersAndOperatorsSeeAddresses(boolean tls) throws Exception {
        try (AccessTestPool pool = new AccessTestPool(directory, tls)) {
            List<String> addresses =
                    pool.hidden.stream().filter(text -> text.startsWith("127.")).toList();
            String endpoint = pool.state().workers().firstEntry().getValue().endpoint();
            Gateway gateway = showingNames(pool);
            for (Sender sender : List.of(Sender.MEMBER, Sender.OPERATOR, Sender.HOST_KEY)) {
                OperationClient client = pool.client(sender);
                assertThat(client.send("GET", "/status", Map.of()).body()).contains(endpoint);
                assertThat(client.call(PoolGrpc.getStatusMethod(), "").body()).contains(endpoint);
            }
            assertThat(readMachines(pool.client(Sender.MEMBER))).doesNotContain("password");
            assertThat(readMachines(pool.client(Sender.COORDINATOR_NODE))).contains(addresses);

            List<Sender> others = new ArrayList<>(List.of(Sender.SERVICE, Sender.GUEST));
            if (tls) {
                others.addAll(List.of(Sender.VISITOR, Sender.WORKER_NODE, Sender.PUBLISHER_NODE));
            }
            for (HeadBehaviour heads : HeadBehaviour.values()) {
                pool.heads = heads;
                for (Sender sender : others) {
                    assertThat(readMachines(pool.client(sender, gateway)))
                            .as("%s when the head %s", sender, heads)
                            .contains(WORKERS)
                            .doesNotContain(addresses);
                }
            }
        }
    }

    /** Returns every response that can mention a machine, with its tickets decoded. */
    private static String readMachines(OperationClient client) {
        client.header("x-sahkar-resumable", "true");
        List<OperationClient.Reply> replies = new ArrayList<>();
        for (String path : List.of("/status", "/v1/pool", "/v1/pool/machines", "/v1/models")) {
            replies.add(client.send("GET", path, Map.of()));
        }
        replies.add(client.send("POST", "/v1/completions", COMPLETION));
        replies.add(
                client.send(
                        "POST",
                        "/v1/completions",
                        Map.of("model", MODEL, "prompt", "hi", "stream", true)));
        replies.add(client.call(PoolGrpc.getStatusMethod(), ""));
        replies.add(client.call(ModelsGrpc.getListMethod(), ""));
        replies.add(
                client.call(
                        GenerationGrpc.getGenerateMethod(),
                        "model: 'tiny' prompt: 'hi' max_tokens: 4"));
        return replies.stream()
                .map(OperationClient.Reply::decodedText)
                .collect(Collectors.joining("\n"));
    }
}
