package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.state.command.Command.CloseProposal;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import tools.jackson.databind.JsonNode;

/** The HTTP routes for member voting and operator tasks, authenticated by API key. */
class ManagementRoutesTest {
    private static final String PRICE = "ledger.answer_price_micros";

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();

    @BeforeEach
    void enableVoting() {
        fixture.pool.log.raiseFeatureLevel();
    }

    @Test
    void membersProposeVoteAndSeeTheResultsLogIndex() {
        String asha = key("asha");
        String bela = key("bela");
        fixture.jump(1);
        assertThat(get("/v1/account", asha).get("votes").booleanValue()).isTrue();
        JsonNode proposal =
                post(
                        "/v1/proposals",
                        asha,
                        Map.of("why", "so that more can ask", "changes", Map.of(PRICE, 5)));
        assertThat(proposal.at("/changes/0"))
                .isEqualTo(json(Map.of("name", PRICE, "value", "5", "now", "10")));
        assertThat(proposal.get("members").intValue()).isEqualTo(2);
        assertThat(proposal.get("votes_needed").intValue()).isEqualTo(2);
        assertThat(proposal.get("own_vote").isNull()).isTrue();
        String vote = "/v1/proposals/" + proposal.get("id").stringValue() + "/vote";
        assertThat(post(vote, asha, Map.of("in_favour", true)).get("own_vote").booleanValue())
                .isTrue();
        JsonNode seen = get("/v1/proposals", bela).at("/data/0");
        assertThat(seen.get("yes").intValue()).isEqualTo(1);
        assertThat(seen.get("may_vote").booleanValue()).isTrue();
        assertThat(seen.get("own_vote").isNull()).as("other members' votes are hidden").isTrue();

        assertThat(seen.get("log_index").isNull()).isTrue();
        post(vote, bela, Map.of("in_favour", true));
        fixture.pool.log.propose(
                new CloseProposal(proposal.get("id").stringValue(), fixture.time.unixMillis()));
        JsonNode decided = get("/v1/proposals", bela).at("/data/0");
        assertThat(decided.get("outcome").stringValue()).isEqualTo("adopted");
        assertThat(decided.get("log_index").longValue()).isPositive();

        assertThat(send("POST", vote, bela, "{}").status()).isEqualTo(400);
        assertThat(send("POST", vote, "none", "{\"in_favour\":true}").status()).isEqualTo(401);
        assertThat(send("POST", "/v1/proposals/p-1/vote", bela, "{\"in_favour\":true}").body())
                .contains("no proposal p-1");
        assertThat(send("PUT", "/v1/proposals", bela, "{}").status()).isEqualTo(405);
    }

    @Test
    void operatorsCreateAndRevokeKeys() {
        String asha = key("asha");
        JsonNode keys = get("/v1/keys", ScriptedPool.HOST_KEY).get("data");
        assertThat(keys).hasSize(1);
        assertThat(keys.get(0).has("secret")).isFalse();
        String path = "/v1/keys/" + keys.at("/0/id").stringValue();
        assertThat(send("DELETE", path, "none", "").status()).isEqualTo(401);
        assertThat(send("DELETE", path, ScriptedPool.HOST_KEY, "").status()).isEqualTo(200);
        assertThat(send("GET", "/v1/account", asha, "").status()).isEqualTo(401);
    }

    @Test
    void policyChangeRequiresTheExpectedValues() {
        String settings = "/v1/policy/settings";
        Map<String, Object> change =
                Map.of("settings", Map.of(PRICE, "20"), "expected", Map.of(PRICE, "10"));
        assertThat(send("POST", settings, key("asha"), json(change).toString()).status())
                .isEqualTo(403);
        assertThat(post(settings, ScriptedPool.HOST_KEY, change).at("/settings/" + PRICE))
                .isEqualTo(json("20"));
        assertThat(send("POST", settings, ScriptedPool.HOST_KEY, json(change).toString()).status())
                .isEqualTo(409);
        assertThat(get(settings, "none").at("/settings/" + PRICE)).isEqualTo(json("20"));
    }

    @Test
    void workersAreExcludedAndReadmitted() {
        String path =
                "/v1/workers/w%31/exclusion"; // browsers may percent-encode unreserved characters
        fixture.pool.log.propose(new RegisterWorker(Fixtures.worker("w1", 1, 1)));
        assertThat(send("POST", path, key("asha"), "{\"reason\":\"x\"}").status()).isEqualTo(403);
        post(path, ScriptedPool.HOST_KEY, Map.of("reason", "its answers are garbled"));
        assertThat(fixture.pool.log.state().members().excluded()).containsKey("w1");
        assertThat(send("DELETE", path, ScriptedPool.HOST_KEY, "").status()).isEqualTo(200);
        assertThat(fixture.pool.log.state().members().excluded()).isEmpty();
        assertThat(send("POST", "/v1/models/none/withdrawal", ScriptedPool.HOST_KEY, "{}").body())
                .contains("No such model");
    }

    @Test
    void membersMayRequestJoinTokensIfThePolicyAllows() {
        String asha = key("asha");
        assertThat(send("POST", "/v1/join-tokens", asha, "{}").status()).isEqualTo(403);
        post(
                "/v1/policy/settings",
                ScriptedPool.HOST_KEY,
                Map.of("settings", Map.of("members_invite", "on")));
        assertThat(get("/v1/account", asha).get("invites").booleanValue()).isTrue();
        assertThat(send("POST", "/v1/join-tokens", asha, "{}").body())
                .contains("joins it without a token");
        assertThat(send("POST", "/v1/join-tokens", "none", "{}").status()).isEqualTo(401);
    }

    @Test
    void onlyOperatorsTakeBackups() throws Exception {
        assertThat(send("GET", "/v1/backup", key("asha"), "").status()).isEqualTo(403);
        HttpRequest request =
                fixture.caller
                        .request("/v1/backup")
                        .header("authorization", "Bearer " + ScriptedPool.HOST_KEY)
                        .build();
        byte[] file = fixture.caller.http().send(request, BodyHandlers.ofByteArray()).body();
        assertThat(PoolBackup.read(file)).isEqualTo(fixture.pool.log.state());
    }

    @Test
    void onlyOperatorsPublishModelsAndSeeFindings() {
        String model = "{\"model\":\"hf.co/user/large\"}";
        String asha = key("asha");
        for (String path : new String[] {"/v1/findings", "/v1/publications"}) {
            assertThat(send("GET", path, "none", "").status()).as(path).isEqualTo(401);
            assertThat(send("GET", path, asha, "").status()).as(path).isEqualTo(403);
            assertThat(get(path, ScriptedPool.HOST_KEY).get("data")).as(path).isEmpty();
        }
        assertThat(send("POST", "/v1/publications", asha, model).status()).isEqualTo(403);
        assertThat(send("DELETE", "/v1/publications/1", asha, "").status()).isEqualTo(403);
        assertThat(send("POST", "/v1/publications", ScriptedPool.HOST_KEY, "{}").status())
                .isEqualTo(400);
        assertThat(send("DELETE", "/v1/publications/1", ScriptedPool.HOST_KEY, "").body())
                .contains("no such publication");
        JsonNode publication =
                post("/v1/publications", ScriptedPool.HOST_KEY, Map.of("model", "x/y"));
        assertThat(publication.get("model")).isEqualTo(json("x/y"));
    }

    @Test
    void accountLedgerRequiresAKey() {
        assertThat(send("GET", "/v1/ledger", "none", "").status()).isEqualTo(200);
        assertThat(send("GET", "/v1/ledger?account=asha", "none", "").status()).isEqualTo(401);
        String asha = key("asha");
        assertThat(get("/v1/ledger?account=asha", asha).get("sum_micros").intValue()).isZero();
        assertThat(send("GET", "/v1/ledger?account=a%20b", asha, "").status()).isEqualTo(400);
        assertThat(send("GET", "/v1/ledger?count=x", asha, "").status()).isEqualTo(400);
    }

    private String key(String account) {
        return post("/v1/keys", ScriptedPool.HOST_KEY, Map.of("account", account))
                .get("secret")
                .stringValue();
    }

    private JsonNode get(String path, String key) {
        return send("GET", path, key, "").json();
    }

    private JsonNode post(String path, String key, Map<String, Object> body) {
        Caller.Reply reply = send("POST", path, key, json(body).toString());
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        return reply.json();
    }

    private static JsonNode json(Object value) {
        return Caller.JSON.valueToTree(value);
    }

    private Caller.Reply send(String method, String path, String key, String body) {
        return fixture.caller.send(
                fixture.caller
                        .request(path)
                        .header("authorization", "Bearer " + key)
                        .header("content-type", "application/json")
                        .method(method, BodyPublishers.ofString(body))
                        .build());
    }
}
