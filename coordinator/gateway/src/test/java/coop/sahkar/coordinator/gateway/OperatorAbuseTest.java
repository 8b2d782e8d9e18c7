package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.accounts.MemberService;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.TestDevice;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.rules.RecordRules;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.vote.KeyApproval;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.Statement;
import coop.sahkar.governance.vote.Statement.Ballot;
import coop.sahkar.proto.record.Merkle;
import coop.sahkar.proto.tls.InvitationLink;
import coop.sahkar.proto.tls.Role;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.JsonNode;

/** What an operator tries against five members, over HTTP, and what the members can do about it. */
class OperatorAbuseTest {
    private static final String HOST = ScriptedPool.HOST_KEY;
    private static final String PRICE = "ledger.answer_price_micros";
    private static final String DECIDE = "votes.members_decide";
    private static final String OPERATOR = "omar";
    private static final String REVOKED = "revoked";

    /** The others have signing keys. */
    private static final String UNSIGNED = "dev";

    private static final List<String> MAJORITY = List.of("asha", "bela", "chen");

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Map<String, String> keys = new TreeMap<>();

    @BeforeEach
    void foundAPoolOfFive() {
        found(FeatureLevel.SUPPORTED, MAJORITY);
        keys.put(UNSIGNED, issueKey(UNSIGNED, ""));
    }

    private void found(int level, List<String> members) {
        fixture.pool.log.reset();
        fixture.pool.log.propose(
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord("c1", "c1:1", FeatureLevel.SUPPORTED, "k1")));
        fixture.pool.log.propose(new Command.RaiseLevel(level));
        fixture.jump(Duration.ofDays(1).toMillis()); // resets the attempt limits
        set(HOST, "anonymous", "off");
        signUp(OPERATOR, invite("operator"));
        members.forEach(name -> signUp(name, invite("member")));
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

        String recovered = recover("asha");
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

        for (String key : List.of(key(OPERATOR), key("puppet"))) {
            assertThat(text(ok(send("GET", "/v1/account", key)), "role")).isEqualTo("member");
        }
        assertThat(refusal(post("/v1/keys", key(OPERATOR), Map.of("role", "operator"))))
                .contains("Only an operator");
        assertThat(refusal(post("/v1/keys", HOST, Map.of("account", OPERATOR, "role", "operator"))))
                .contains("appoint its operators");

        adopt("appoint", "asha");
        assertThat(text(ok(send("GET", "/v1/account", key("asha"))), "role")).isEqualTo("operator");
        assertThat(role(stashed)).isEqualTo(REVOKED);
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
        ok(register(key("asha"), "new phone", true));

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
    void aReplacementWithAnotherAccountsKeyNeverCompletesByItself() {
        String issued = issueKey("asha", "");
        ok(register(derive(derive(issued)), "thief", true));
        ok(register(issueKey(HOST, "bela", ""), "thief", true));
        ok(revokeKeyOf("chen", key(OPERATOR), ""));
        ok(register(issueKey("chen", ""), "thief", true));
        ok(register(key(UNSIGNED), UNSIGNED, false));
        ok(register(key(UNSIGNED), "thief", true)); // omar has seen this first key

        advance(Duration.ofDays(365));

        for (String victim : List.of("asha", "bela", "chen", UNSIGNED)) {
            assertThat(signs("thief", victim)).as(victim).isFalse();
        }
        assertThat(ok(send("GET", "/v1/members", HOST)).findValues("needs_approval"))
                .hasSize(4)
                .allMatch(JsonNode::booleanValue);
        assertThat(refusal(sign("thief", "asha", new Statement.NewApiKey("0".repeat(64)))))
                .contains("no signing key");
        assertThat(PoolBackup.read(PoolBackup.write(state(), 1))).isEqualTo(state());
    }

    @Test
    void theMembersOwnRequestOverridesAnIssuedKeysAndIsNeverOverridden() {
        String issued = issueKey("asha", "");
        ok(register(issued, "thief", true));
        ok(register(key("asha"), "new phone", true));

        for (String key : List.of(issued, derive(issued), issueKey(HOST, "asha", ""))) {
            assertThat(refusal(register(key, "thief", true))).contains("cannot override it");
            assertThat(refusal(register(key, "thief", false))).contains("has a signing key");
        }
        ok(revokeKeyOf("asha", key(OPERATOR), ""));
        adopt("recall", OPERATOR, List.of("bela", "chen", UNSIGNED));
        advance(Member.REPLACEMENT_WAIT);

        assertThat(signs("new phone", "asha")).isTrue();
    }

    @Test
    void aFirstKeysRequestOverridesAnIssuedKeysButNoOther() {
        String issued = issueKey(UNSIGNED, "");
        ok(register(issued, "thief", true));
        ok(register(key(UNSIGNED), "new phone", true));

        assertThat(refusal(register(issued, "thief", true))).contains("cannot override it");
        assertThat(refusal(register(key(UNSIGNED), "thief", true))).contains("cannot override it");
    }

    @Test
    void theOtherMembersApproveAReplacementWhichStillWaits() {
        set(HOST, DECIDE, "on");
        ok(register(issueKey("asha", ""), "new phone", true));
        String id = propose("approve_key", "Asha");
        assertThat(text(proposal(id), "subject"))
                .isEqualTo("asha:" + new TestDevice("new phone").key().id());
        assertThat(refusal(vote(OPERATOR, id, true))).contains("has no vote on");
        assertThat(refusal(vote("asha", id, true))).contains("has no vote on");

        assertThat(decide(id, List.of("bela", "chen"))).isEqualTo("adopted 2:0 of 3");
        advance(Member.REPLACEMENT_WAIT.minusMinutes(1));
        assertThat(signs("new phone", "asha")).isFalse();
        advance(Duration.ofMinutes(1));
        assertThat(signs("new phone", "asha")).isTrue();
    }

    @Test
    void anApprovalIsForOneRequestAndARejectionCancelsIt() {
        set(HOST, DECIDE, "on");
        String issued = issueKey("asha", "");
        ok(register(issued, "new phone", true));
        assertThat(refusal(open("approve_key", "asha:" + new TestDevice("thief").key().id())))
                .contains("no such key replacement");
        String earlier = propose("approve_key", "asha");
        assertThat(refusal(register(issued, "thief", true))).contains("cannot override it");
        ok(sign("asha", "asha", new Statement.CancelReplacement()));
        ok(register(issued, "new phone", true));

        assertThat(decide(earlier, List.of("bela", "chen"))).startsWith("impossible");
        String id = propose("approve_key", "asha");
        List.of("bela", "chen").forEach(name -> ok(vote(name, id, false)));
        assertThat(close(id)).startsWith("rejected");
        assertThat(refusal(open("approve_key", "asha"))).contains("no such key replacement");
    }

    @Test
    void anOperatorsNewAccountsAndVotingRulesDoNotApproveAReplacement() {
        for (String rule : List.of("votes.quorum_percent", "votes.quorum_scale")) {
            set(key(OPERATOR), rule, "0");
        }
        List<String> puppets = IntStream.range(0, 8).mapToObj(i -> "puppet" + i).toList();
        puppets.forEach(name -> signUp(name, invite("member")));
        ok(register(issueKey("asha", ""), "thief", true));
        String id = propose("approve_key", "asha");
        puppets.forEach(name -> ok(vote(name, id, true)));

        advance(Member.REPLACEMENT_WAIT);
        assertThat(close(id)).isEqualTo("no_quorum 8:0 of 11");
        advance(Member.REPLACEMENT_WAIT);
        assertThat(signs("thief", "asha")).isFalse();
    }

    @Test
    void onlyEstablishedMembersApproveAndOneObjectionIsEnough() {
        advance(KeyApproval.MIN_MEMBERSHIP);
        signUp("puppet", invite("member"));
        ok(register(issueKey("asha", ""), "new phone", true));
        String approved = propose("approve_key", "asha");
        String opposed = propose("approve_key", "asha");
        assertThat(refusal(vote("puppet", approved, true))).contains("has no vote on");
        for (String id : List.of(approved, opposed)) {
            List.of("bela", "chen").forEach(name -> ok(vote(name, id, true)));
        }
        ok(unsignedVote(key(UNSIGNED), opposed, false));

        advance(Duration.ofDays(3));
        assertThat(close(approved)).isEqualTo("adopted 2:0 of 3");
        assertThat(close(opposed)).isEqualTo("rejected 2:1 of 3");
    }

    @Test
    void anOperatorCannotExcludeAMemberByIssuingThroughTheirAccount() {
        ok(register(issueKey(issueKey("bela", "operator"), "asha", ""), "thief", true));

        ok(vote("bela", propose("approve_key", "asha"), false));
    }

    @Test
    void aPoolOfTwoNeedsAThirdMemberToApprove() {
        found(FeatureLevel.SUPPORTED, List.of("asha"));
        keys.put("chen", key(OPERATOR));
        for (String issuer : List.of(HOST, key(OPERATOR))) {
            ok(sign("asha", "asha", new Statement.CancelReplacement()));
            ok(register(issueKey(issuer, "asha", ""), "new phone", true));
            assertThat(refusal(open("approve_key", "asha"))).contains("no member is independent");
        }
        keys.put("puppet", issueKey("puppet", ""));
        assertThat(refusal(open("approve_key", "asha"))).contains("no member is independent");

        ok(revokeKeyOf("puppet", key(OPERATOR), ""));
        signUp("bela", invite("member"));
        adopt("approve_key", "asha", List.of("bela"));
    }

    @Test
    void anUpgradeHoldsPendingRequestsAndNamesTheCreatorsOfFirstKeys() {
        found(FeatureLevel.MEMBER_RIGHTS - 1, MAJORITY);
        actAsOperator(
                new Command.ChangeAccount(
                        Account.ID_PREFIX + "0123456789abcdef",
                        UNSIGNED,
                        Optional.empty(),
                        "",
                        fixture.pool.time().unixMillis()));
        keys.put(UNSIGNED, issueOldKey(UNSIGNED, ""));
        ok(register(key("asha"), "overridden", true));
        ok(register(issueOldKey("asha", operator().account()), "thief", true));
        ok(register(key(UNSIGNED), "thief", true));
        ok(register(key("bela"), "new phone", true));

        assertThat(String.join("", entries())).doesNotContain("approval_required");
        assertThat(state().accounts().keys().values()).allMatch(key -> key.issuers().isEmpty());

        fixture.pool.log.raiseFeatureLevel();
        advance(Member.REPLACEMENT_WAIT);

        assertThat(List.of(signs("thief", "asha"), signs("thief", UNSIGNED))).containsOnly(false);
        assertThat(signs("new phone", "bela")).isTrue();
        assertThat(creators(key(UNSIGNED))).containsExactly(OPERATOR);
    }

    @ParameterizedTest
    @ValueSource(strings = {"recall", "expel", "resign"})
    void aFormerOperatorsKeysReplacementsAndInvitationsEnd(String way) {
        set(HOST, "members_invite", "on");
        String issued = issueKey("asha", "");
        String derived = derive(issued);
        List<String> invitations =
                List.of(invite(key(OPERATOR), "member"), invite(derived, "member"));
        ok(register(derived, "thief", true));
        adopt("approve_key", "asha", List.of("bela", "chen", UNSIGNED));

        if (way.equals("resign")) {
            adopt("appoint", "bela", List.of("bela", "chen", UNSIGNED));
            ok(revokeKeyOf(OPERATOR, key(OPERATOR), ""));
        } else {
            adopt(way, OPERATOR, List.of("bela", "chen", UNSIGNED));
        }
        advance(Member.REPLACEMENT_WAIT.minusDays(1));

        assertThat(List.of(role(issued), role(derived))).containsOnly(REVOKED);
        assertThat(List.of(role(key("asha")), role(key(UNSIGNED)))).containsOnly("member");
        assertThat(ok(send("GET", "/v1/members", HOST)).findValues("replacement"))
                .allMatch(JsonNode::isNull);
        for (String secret : invitations) {
            assertThat(
                            post("/v1/signup", "none", Map.of("name", "puppet", "secret", secret))
                                    .body())
                    .contains("revoked");
        }
    }

    @Test
    void aRecallFollowsKeysThroughOtherAccountsAndLocksNobodyOut() {
        signUp("esha", invite("operator"));
        String laundered = issueKey(issueKey("esha", "operator"), "asha", "");
        String puppet = issueKey("puppet", "operator");
        String throughPuppet = issueKey(puppet, "bela", "");
        String service = issueKey("bot", "service");
        String successors = issueKey(key("esha"), "chen", "");
        ok(register(key(UNSIGNED), UNSIGNED, false));

        adopt("recall", OPERATOR, List.of("asha", "bela", "chen", "esha"));

        assertThat(Stream.of(laundered, throughPuppet, key(UNSIGNED)).map(this::role))
                .containsOnly(REVOKED);
        assertThat(Stream.of(puppet, service, successors, key("esha")).map(this::role))
                .containsExactly("member", "service", "member", "operator");
        assertThat(creators(recover(UNSIGNED))).containsExactly(UNSIGNED);
        assertThat(state().accounts().access().membersInvite()).isFalse();
    }

    @Test
    void signingInDoesNotSaveAnOperatorKeyFromItsCreatorsRecall() {
        ok(register(issueKey("puppet", "operator"), "puppet", false));
        assertThat(role(recover("puppet"))).isEqualTo("operator");

        adopt("recall", OPERATOR, List.of("asha", "bela", "chen", UNSIGNED));

        assertThat(role(recover("puppet"))).isEqualTo("member");
        assertThat(state().accounts().operators()).isEmpty();
    }

    @Test
    void overturningAnAppointmentRevokesIssuedKeysAndAVoteRestoresOne() {
        String issued = issueKey("asha", "");

        adopt("overturn", lastEntryWith("\"action\":\"appoint\""));
        assertThat(role(issued)).isEqualTo(REVOKED);
        adopt("overturn", lastEntryWith("\"action\":\"revoke_key\""));
        assertThat(role(issued)).isEqualTo("member");
    }

    @Test
    void anOperatorCanHandOverToASuccessorWithoutAVote() {
        String successor = issueKey("asha", "operator");

        ok(revokeKeyOf(OPERATOR, successor, ""));

        assertThat(role(successor)).isEqualTo("operator");
        adopt("recall", OPERATOR);
        assertThat(role(successor)).isEqualTo(REVOKED);
    }

    @Test
    void aKeyThatWasRequestedBeforeARecallIsRefusedAfterIt() {
        String omar = state().accounts().findByName(OPERATOR).orElseThrow().id();
        String asha = state().accounts().findByName("asha").orElseThrow().id();
        String hash = "ab".repeat(32);
        long now = fixture.time.unixMillis();

        adopt("recall", OPERATOR);

        ApiKey late =
                new ApiKey(
                                "late",
                                hash,
                                asha,
                                "",
                                now,
                                0,
                                Optional.empty(),
                                omar,
                                List.of(),
                                List.of())
                        .withIssuers(List.of(omar));
        for (Actor actor :
                List.of(new Actor(omar, "", "", now), new Actor(asha, "", "", now, omar))) {
            assertThat(
                            fixture.pool
                                    .log
                                    .propose(new Command.Act(actor, new Command.AddKey(late)))
                                    .orElseThrow()
                                    .message())
                    .contains("lost its rights");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"recall", "expel"})
    void removingTheOtherOperatorsStopsNoRecallAndMembersCanThenInvite(String kind) {
        signUp("esha", invite("operator"));
        set(HOST, DECIDE, "on");
        String id = propose(kind, OPERATOR);
        ok(revokeKeyOf("esha", key(OPERATOR), "?reason=mine"));
        assertThat(post("/v1/invitations", key("asha"), Map.of()).status()).isEqualTo(403);

        assertThat(decide(id, List.of("asha", "bela", "chen", "esha"))).startsWith("adopted");

        assertThat(state().accounts().operators()).isEmpty();
        signUp("farah", invite(key("asha"), "member"));
    }

    @Test
    void anOperatorCannotTakeAMembersOrTheHostsName() {
        assertThat(refusal(post("/v1/keys", key(OPERATOR), Map.of("account", Actor.HOST))))
                .contains("choose another name");
        ok(revokeKeyOf("asha", key(OPERATOR), ""));
        assertThat(
                        post(
                                        "/v1/signup",
                                        "none",
                                        Map.of("name", "asha", "secret", invite("member")))
                                .body())
                .contains("taken");
        assertThat(refusal(register(issueKey("asha", ""), "thief", false)))
                .contains("has a signing key");
    }

    @Test
    void keyListsNameTheCreator() {
        derive(issueKey("asha", ""));
        issueKey(HOST, "asha", "");
        derive(key("asha"));

        assertThat(creators(key("asha")))
                .containsExactlyInAnyOrder("asha", OPERATOR, OPERATOR, Actor.HOST, "asha");
        assertThat(ok(send("GET", "/v1/keys", HOST)).get("data"))
                .filteredOn(key -> text(key, "account").equals(UNSIGNED))
                .map(key -> text(key, "created_by"))
                .containsExactly(OPERATOR);
    }

    @Test
    void keysThatAnOperatorKnowsDoNotUseUpAMembersLimits() {
        ok(register(key(UNSIGNED), UNSIGNED, false));
        while (post("/v1/account/keys", key(UNSIGNED), Map.of()).status() == 200) {
            assertThat(state().accounts().keys()).hasSizeLessThan(100);
        }
        for (int i = 0; i < MemberService.MAX_WRITES_PER_DAY; i++) {
            unsignedVote(key(UNSIGNED), "p-none", true);
        }

        assertThat(role(recover(UNSIGNED))).isEqualTo("member");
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
        adopt(kind, subject, MAJORITY);
    }

    private void adopt(String kind, String subject, List<String> voters) {
        assertThat(decide(propose(kind, subject), voters))
                .startsWith("adopted %s:0".formatted(voters.size()));
    }

    private String decide(String id, List<String> inFavour) {
        for (String name : inFavour) {
            ok(signs(name, name) ? vote(name, id, true) : unsignedVote(key(name), id, true));
        }
        return close(id);
    }

    private String lastEntryWith(String text) {
        List<String> entries = entries();
        return Integer.toString(
                entries.lastIndexOf(
                        entries.stream().filter(entry -> entry.contains(text)).toList().getLast()));
    }

    private boolean signs(String device, String member) {
        String id = state().accounts().findByName(member).orElseThrow().id();
        return state().governance().member(id).devices().contains(new TestDevice(device).key());
    }

    private String role(String key) {
        Caller.Reply reply = send("GET", "/v1/account", key);
        return reply.status() == 401 ? REVOKED : text(ok(reply), "role");
    }

    private List<String> creators(String key) {
        return ok(send("GET", "/v1/account/keys", key)).findValuesAsString("created_by");
    }

    /** Adds a key as releases before {@link FeatureLevel#MEMBER_RIGHTS} did, without issuers. */
    private String issueOldKey(String account, String issuedBy) {
        String secret = ApiKeyFormat.generate(new SecureRandom());
        actAsOperator(
                new Command.AddKey(
                        new ApiKey(
                                "key-old-" + account,
                                ApiKeyFormat.hash(secret),
                                state().accounts().findByName(account).orElseThrow().id(),
                                "",
                                fixture.pool.time().unixMillis(),
                                0,
                                Optional.of(coop.sahkar.governance.Role.MEMBER),
                                issuedBy,
                                List.of(),
                                List.of())));
        return secret;
    }

    private void actAsOperator(Command command) {
        Command attributed =
                operator().actor(fixture.pool.time().unixMillis()).attribute(command, state());
        assertThat(fixture.pool.log.propose(attributed)).isEmpty();
    }

    private coop.sahkar.coordinator.accounts.Caller operator() {
        ApiKeyAuthenticator.Result result =
                fixture.pool
                        .accessControl()
                        .authenticator()
                        .authenticate(
                                "Bearer " + key(OPERATOR), null, InetAddress.getLoopbackAddress());
        return ((ApiKeyAuthenticator.Result.Accepted) result).caller();
    }

    private String derive(String key) {
        return text(ok(post("/v1/account/keys", key, Map.of())), "key");
    }

    private String recover(String member) {
        String key = ApiKeyFormat.generate(new SecureRandom());
        ok(sign(member, member, new Statement.NewApiKey(ApiKeyFormat.hash(key))));
        return key;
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
        return issueKey(key(OPERATOR), account, role);
    }

    private String issueKey(String issuer, String account, String role) {
        return text(
                ok(post("/v1/keys", issuer, Map.of("account", account, "role", role))), "secret");
    }

    private String invite(String role) {
        return invite(HOST, role);
    }

    private String invite(String inviter, String role) {
        return InvitationLink.parse(
                        text(ok(post("/v1/invitations", inviter, Map.of("role", role))), "link"))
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
