package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.coordinator.state.TestDevice;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.governance.vote.Statement;
import coop.sahkar.proto.tls.InvitationLink;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import tools.jackson.databind.JsonNode;

/** Recovery codes, device links, and signing in with a signing key. */
class MemberAccessTest {
    private static final String HOST = ScriptedPool.HOST_KEY;

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Random random = new Random(2); // the fixture draws its keys from seed 1
    private String ashaKey = "";

    @BeforeEach
    void signUpAsha() {
        fixture.pool.log.raiseFeatureLevel();
        fixture.jump(Duration.ofDays(1).toMillis()); // resets the attempt limits
        ashaKey = signUp("asha", "member");
        call("POST", "/v1/policy/settings", HOST, Map.of("settings", Map.of("anonymous", "off")));
    }

    @Test
    void aLinkOnlyAddsOneDeviceBeforeItExpires() {
        assertThat(add("asha", "link", "link")).isEmpty();
        assertThat(sign("link", "asha", new Statement.NewApiKey("0".repeat(64)), ""))
                .contains("only adds one device");
        assertThat(add("link", "code", "recovery_code")).contains("only adds one device");
        assertThat(remove("link", "asha")).contains("only adds one device");
        assertThat(remove("asha", "asha")).contains("only device");
        assertThat(add("link", "phone", "")).isEmpty();
        assertThat(add("link", "thief", "")).contains("only adds one device");

        assertThat(add("asha", "late", "link")).contains("remove the earlier one");
        assertThat(remove("asha", "link") + add("asha", "late", "link")).isEmpty();
        fixture.jump(DeviceLabels.LINK_VALIDITY.toMillis());
        assertThat(add("late", "thief", "")).contains("only adds one device");

        assertThat(
                        remove("asha", "late")
                                + add("phone", "stolen", "link")
                                + remove("asha", "phone"))
                .isEmpty();
        assertThat(add("stolen", "thief", "")).contains("only adds one device");
    }

    @Test
    void onlyTheHolderOfACodeLearnsItsAccountAndNoOtherAccountCanClaimIt() {
        signUp("bela", "member");
        assertThat(add("asha", "code", "recovery_code")).isEmpty();
        TestDevice code = new TestDevice("code");
        assertThat(sign("bela", "bela", new Statement.AddDevice(code.key()), "recovery_code"))
                .contains("registered already");

        assertThat(lookUp(code, code).json().at("/data/0/recovery_code").asString())
                .isEqualTo(code.key().id());
        Caller.Reply forged = lookUp(code, new TestDevice("bela"));
        assertThat(forged.status()).isEqualTo(400);
        assertThat(forged.body()).doesNotContain("asha");
    }

    @Test
    void signingInAtTheKeyLimitRevokesNoKeyOfAProgram() {
        List<String> keys = new ArrayList<>(List.of(ashaKey));
        while (keys.size() < 32) {
            keys.add(call("POST", "/v1/account/keys", ashaKey, Map.of()).get("key").asString());
        }
        for (int i = 0; i < 3; i++) {
            assertThat(signIn("asha")).isEqualTo("member");
        }
        keys.forEach(key -> call("GET", "/v1/account", key, Map.of()));
        assertThat(call("GET", "/v1/account/keys", ashaKey, Map.of()).get("data")).hasSize(33);
    }

    @Test
    void signingInKeepsARoleButNeverRestoresARevokedOne() {
        signUp("petra", "operator");
        signUp("omar", "operator");
        assertThat(signIn("omar")).isEqualTo("operator");
        revokeKeysOf("omar");
        assertThat(signIn("omar")).isEqualTo("member");

        signUp("bela", "member");
        call(
                "POST",
                "/v1/policy/settings",
                HOST,
                Map.of("settings", Map.of("votes.members_decide", "on")));
        signUp("candidate", "member");
        assertThat(signIn("candidate")).isEqualTo("member");
        revokeKeysOf("candidate");
        assertThat(signIn("candidate")).contains("only a member with a vote");
    }

    private void revokeKeysOf(String name) {
        for (JsonNode key : call("GET", "/v1/keys", HOST, Map.of()).get("data")) {
            if (key.get("account").asString().equals(name)) {
                call(
                        "DELETE",
                        "/v1/keys/" + key.get("id").asString() + "?reason=leak",
                        HOST,
                        Map.of());
            }
        }
    }

    /** Returns the new key's role, or the refusal. */
    private String signIn(String name) {
        String key = ApiKeyFormat.generate(random);
        String refusal = sign(name, name, new Statement.NewApiKey(ApiKeyFormat.hash(key)), "");
        return refusal.isEmpty()
                ? call("GET", "/v1/account", key, Map.of()).get("role").asString()
                : refusal;
    }

    private Caller.Reply lookUp(TestDevice key, TestDevice signer) {
        String signature = signer.sign(key.key().possessionText());
        return fixture.caller.send(
                "POST",
                "/v1/signing-keys/lookup",
                "none",
                Map.of("public_key", key.key().encoded(), "signature", signature));
    }

    private String add(String signer, String device, String kind) {
        return sign(signer, "asha", new Statement.AddDevice(new TestDevice(device).key()), kind);
    }

    private String remove(String signer, String device) {
        return sign(
                signer, "asha", new Statement.RemoveDevice(new TestDevice(device).key().id()), "");
    }

    /** Returns the refusal; empty if the statement was accepted. */
    private String sign(String signer, String member, Statement.Content content, String kind) {
        String text = TestDevice.nextStatement(fixture.pool.log.state(), member, content);
        Map<String, Object> body =
                Map.of(
                        "statement",
                        text,
                        "signature",
                        new TestDevice(signer).sign(text),
                        "kind",
                        kind);
        Caller.Reply reply = fixture.caller.send("POST", "/v1/statements", "none", body);
        return reply.status() == 200 ? "" : reply.body();
    }

    private String signUp(String name, String role) {
        String link =
                call("POST", "/v1/invitations", HOST, Map.of("role", role)).get("link").asString();
        Map<String, Object> body =
                Map.of(
                        "name",
                        name,
                        "secret",
                        InvitationLink.fragmentOf(link),
                        "signing_key",
                        new TestDevice(name).key().encoded());
        return call("POST", "/v1/signup", "none", body).get("key").asString();
    }

    private JsonNode call(String method, String path, String key, Map<String, Object> body) {
        Caller.Reply reply = fixture.caller.send(method, path, key, body);
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        return reply.json();
    }
}
