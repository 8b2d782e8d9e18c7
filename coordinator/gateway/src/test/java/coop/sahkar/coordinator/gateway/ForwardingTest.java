package coop.sahkar.coordinator.gateway;

import static coop.sahkar.coordinator.gateway.AccessTestPool.MODEL;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.coordinator.accounts.SignupService;
import coop.sahkar.coordinator.gateway.AccessTableTest.Endpoint;
import coop.sahkar.coordinator.gateway.AccessTestPool.Node;
import coop.sahkar.coordinator.gateway.AccessTestPool.Sender;
import coop.sahkar.coordinator.gateway.OperationClient.Reply;
import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.CaKeyGrpc;
import coop.sahkar.proto.v1.ForwardingGrpc;
import coop.sahkar.proto.v1.IdentityGrpc;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/** Checks that it does not matter which of three coordinators receives a call. */
@SystemStage
class ForwardingTest {
    /** Fields that describe the responding coordinator, its link to a worker, or its signature. */
    private static final String PER_NODE =
            "coordinator|coordinator_id|coordinators|base_url|silent_millis|gateways|key_id|public_key|signature";

    /** Fields that differ between any two calls: secrets, times and sliding windows. */
    private static final String PER_CALL =
            "key|secret|recovery_code|token|ticket|link|qr|now|created|\\w+_at|\\w*_at_millis|unix_millis|\\w+_duration|\\w+_ms|\\w+_per_second|\\w+_this_minute|seed";

    private static final Pattern VARYING_FIELD =
            Pattern.compile(
                    "(?<=[\"\\s]|^)(%s|%s)\"?: ?(\"(?:[^\"\\\\]++|\\\\.)*+\"|\\[[^\\]]*]|[^,}\\s]+)"
                            .formatted(PER_NODE, PER_CALL));

    private static final Pattern NEW_ID =
            Pattern.compile("\\b(key|req|resp|msg|chatcmpl|cmpl)[-_][\\w-]{12,}|inv-[0-9a-f]{8}");

    /**
     * Only the statuses must agree: each backup is new, and the others describe one coordinator.
     */
    private static final Set<String> PER_NODE_BODIES =
            Set.of("GET /metrics", "GET /health/reachability", "Cluster/Group", "GET /v1/backup");

    @TempDir private Path directory;

    @Test
    void everyOperationGivesTheSameResultEverywhereAlsoWithoutTheFounder() throws Exception {
        try (AccessTestPool pool = new AccessTestPool(directory, true, 3)) {
            List<String> differences = new ArrayList<>(compareAll(pool));
            assertThat(pool.nodes).filteredOn(ForwardingTest::hasCaKey).hasSize(1);
            assertThat(
                            pool.client(Sender.WORKER_NODE, pool.nodes.getLast().gateway())
                                    .call(IdentityGrpc.getIssueTokenMethod(), "")
                                    .body())
                    .contains("not for worker shed-tapir");

            pool.client(Sender.COORDINATOR_NODE).call(CaKeyGrpc.getShareMethod(), "");
            pool.advanceUntil(() -> pool.nodes.stream().allMatch(ForwardingTest::hasCaKey));
            pool.destroy(pool.nodes.getFirst());
            for (Node node : pool.nodes) {
                pool.client(Sender.GUEST, node.gateway()).ok("GET", "/v1/usage", Map.of());
            }
            differences.addAll(compareAll(pool));

            assertThat(differences).isEmpty();
        }
    }

    private static boolean hasCaKey(Node node) {
        return AccessTestPool.peers(node).self().getHasCaKey();
    }

    private static List<String> compareAll(AccessTestPool pool) {
        List<String> differences = new ArrayList<>();
        for (Sender sender :
                List.of(Sender.VISITOR, Sender.GUEST, Sender.MEMBER, Sender.OPERATOR)) {
            OperationClient leader = pool.client(sender, pool.leader().gateway());
            OperationClient follower = pool.client(sender, pool.follower().gateway());
            for (Endpoint endpoint : AccessTableTest.ENDPOINTS) {
                String expected = result(pool, leader, endpoint, sender);
                String actual = result(pool, follower, endpoint, sender);
                // The pool may change between two calls, as when it posts usage to the ledger.
                if (!actual.equals(expected)
                        && !actual.equals(result(pool, leader, endpoint, sender))) {
                    int from =
                            Math.max(
                                    0,
                                    Arrays.mismatch(expected.toCharArray(), actual.toCharArray())
                                            - 60);
                    differences.add(
                            "%n%s as %s:%n  leader   %.160s%n  follower %.160s"
                                    .formatted(
                                            endpoint.name(),
                                            sender,
                                            expected.substring(from),
                                            actual.substring(from)));
                }
                if (actual.contains("not_leader") || actual.contains("CA key")) {
                    differences.add(
                            "%n%s as %s: %.200s".formatted(endpoint.name(), sender, actual));
                }
            }
        }
        return differences;
    }

    private static String result(
            AccessTestPool pool, OperationClient client, Endpoint endpoint, Sender sender) {
        pool.awaitReplication();
        return AccessTableTest.call(pool, client, endpoint, sender, sender == Sender.MEMBER)
                .stream()
                .map(reply ->
                        reply.status()
                                + " "
                                + (PER_NODE_BODIES.contains(endpoint.name()) ? "" : reply.body()))
                .map(text -> text.replaceAll("\\s+", " "))
                .map(text -> VARYING_FIELD.matcher(text).replaceAll("$1"))
                .map(text -> NEW_ID.matcher(text).replaceAll("$1"))
                .map(ForwardingTest::withAnyRoute)
                .collect(Collectors.joining(" "));
    }

    /**
     * Each worker has a spare of the other's layers, so routes differ by chance. Ids, names and
     * labels stay distinct from one another.
     */
    private static String withAnyRoute(String text) {
        if (!text.contains(" route {") && !text.contains(" aborted the call")) {
            return text;
        }
        return text.replaceAll(String.join("|", AccessTestPool.WORKERS), "ID")
                .replaceAll("Wombat\\d", "NAME")
                .replaceAll("(?<=Worker |worker_id: \")[0-9a-f]{8}\\b", "LABEL");
    }

    @Test
    void softStateIsSharedWithoutTls() throws Exception {
        try (AccessTestPool pool = new AccessTestPool(directory, false, 3)) {
            continueAStoredResponseEverywhere(pool);
            publishAFileOfAnotherCoordinator(pool);
            limitSignupsByTheCallersAddress(pool);

            Node follower = pool.follower();
            OperationClient host =
                    pool.client(Sender.VISITOR, follower.gateway())
                            .header(
                                    "authorization",
                                    "Bearer " + HostKey.read(follower.data()).orElseThrow());
            assertThat(host.call(AccountsGrpc.getUsageMethod(), "").body())
                    .contains(AccessTestPool.MEMBER);
            OperationClient visitor = pool.client(Sender.VISITOR, follower.gateway());
            assertThat(visitor.send("GET", "/v1/usage?all=true", Map.of()).status())
                    .isEqualTo("403");
            assertThat(
                            visitor.send("POST", "/v1/signup", Map.of("name", "a".repeat(5_000)))
                                    .status())
                    .isEqualTo("413");
            assertThat(
                            visitor.call(
                                            ForwardingGrpc.getForwardMethod(),
                                            "route: '/v1/usage' caller {host_key: true}")
                                    .status())
                    .isEqualTo("PERMISSION_DENIED");
        }
    }

    private static List<OperationClient> clients(AccessTestPool pool, Sender sender) {
        return pool.nodes.stream().map(node -> pool.client(sender, node.gateway())).toList();
    }

    private static void continueAStoredResponseEverywhere(AccessTestPool pool) {
        List<OperationClient> member = clients(pool, Sender.MEMBER);
        JsonNode stored =
                member.get(1).ok("POST", "/v1/responses", Map.of("model", MODEL, "input", "hi"));
        String id = stored.get("id").stringValue();
        String path = "/v1/responses/" + id;
        Map<String, ?> item =
                Map.of("type", "item_reference", "id", stored.at("/output/0/id").stringValue());
        for (OperationClient client : member) {
            assertThat(client.ok("GET", path, Map.of())).isEqualTo(stored);
            client.ok("POST", "/v1/reports", Map.of("response", id));
            assertThat(client.send("POST", "/v1/reports", Map.of("response", "unknown")).status())
                    .isEqualTo("404");
            Reply next =
                    client.send(
                            "POST",
                            "/v1/responses",
                            Map.of(
                                    "model",
                                    MODEL,
                                    "input",
                                    "more",
                                    "previous_response_id",
                                    id,
                                    "stream",
                                    true));
            assertThat(next.body()).contains("hello", "response.completed");
            assertThat(next.metadata()).contains("text/event-stream", "x-sahkar-route");
            client.ok(
                    "POST",
                    "/v1/responses",
                    Map.of(
                            "model",
                            MODEL,
                            "input",
                            List.of(Map.of("role", "user", "content", "hi"), item)));
        }
        assertThat(pool.client(Sender.GUEST).send("GET", path, Map.of()).status()).isEqualTo("404");
        member.get(2).ok("DELETE", path, Map.of());
        assertThat(member.get(1).send("GET", path, Map.of()).status()).isEqualTo("404");

        // A stream with several choices has no resume token.
        Map<String, ?> choices = Map.of("model", MODEL, "prompt", "hi", "n", 2, "stream", true);
        String stream =
                member.get(1)
                        .header("x-sahkar-resumable", "true")
                        .send("POST", "/v1/completions", choices)
                        .body();
        String firstId =
                stream.lines().filter(line -> line.startsWith("id:")).findFirst().orElseThrow();
        assertThat(
                        member.get(2)
                                .header("last-event-id", firstId.substring(3).strip())
                                .send("POST", "/v1/completions", choices)
                                .body())
                .contains("[DONE]");
    }

    private static void publishAFileOfAnotherCoordinator(AccessTestPool pool) {
        List<OperationClient> operator = clients(pool, Sender.OPERATOR);
        String id =
                operator.get(0)
                        .ok("POST", "/v1/publications", Map.of("model", "/c2.gguf"))
                        .get("id")
                        .stringValue();
        for (OperationClient client : operator) {
            pool.advanceUntil(() ->
                    client.send("GET", "/v1/publications", Map.of())
                            .body()
                            .contains("c2 reads /c2.gguf"));
            assertThat(client.ok("GET", "/v1/publications", Map.of()).get("files")).hasSize(3);
            assertThat(client.ok("GET", "/v1/findings", Map.of()).at("/data/0/coordinators"))
                    .hasSize(3);
        }
        assertThat(
                        operator.get(2)
                                .ok("DELETE", "/v1/publications/" + id, Map.of())
                                .get("step")
                                .stringValue())
                .isEqualTo("stopped");
    }

    private static void limitSignupsByTheCallersAddress(AccessTestPool pool) {
        List<OperationClient> visitor = clients(pool, Sender.VISITOR);
        List<OperationClient> guest = clients(pool, Sender.VISITOR);
        visitor.forEach(client -> client.header("x-forwarded-for", "192.0.2.7"));
        for (int i = 0; i < SignupService.MAX_GUESTS_PER_HOUR; i++) {
            String key =
                    visitor.get(i % 3)
                            .ok("POST", "/v1/signup", Map.of("name", "ibis" + i))
                            .get("key")
                            .stringValue();
            guest.get((i + 1) % 3)
                    .header("authorization", "Bearer " + key)
                    .ok("GET", "/v1/account", Map.of());
        }
        for (int i = 0; i < 3; i++) {
            Map<String, ?> name = Map.of("name", "heron" + i);
            assertThat(visitor.get(i).send("POST", "/v1/signup", name).status()).isEqualTo("429");
            visitor.get(i).header("x-forwarded-for", "192.0.2.8").ok("POST", "/v1/signup", name);
        }
    }
}
