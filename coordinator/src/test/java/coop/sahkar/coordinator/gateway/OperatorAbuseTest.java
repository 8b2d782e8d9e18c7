package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.accounts.ApiKeyFormat;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.TestDevice;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.rules.RecordRules;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.Statement;
import coop.sahkar.governance.vote.Statement.Ballot;
import coop.sahkar.proto.record.Merkle;
import coop.sahkar.proto.tls.InvitationLink;
import coop.sahkar.proto.tls.Role;
import java.nio.charset.StandardCharsets;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import tools.jackson.databind.JsonNode;

/** What an operator tries against five members, over HTTP, and what the members can do about it. */
class OperatorAbuseTest {
    private static final String HOST = ScriptedPool.HOST_KEY;
    private static final String PRICE = "ledger.answer_price_micros";
    private static final String DECIDE = "votes.members_decide";
    private static final String OPERATOR = "omar";

    /** The others have signing keys. */
    private static final String UNSIGNED = "dev";

    private static final List<String> MAJORITY = List.of("asha", "bela", "chen");

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Map<String, String> keys = new TreeMap<>();

    @BeforeEach
    void foundAPoolOfFive() {
        fixture.pool.log.raiseFeatureLevel();
        fixture.jump(Duration.ofDays(1).toMillis()); // resets the attempt limits
        set(HOST, "anonymous", "off");
        signUp(OPERATOR, invite("operator"));
        MAJORITY.forEach(name -> signUp(name, invite("member")));
        keys.put(UNSIGNED, issueKey(UNSIGNED, ""));
    }

    @Test
    void aKeyIssuedForAMemberNeitherVotesNorProposesNorRegistersADevice() {
        String id = proposePrice(5);
        ok(unsignedVote(key(UNSIGNED), id, true));
        ok(vote("asha", id, true));

        for (String victim : List.of(UNSIGNED, "asha")) {
            String issued = issueKey(victim, "");
            String derived = text(ok(post("/v1/account/keys", issued, Map.of())), "key");
            for (String key : List.of(issued, derived)) {
                assertThat(refusal(unsignedVote(key, id, false)))
                        .contains("neither votes nor proposes");
                assertThat(
                                refusal(
                                        post(
                                                "/v1/proposals",
                                                key,
                                                Map.of("why", "x", "changes", Map.of(PRICE, "1")))))
                        .contains("neither votes nor proposes");
                assertThat(refusal(register(key, "thief", false)))
                        .contains("sahkar member replace");
            }
        }
        assertThat(refusal(unsignedVote(key("asha"), id, false)))
                .contains("only a signed ballot counts");
        assertThat(tally(id)).isEqualTo("open 2:0 of 5");
    }

    @Test
    void aBallotCannotBeReplayedAlteredOrMoved() {
        String id = proposePrice(5);
        String other = proposePrice(6);
        String no = statement("asha", ballot(id, false));
        String signature = new TestDevice("asha").sign(no);
        ok(submit(no, signature));
        ok(vote("asha", id, true));
        String next = statement("asha", ballot(id, false));

        assertThat(refusal(submit(no, signature))).contains("was used or overtaken");
        for (String forged :
                List.of(
                        next,
                        no.replace(" no", " yes"),
                        no.replace(id, other),
                        no.replace(" asha ", " bela "))) {
            assertThat(refusal(submit(forged, signature))).contains("no signing key of");
        }
        assertThat(refusal(submit(next, new TestDevice(OPERATOR).sign(next))))
                .contains("no signing key of asha");
        assertThat(
                        refusal(
                                sign(
                                        "asha",
                                        "asha",
                                        new Ballot(other, ballot(id, false).entryHash(), false))))
                .contains("signed for another proposal");
        String elsewhere = next.replace(state().governance().poolId(), "0".repeat(64));
        assertThat(refusal(submit(elsewhere, new TestDevice("asha").sign(elsewhere))))
                .contains("another pool");
        assertThat(List.of(tally(id), tally(other)))
                .containsExactly("open 1:0 of 5", "open 0:0 of 5");
    }

    @Test
    void accountsThatAnOperatorCreatesUseTheApiButDoNotVote() {
        set(key(OPERATOR), DECIDE, "on");
        List<String> puppets =
                IntStream.range(0, 6).mapToObj(i -> issueKey("puppet" + i, "")).toList();
        signUp("invited", invite("member"));
        String id =
                text(
                        ok(
                                post(
                                        "/v1/proposals",
                                        key(OPERATOR),
                                        Map.of("why", "x", "changes", Map.of(DECIDE, "off")))),
                        "id");
        ok(vote(OPERATOR, id, true));

        for (String puppet : puppets) {
            assertThat(ok(send("GET", "/v1/account", puppet)).get("votes").booleanValue())
                    .isFalse();
            assertThat(refusal(unsignedVote(puppet, id, true))).contains("who were members");
        }
        assertThat(refusal(vote("invited", id, true))).contains("who were members");
        fixture.jump(Duration.ofDays(3).toMillis());
        assertThat(close(id)).isEqualTo("no_quorum 1:0 of 5");
        assertThat(state().membersGovern()).isTrue();
    }

    @Test
    void anAdmittedMemberVotesOnlyOnLaterProposals() {
        set(HOST, DECIDE, "on");
        signUp("esha", invite("member"));
        String earlier = proposePrice(5);
        adopt("admit", " Esha, ");

        assertThat(refusal(vote("esha", earlier, true))).contains("who were members");
        String later = proposePrice(6);
        ok(vote("esha", later, true));
        assertThat(List.of(tally(earlier), tally(later)))
                .containsExactly("open 0:0 of 5", "open 1:0 of 6");
    }

    @Test
    void revokingKeysNeitherShrinksTheElectorateNorSilencesAMember() {
        set(HOST, DECIDE, "on");
        String id = propose("recall", OPERATOR);
        assertThat(refusal(revokeKeyOf("asha", key(OPERATOR), ""))).contains("give a reason");
        MAJORITY.forEach(name -> ok(revokeKeyOf(name, key(OPERATOR), "?reason=a+leak")));

        String recovered = ApiKeyFormat.generate(new SecureRandom());
        ok(sign("asha", "asha", new Statement.NewApiKey(ApiKeyFormat.hash(recovered))));
        assertThat(text(ok(send("GET", "/v1/account", recovered)), "role")).isEqualTo("member");
        MAJORITY.forEach(name -> ok(vote(name, id, true)));

        assertThat(close(id)).isEqualTo("adopted 3:0 of 5");
        assertThat(state().accounts().operators()).isEmpty();
        assertThat(String.join("", entries()))
                .contains("\"by\":\"omar\",\"reason\":\"a leak\"")
                .doesNotContain(
                        ApiKeyFormat.hash(recovered),
                        ApiKeyFormat.hash(key("bela")),
                        ApiKeyFormat.PREFIX);
    }

    @Test
    void whatAnIssuedKeyDoesToItsAccountIsRecorded() {
        ok(revokeKeyOf("asha", issueKey("asha", ""), ""));

        assertThat(entries().getLast())
                .contains("\"by\":\"asha\",\"key_issued_by\":\"omar\"", "revoke_key");
    }

    @Test
    void onlyAVoteMakesAnOperatorAndARecallLeavesNoBackDoor() {
        String oldInvitation = invite("operator");
        String stashed = issueKey("asha", "operator");
        set(HOST, DECIDE, "on");
        assertThat(
                        refusal(
                                post(
                                        "/v1/keys",
                                        key(OPERATOR),
                                        Map.of("account", "puppet", "role", "operator"))))
                .contains("appoint its operators");
        assertThat(refusal(post("/v1/invitations", HOST, Map.of("role", "operator"))))
                .contains("appoint its operators");
        adopt("recall", OPERATOR);
        signUp("puppet", oldInvitation);

        for (String key : List.of(key(OPERATOR), stashed, key("puppet"))) {
            assertThat(text(ok(send("GET", "/v1/account", key)), "role")).isEqualTo("member");
        }
        assertThat(refusal(post("/v1/keys", key(OPERATOR), Map.of("role", "operator"))))
                .contains("Only an operator");
        assertThat(refusal(post("/v1/keys", HOST, Map.of("account", OPERATOR, "role", "operator"))))
                .contains("appoint its operators");

        adopt("appoint", "asha");
        assertThat(text(ok(send("GET", "/v1/account", key("asha"))), "role")).isEqualTo("operator");
        assertThat(text(ok(send("GET", "/v1/account", stashed)), "role")).isEqualTo("member");
    }

    @Test
    void anAdoptedSettingCannotBeUndoneWithoutATrace() {
        String id = proposePrice(5);
        MAJORITY.forEach(name -> ok(vote(name, id, true)));
        close(id);
        Map<String, Object> undo = Map.of("settings", Map.of(PRICE, "10"));

        assertThat(refusal(post("/v1/policy/settings", key(OPERATOR), undo)))
                .contains("the members chose", id);
        ok(post("/v1/policy/settings?reason=it+was+too+cheap", key(OPERATOR), undo));
        int entry = proposal(id).get("overridden_at").intValue();
        assertThat(entries().get(entry)).contains("omar", "it was too cheap", id);

        adopt("overturn", "#" + entry);
        assertThat(state().settings().all()).containsEntry(PRICE, "5");
    }

    @Test
    void membersOverturnEachEmergencyPower() {
        fixture.pool.log.propose(new Command.RegisterWorker(Fixtures.worker("w1", 1, 1)));
        fixture.pool.log.propose(
                new Command.EnrolNode(
                        new NodeRecord(Role.WORKER, "w1", 7, new Encoded(new byte[] {1}), 1), ""));
        set(HOST, "tiers.slow.requests_per_minute", "1");
        set(HOST, DECIDE, "on");
        PoolState before = state();

        overturn(
                "exclude_worker",
                () ->
                        ok(
                                post(
                                        "/v1/workers/w1/exclusion",
                                        key(OPERATOR),
                                        Map.of("reason", "slow"))));
        overturn("revoke_key", () -> ok(revokeKeyOf(UNSIGNED, key(OPERATOR), "?reason=leak")));
        overturn(
                "revoke_node",
                () -> fixture.pool.log.propose(new Command.RevokeNode(Role.WORKER, "w1", 1, 2)));
        assertThat(state().members()).isEqualTo(before.members());
        assertThat(state().accounts()).isEqualTo(before.accounts());

        overturn(
                "change_tier",
                () ->
                        ok(
                                post(
                                        "/v1/keys?reason=abuse",
                                        key(OPERATOR),
                                        Map.of("account", "bela", "tier", "slow"))));
        assertThat(state().accounts().accounts()).isEqualTo(before.accounts().accounts());
    }

    @Test
    void overturningAContextLengthRestoresTheOneBefore() {
        ModelManifest model = Fixtures.model("m", 4);
        fixture.pool.log.propose(new Command.PublishModel(model, List.of("http://h/f"), 0, 1));
        for (int before : new int[] {0, 200}) {
            fixture.pool.log.propose(new Command.SetContextLength(model.id(), before));

            overturn(
                    "context_length",
                    () -> fixture.pool.log.propose(new Command.SetContextLength(model.id(), 100)));

            assertThat(state().models().values())
                    .singleElement()
                    .returns(before, ModelRecord::contextTokens);
        }
    }

    @Test
    void overturningANewTierRemovesIt() {
        Map<String, String> before = state().settings().all();

        overturn("policy", () -> set(key(OPERATOR), "tiers.friends.tokens_per_day", "9"));

        assertThat(state().settings().all()).isEqualTo(before);
    }

    @Test
    void onlyAVotePublishesOrWithdrawsAModel() {
        set(HOST, DECIDE, "on");
        ModelManifest model = Fixtures.model("m", 4);
        Command publish = new Command.PublishModel(model, List.of("http://h/f"), 0, 1);
        assertThat(fixture.pool.log.propose(publish).orElseThrow().message())
                .contains("--publish " + model.id());

        adopt("publish", model.id());
        assertThat(fixture.pool.log.propose(publish)).isEmpty();
        assertThat(state().governance().approvedModels()).isEmpty();
        assertThat(fixture.pool.log.propose(publish)).as("serving it again").isEmpty();
        assertThat(
                        fixture.pool
                                .log
                                .propose(
                                        new Command.PublishModel(
                                                model, List.of("http://h/f"), 4, 1))
                                .orElseThrow()
                                .message())
                .contains("more stages");
        assertThat(refusal(open("publish", "qwen"))).contains("hf.co/USER/REPO");
        assertThat(
                        refusal(
                                post(
                                        "/v1/models/m/withdrawal",
                                        key(OPERATOR),
                                        Map.of("in_seconds", 99_999_999))))
                .contains("choose its models");

        adopt("withdraw", "m");
        assertThat(state().modelsNamed("m").getFirst().withdrawnAtMillis())
                .isGreaterThanOrEqualTo(fixture.time.unixMillis());
    }

    @Test
    void anExpelledMemberLosesKeysAndVote() {
        set(HOST, DECIDE, "on");
        String open = proposePrice(5);
        adopt("expel", OPERATOR);

        assertThat(send("GET", "/v1/account", key(OPERATOR)).status()).isEqualTo(401);
        assertThat(refusal(vote(OPERATOR, open, true))).contains("who were members");
        assertThat(refusal(sign(OPERATOR, OPERATOR, new Statement.NewApiKey("0".repeat(64)))))
                .contains("only a member with a vote");
        assertThat(ok(send("GET", "/v1/members", key("asha"))).findValuesAsString("name"))
                .containsExactly("asha", "bela", "chen", UNSIGNED);
    }

    @Test
    void anySignatureOrAVoteStopsAKeyReplacement() {
        String issued = issueKey("asha", "");
        assertThat(ok(register(issued, "thief", true)).at("/replacement/device").stringValue())
                .isEqualTo(new TestDevice("thief").key().id());
        ok(vote("asha", proposePrice(5), true));
        ok(register(issueKey(UNSIGNED, ""), "thief", true));
        adopt("overturn", Integer.toString(entries().size() - 1));

        fixture.jump(Member.REPLACEMENT_WAIT.toMillis());
        assertThat(RecordRules.isDue(state(), fixture.time.unixMillis())).isFalse();
    }

    @Test
    void aReplacedKeyWorksAfterTheWaitAndChangesNoEarlierBallot() {
        set(HOST, "votes.open_minutes", "20000");
        String earlier = proposePrice(5);
        ok(vote("asha", earlier, true));
        ok(register(issueKey("asha", ""), "new phone", true));

        advance(Member.REPLACEMENT_WAIT.minusMinutes(1));
        assertThat(refusal(sign("new phone", "asha", ballot(earlier, false))))
                .contains("no signing key");
        advance(Duration.ofMinutes(1));
        assertThat(refusal(sign("new phone", "asha", ballot(earlier, false))))
                .contains("before this member's signing key was replaced");

        String later = proposePrice(6);
        assertThat(refusal(vote("asha", later, true))).contains("no signing key");
        ok(sign("new phone", "asha", ballot(later, true)));
    }

    @Test
    void aRegisteredDeviceApprovesAndRemovesOthers() {
        SigningKey laptop = new TestDevice("laptop").key();
        Statement.Content removeFirst =
                new Statement.RemoveDevice(new TestDevice("asha").key().id());
        assertThat(refusal(register(key("asha"), "laptop", false)))
                .contains("approve the new device");
        assertThat(refusal(sign("asha", "asha", removeFirst))).contains("only device");

        ok(sign("asha", "asha", new Statement.AddDevice(laptop)));
        ok(sign("laptop", "asha", removeFirst));

        assertThat(ok(send("GET", "/v1/account/signing-keys", key("asha"))).get("devices"))
                .map(JsonNode::stringValue)
                .containsExactly(laptop.id());
        assertThat(PoolBackup.read(PoolBackup.write(state(), 1))).isEqualTo(state());
    }

    @Test
    void malformedInputIsRefusedWithItsFormat() {
        assertThat(refusal(submit("yes", "x"))).contains("a statement has the form");
        assertThat(
                        refusal(
                                submit(
                                        statement("asha", new Statement.CancelReplacement())
                                                + " now",
                                        "x")))
                .contains("a statement ends in");
        assertThat(
                        refusal(
                                post(
                                        "/v1/account/signing-keys",
                                        key(UNSIGNED),
                                        Map.of("public_key", "abc"))))
                .contains("P-256");
        assertThat(refusal(open("elect", "asha"))).contains("appoint, recall");
        assertThat(refusal(open("admit", "nobody"))).contains("no account is called nobody");
        assertThat(refusal(open("recall", "bela"))).contains("bela is not an operator");
        assertThat(refusal(open("expel", ""))).contains("names its subject");
        assertThat(refusal(open("overturn", "9999"))).contains("no entry 9999");
        assertThat(refusal(open("overturn", "0"))).contains("not an operator's action");
    }

    private void overturn(String action, Runnable operator) {
        int entry = entries().size();
        operator.run();
        assertThat(entries().get(entry)).contains("\"action\":\"%s\"".formatted(action));
        adopt("overturn", Integer.toString(entry));
    }

    private void adopt(String kind, String subject) {
        String id = propose(kind, subject);
        MAJORITY.forEach(name -> ok(vote(name, id, true)));
        assertThat(close(id)).startsWith("adopted 3:0");
    }

    private void advance(Duration duration) {
        fixture.jump(duration.toMillis());
        fixture.pool.log.propose(new Command.AdvanceRecord(fixture.time.unixMillis()));
    }

    private String close(String id) {
        assertThat(
                        fixture.pool.log.propose(
                                new Command.CloseProposal(id, fixture.time.unixMillis())))
                .isEmpty();
        return tally(id);
    }

    private String tally(String id) {
        JsonNode json = proposal(id);
        return "%s %s:%s of %s"
                .formatted(
                        text(json, "outcome"),
                        json.get("yes"),
                        json.get("no"),
                        json.get("members"));
    }

    private JsonNode proposal(String id) {
        return ok(send("GET", "/v1/proposals", HOST))
                .get("data")
                .valueStream()
                .filter(json -> text(json, "id").equals(id))
                .findFirst()
                .orElseThrow();
    }

    private String proposePrice(int price) {
        return text(
                ok(
                        post(
                                "/v1/proposals",
                                key("bela"),
                                Map.of("why", "fairer", "changes", Map.of(PRICE, "" + price)))),
                "id");
    }

    private String propose(String kind, String subject) {
        return text(ok(open(kind, subject)), "id");
    }

    private Caller.Reply open(String kind, String subject) {
        return post(
                "/v1/proposals",
                key("chen"),
                Map.of("why", "it is time", "kind", kind, "subject", subject));
    }

    private Ballot ballot(String id, boolean inFavour) {
        byte[] entry = text(proposal(id), "record_entry").getBytes(StandardCharsets.UTF_8);
        return new Ballot(id, HexFormat.of().formatHex(Merkle.leafHash(entry)), inFavour);
    }

    private Caller.Reply vote(String member, String id, boolean inFavour) {
        return sign(member, member, ballot(id, inFavour));
    }

    private Caller.Reply unsignedVote(String key, String id, boolean inFavour) {
        return post("/v1/proposals/" + id + "/vote", key, Map.of("in_favour", inFavour));
    }

    private String statement(String member, Statement.Content content) {
        return TestDevice.nextStatement(state(), member, content);
    }

    private Caller.Reply sign(String device, String member, Statement.Content content) {
        String text = statement(member, content);
        return submit(text, new TestDevice(device).sign(text));
    }

    private Caller.Reply submit(String statement, String signature) {
        return post(
                "/v1/statements", "none", Map.of("statement", statement, "signature", signature));
    }

    private Caller.Reply register(String key, String device, boolean replace) {
        return post(
                "/v1/account/signing-keys",
                key,
                Map.of("public_key", new TestDevice(device).key().encoded(), "replace", replace));
    }

    private Caller.Reply revokeKeyOf(String member, String callerKey, String query) {
        String id =
                Objects.requireNonNull(
                                state().accounts().keys().get(ApiKeyFormat.hash(key(member))))
                        .id();
        return send("DELETE", "/v1/keys/" + id + query, callerKey);
    }

    private String issueKey(String account, String role) {
        return text(
                ok(post("/v1/keys", key(OPERATOR), Map.of("account", account, "role", role))),
                "secret");
    }

    private String invite(String role) {
        return InvitationLink.parse(
                        text(ok(post("/v1/invitations", HOST, Map.of("role", role))), "link"))
                .fragment();
    }

    private void signUp(String name, String secret) {
        keys.put(
                name,
                text(
                        ok(
                                post(
                                        "/v1/signup",
                                        "none",
                                        Map.of(
                                                "name",
                                                name,
                                                "secret",
                                                secret,
                                                "signing_key",
                                                new TestDevice(name).key().encoded()))),
                        "key"));
    }

    private void set(String key, String name, String value) {
        ok(post("/v1/policy/settings", key, Map.of("settings", Map.of(name, value))));
    }

    private List<String> entries() {
        return IntStream.range(0, state().governance().record().size())
                .mapToObj(state().governance().record()::entry)
                .toList();
    }

    private PoolState state() {
        return fixture.pool.log.state();
    }

    private String key(String member) {
        return Objects.requireNonNull(keys.get(member));
    }

    private Caller.Reply post(String path, String key, Map<String, Object> body) {
        return fixture.caller.send("POST", path, key, body);
    }

    private Caller.Reply send(String method, String path, String key) {
        return fixture.caller.send(method, path, key, Map.of());
    }

    private static JsonNode ok(Caller.Reply reply) {
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        return reply.json();
    }

    private static String refusal(Caller.Reply reply) {
        assertThat(reply.status()).as(reply.body()).isBetween(400, 499);
        return reply.json().at("/error/message").stringValue();
    }

    private static String text(JsonNode json, String field) {
        return json.required(field).stringValue();
    }
}
