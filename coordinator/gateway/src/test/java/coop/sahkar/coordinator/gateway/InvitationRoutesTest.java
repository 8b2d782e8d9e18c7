package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.zxing.common.BitMatrix;
import com.google.zxing.qrcode.decoder.Decoder;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.InvitationService;
import coop.sahkar.coordinator.accounts.SignupService;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.rules.SignupRules;
import coop.sahkar.coordinator.state.rules.VoteRules;
import coop.sahkar.proto.tls.InvitationLink;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import tools.jackson.databind.JsonNode;

/** The HTTP routes for invitations, sign-up and an account's own keys. */
class InvitationRoutesTest {
    private static final String HOST = ScriptedPool.HOST_KEY;
    private static final String INVITATIONS = "/v1/invitations";

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();

    @BeforeEach
    void closeThePool() {
        fixture.pool.log.raiseFeatureLevel();
        fixture.jump(Duration.ofHours(1).toMillis()); // resets the sign-up limits
        set("anonymous", "off");
    }

    @Test
    void aLinkCreatesAnAccountAndOnlyItsHashIsStored() throws Exception {
        JsonNode invitation = ok("POST", INVITATIONS, HOST, Map.of());
        String secret = secret(invitation);
        assertThat(invitation.get("expires_at").longValue() - fixture.time.unixMillis() / 1_000)
                .isBetween(Duration.ofDays(7).toSeconds() - 600, Duration.ofDays(7).toSeconds());
        String rows =
                invitation
                        .get("qr")
                        .valueStream()
                        .map(JsonNode::asString)
                        .collect(Collectors.joining("\n"));
        assertThat(new Decoder().decode(BitMatrix.parse(rows, "1", "0")).getText())
                .isEqualTo(text(invitation, "link"));

        assertThat(text(ok("POST", "/v1/signup/check", "none", Map.of("secret", secret)), "role"))
                .isEqualTo("member");
        JsonNode account = signUp("Asha Devi", secret + ").").json();
        assertThat(text(account, "account")).isEqualTo("asha-devi");
        assertThat(
                        ok("GET", "/v1/account", text(account, "key"), Map.of())
                                .get("lends")
                                .booleanValue())
                .isTrue();

        byte[] backup = PoolBackup.write(fixture.pool.log.state(), 1);
        assertThat(PoolBackup.read(backup)).isEqualTo(fixture.pool.log.state());
        assertThat(new String(backup, StandardCharsets.ISO_8859_1))
                .doesNotContain(secret, text(account, "key"));
    }

    @Test
    void usedRevokedExpiredAndMistypedLinksAreToldApart() {
        String used = invite(HOST, 1);
        assertThat(signUp("asha", used).status()).isEqualTo(200);
        JsonNode revoked = ok("POST", INVITATIONS, HOST, Map.of());
        ok("DELETE", INVITATIONS + "/" + text(revoked, "id"), HOST, Map.of());
        String expired = invite(HOST, 1);
        fixture.jump(Duration.ofDays(7).toMillis());

        assertThat(List.of(used, secret(revoked), expired, expired.substring(1)))
                .map(secret -> code(signUp("bela", secret)))
                .containsExactly(
                        "invitation_used",
                        "invitation_revoked",
                        "invitation_expired",
                        "invitation_unknown");
        assertThat(ok("GET", INVITATIONS, HOST, Map.of()).findValuesAsString("state"))
                .containsExactlyInAnyOrder("used", "revoked", "expired");
    }

    @Test
    void concurrentSignUpsCannotExceedTheUses() {
        String secret = invite(HOST, 2);
        assertThat(
                        IntStream.range(0, 8)
                                .parallel()
                                .filter(i -> signUp("asha" + i, secret).status() == 200)
                                .count())
                .isEqualTo(2);
        assertThat(fixture.pool.log.state().accounts().accounts()).hasSize(2);
    }

    @Test
    void existingAndReservedNamesAreRefusedWithoutUsingTheLink() {
        ok("POST", "/v1/keys", HOST, Map.of("account", "Asha.Devi"));
        fixture.pool.log.propose(
                new RegisterWorker(
                        new WorkerRecord("w1", "h:1", "", "", 1, 1, 1, 1, "chitra", "")));
        String secret = invite(HOST, 1);
        assertThat(List.of("asha devi", "Chitra", "Commons", "operator-of-the-host", "admin"))
                .allMatch(name -> code(signUp(name, secret)).equals("name_taken"));
        assertThat(List.of("", "worker/w1", "10.0.0.1", "<b>", "\uD83D\uDE00", "a".repeat(41)))
                .allMatch(name -> code(signUp(name, secret)).equals("name_invalid"));
        assertThat(signUp("bela", secret).status()).isEqualTo(200);
    }

    @Test
    void routesWithoutAKeyTakeOnlySmallBodies() {
        String body = "{\"padding\":\"%s\"}".formatted("x".repeat(8_192));
        for (String path :
                List.of(
                        "/v1/signup",
                        "/v1/signup/check",
                        "/v1/statements",
                        "/v1/signing-keys/lookup")) {
            assertThat(fixture.caller.post(path, body).status()).as(path).isEqualTo(413);
        }
    }

    @Test
    void guessingIsRateLimited() {
        String secret = invite(HOST, 1);
        for (int i = 0; i < SignupService.MAX_FAILURES_PER_HOUR; i++) {
            assertThat(signUp("asha", "guess" + i).status()).isEqualTo(404);
        }
        assertThat(signUp("asha", secret).status()).isEqualTo(429);
        fixture.jump(Duration.ofHours(1).toMillis());
        assertThat(signUp("asha", secret).status()).isEqualTo(200);
    }

    @Test
    void openSignUpIsRateLimitedAndItsAccountsNeitherVoteNorInvite() {
        assertThat(code(signUp("asha", ""))).isEqualTo("signup_closed");
        set("signup.open", "on");
        set("members_invite", "on");
        String first = text(signUp("asha", "").json(), "key");
        String second = text(ok("POST", "/v1/account/keys", first, Map.of()), "key");
        assertThat(send("POST", INVITATIONS, second, Map.of()).status()).isEqualTo(403);
        assertThat(send("POST", "/v1/join-tokens", second, Map.of()).status()).isEqualTo(403);
        assertThat(VoteRules.members(fixture.pool.log.state())).isEmpty();
        for (int i = 1; i < SignupService.MAX_GUESTS_PER_HOUR; i++) {
            assertThat(signUp("bela" + i, "").status()).isEqualTo(200);
        }
        assertThat(signUp("chitra", "").status()).isEqualTo(429);
    }

    @Test
    void aGuestCreatesOnlyAFewKeysPerHour() {
        set("signup.open", "on");
        String key = text(signUp("asha", "").json(), "key");
        for (int i = 0; i < AccountService.MAX_GUEST_KEYS_PER_HOUR; i++) {
            ok("POST", "/v1/account/keys", key, Map.of());
        }
        assertThat(send("POST", "/v1/account/keys", key, Map.of()).status()).isEqualTo(429);
        fixture.jump(Duration.ofHours(1).toMillis());
        ok("POST", "/v1/account/keys", key, Map.of());
    }

    @Test
    void membersInviteWithinLimitsAndOnlyWhileThePolicyAllowsIt() {
        String asha = text(signUp("asha", invite(HOST, 1)).json(), "key");
        assertThat(send("POST", INVITATIONS, asha, Map.of()).status()).isEqualTo(403);
        set("members_invite", "on");
        assertThat(send("POST", INVITATIONS, asha, Map.of("role", "operator")).status())
                .isEqualTo(403);
        String secret = invite(asha, SignupRules.MAX_MEMBER_PLACES);
        assertThat(send("POST", INVITATIONS, asha, Map.of()).body()).contains("at most 10 people");
        String operators = text(ok("POST", INVITATIONS, HOST, Map.of()), "id");
        assertThat(send("DELETE", INVITATIONS + "/" + operators, asha, Map.of()).status())
                .isEqualTo(400);
        assertThat(ok("GET", INVITATIONS, asha, Map.of()).findValuesAsString("created_by"))
                .containsExactly("asha");
        set("members_invite", "off");
        assertThat(code(signUp("bela", secret))).isEqualTo("invitation_revoked");
    }

    @Test
    void aMemberCannotGrowTheRecordWithEndlessInvitations() {
        String asha = text(signUp("asha", invite(HOST, 1)).json(), "key");
        set("members_invite", "on");
        for (int i = 0; i < InvitationService.MAX_PER_MEMBER_AND_DAY; i++) {
            String id = text(ok("POST", INVITATIONS, asha, Map.of()), "id");
            ok("DELETE", INVITATIONS + "/" + id, asha, Map.of());
        }

        assertThat(send("POST", INVITATIONS, asha, Map.of()).status()).isEqualTo(429);
    }

    @Test
    void allFounderLinksEndWithTheFirstOperator() {
        String first = fixture.pool.invitations().createFounderLink("http://h:1").orElseThrow();
        String second = fixture.pool.invitations().createFounderLink("http://h:1").orElseThrow();
        assertThat(text(signUp("admin", first).json(), "role")).isEqualTo("operator");
        assertThat(code(signUp("bela", second))).isEqualTo("invitation_used");
        assertThat(fixture.pool.invitations().createFounderLink("http://h:1")).isEmpty();
    }

    @Test
    void anAccountManagesOnlyItsOwnKeysAndKeepsTheLastOne() {
        String secret = invite(HOST, 2);
        String asha = text(signUp("asha", secret).json(), "key");
        String bela = text(signUp("bela", secret).json(), "key");
        String path = "/v1/account/keys";
        String added = path + "/" + text(ok("POST", path, asha, Map.of("label", "laptop")), "id");
        JsonNode keys = ok("GET", path, asha, Map.of()).get("data");
        assertThat(keys)
                .hasSize(2)
                .allMatch(key ->
                        key.get("current").booleanValue() != text(key, "label").equals("laptop"));
        assertThat(send("DELETE", added, bela, Map.of()).status()).isEqualTo(404);
        ok("DELETE", added, asha, Map.of());
        String last = path + "/" + ok("GET", path, asha, Map.of()).at("/data/0/id").stringValue();
        assertThat(code(send("DELETE", last, asha, Map.of()))).isEqualTo("last_key");
        assertThat(code(send("POST", "/v1/account/machines", asha, Map.of()))).isEqualTo("no_tls");
    }

    @Test
    void theProfileIsPublicAndKeepsItsText() {
        set("about.name", " 1,000 ");
        set("about.description", "None");
        JsonNode about = ok("GET", "/v1/about", "none", Map.of());
        assertThat(List.of(text(about, "name"), text(about, "description")))
                .containsExactly("1,000", "None");
        assertThat(about.get("key_required").booleanValue()).isTrue();
        assertThat(
                        send(
                                        "POST",
                                        "/v1/policy/settings",
                                        HOST,
                                        Map.of("settings", Map.of("about.name", "a\nb")))
                                .body())
                .contains("one line");
    }

    private void set(String name, String value) {
        ok("POST", "/v1/policy/settings", HOST, Map.of("settings", Map.of(name, value)));
    }

    private String invite(String key, int uses) {
        return secret(ok("POST", INVITATIONS, key, Map.of("uses", uses)));
    }

    private Caller.Reply signUp(String name, String secret) {
        return send("POST", "/v1/signup", "none", Map.of("name", name, "secret", secret));
    }

    private static String secret(JsonNode invitation) {
        return InvitationLink.parse(text(invitation, "link")).fragment();
    }

    private static String text(JsonNode json, String field) {
        return json.required(field).stringValue();
    }

    private static String code(Caller.Reply reply) {
        return reply.json().at("/error/code").asString("");
    }

    private JsonNode ok(String method, String path, String key, Map<String, Object> body) {
        Caller.Reply reply = send(method, path, key, body);
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        return reply.json();
    }

    private Caller.Reply send(String method, String path, String key, Map<String, Object> body) {
        return fixture.caller.send(method, path, key, body);
    }
}
