package coop.sahkar.coordinator.accounts;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.command.Command.AddKey;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.command.Command.SetAccess;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Role;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Span;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.NullSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests which callers are authenticated, anonymous or rejected, and who may create API keys. */
class ApiKeyAuthenticatorTest {
    private static final InetAddress CLIENT_ADDRESS = address("192.0.2.7");

    private final FakeLog log = new FakeLog();
    private final String hostKey = ApiKeyFormat.generate(new Random(5));
    private final ApiKeyAuthenticator authenticator =
            new ApiKeyAuthenticator(log, ApiKeyFormat.hash(hostKey), () -> 77);
    private final AccountService accounts = new AccountService(log, new Random(6), () -> 77);

    @ParameterizedTest
    @NullSource
    @ValueSource(
            strings = {
                "Bearer none",
                "Bearer sk-no-key-required",
                "bearer ollama",
                "Bearer",
                "Bearer ",
                "Basic dXNlcjpwYXNz",
                "Basic A",
                "Bearer \"none\"",
                "Bearer sahkar",
                "Bearer sk-xxx",
                "Bearer sk-111111111111111111111111111111111111111111111111",
                "Bearer sk-1234567890abcdef1234567890abcdef1234567890abcdef",
                "sk-proj-0123456789"
            })
    void aPlaceholderIsAnonymous(@Nullable String header) {
        Caller caller = authenticate(header, null);
        assertThat(caller.authenticated()).isFalse();
        assertThat(caller.account()).isEqualTo("192.0.2.7");
        log.propose(new SetAccess(new AccessPolicy(false, new TreeMap<>())));
        assertThat(authenticator.authenticate(header, null, CLIENT_ADDRESS))
                .isInstanceOf(ApiKeyAuthenticator.Result.Refused.class);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "sk-sahkar-",
                "sk-sahkar-0123",
                "SK-SAHKAR-abc",
                "\"sk-sahkar-0123\"",
                "k-sahkar-0123abcd",
                "sk_sahkar_0123",
                "sahkar-guest-0123",
                "$SAHKAR_API_KEY",
                "f7839679ad00123fbcbf7cc2a9108485ab346f3a999517f9",
                "sk-sahkar-000000000000000000000000000000000000000000000000",
                "sk-sahkar-\u0000"
            })
    void textThatResemblesAKeyIsRejected(String key) {
        assertThat(authenticator.authenticate("Bearer " + key, null, CLIENT_ADDRESS))
                .isInstanceOf(ApiKeyAuthenticator.Result.Refused.class);
        assertThat(authenticator.authenticate(null, key, CLIENT_ADDRESS))
                .isInstanceOf(ApiKeyAuthenticator.Result.Refused.class);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "\"sk-sahkar-%s\"",
                "\u201csk-sahkar-%s\u201d",
                "`sk-sahkar-%s`",
                "<sk-sahkar-%s>",
                "\t sk-sahkar-%s\r\n",
                "\ufeffsk-\u200bsahkar-\u200b%s\u00a0",
                "sk\u2011sahkar\u2011%s",
                "BEARER sk-sahkar-%s",
                "Authorization: Bearer sk-sahkar-%s",
                "export SAHKAR_API_KEY='sk-sahkar-%s';",
                "sk-sahkar-sk-sahkar-%s",
                "Sk-sahkar-%s",
                "SK-SAHKAR-%S",
                "ahkar-%s",
                "%s"
            })
    void aPastedKeyIsTheKey(String format) {
        String key = accounts.createKey(host(), "asha", "", "", "", Optional.empty()).secret();
        String pasted = format.formatted(key.substring(ApiKeyFormat.PREFIX.length()));
        assertThat(authenticate(pasted, null).name()).isEqualTo("asha");
        assertThat(authenticate("Bearer " + pasted, "none").name()).isEqualTo("asha");
        assertThat(authenticate("Bearer none", pasted).name()).isEqualTo("asha");
    }

    @Test
    void keyIsValidUntilRevokedAndStoredOnlyAsAHash() {
        AccountService.CreatedKey created =
                accounts.createKey(host(), "asha", "", "", "laptop", Optional.empty());
        assertThat(created.secret()).matches("sk-sahkar-[0-9a-f]{48}");
        assertThat(authenticate("Bearer " + created.secret(), null).name()).isEqualTo("asha");
        assertThat(authenticate("Bearer none", created.secret()).name()).isEqualTo("asha");
        String snapshot = new String(SnapshotCodec.write(log.state()), StandardCharsets.ISO_8859_1);
        assertThat(snapshot).contains("asha").doesNotContain(created.secret().substring(10));
        assertThat(created.toString()).doesNotContain(created.secret());

        accounts.revoke(host(), created.listing().key().id());
        assertThat(authenticator.authenticate("Bearer " + created.secret(), null, CLIENT_ADDRESS))
                .isInstanceOfSatisfying(
                        ApiKeyAuthenticator.Result.Refused.class,
                        refused -> assertThat(refused.problem().message()).contains("revoked"));
    }

    @Test
    void membersManageOnlyTheirOwnKeys() {
        Caller asha =
                authenticate(
                        "Bearer "
                                + accounts.createKey(host(), "asha", "", "", "", Optional.empty())
                                        .secret(),
                        null);
        accounts.createKey(host(), "robot", "service", "", "", Optional.empty());
        assertThat(
                        accounts.createKey(asha, "", "", "", "second", Optional.empty())
                                .listing()
                                .account()
                                .name())
                .isEqualTo("asha");
        assertThat(accounts.listKeys(asha)).hasSize(2);
        assertThat(accounts.listKeys(host())).hasSize(3);
        assertForbidden(() -> accounts.createKey(asha, "bela", "", "", "", Optional.empty()));
        assertForbidden(() -> accounts.createKey(asha, "", "operator", "", "", Optional.empty()));
        assertForbidden(() -> accounts.createKey(asha, "", "", "member", "", Optional.empty()));
        String robotKeyId = accounts.listKeys(host()).get(2).key().id();
        assertForbidden(() -> accounts.revoke(asha, robotKeyId));
    }

    @Test
    void anOperatorSetsTiersAndMovesAccounts() {
        log.raiseFeatureLevel();
        change(
                host(),
                new Setting("anonymous", "off"),
                new Setting("tiers.gold.requests_per_minute", "9"),
                new Setting("pool.max_wait_millis", "1234"));
        String key =
                accounts.createKey(host(), "asha", "operator", "gold", "", Optional.empty())
                        .secret();
        Caller asha = authenticate("Bearer " + key, null);
        assertThat(asha.role()).isEqualTo(Role.OPERATOR);
        assertThat(asha.tier().requestsPerMinute()).isEqualTo(9);
        assertThat(log.state().policy().maxWaitMillis()).isEqualTo(1234);
        assertThatThrownBy(() -> change(asha, new Setting("tiers.gold", "none")))
                .hasMessageContaining("asha is in tier gold");
        for (String wrong : List.of("anonymus", "tiers.gold.requests", "pool.x", "tiers.")) {
            assertThatThrownBy(() -> change(asha, new Setting(wrong, "1")))
                    .hasMessageContaining("no setting");
        }
        assertThatThrownBy(() ->
                        change(
                                asha,
                                new Setting("anonymous", "on"),
                                new Setting("pool.lease_millis", "soon")))
                .hasMessageContaining("whole number");
        assertThat(log.state().accounts().access().anonymous()).isFalse();
    }

    @Test
    void aRoleBelongsToOneKey() {
        log.raiseFeatureLevel();
        String member = accounts.createKey(host(), "asha", "", "", "", Optional.empty()).secret();
        String operator =
                accounts.createKey(host(), "asha", "operator", "", "", Optional.empty()).secret();
        String robot =
                accounts.createKey(host(), "asha", "service", "", "", Optional.empty()).secret();
        assertThat(roles(member, operator, robot))
                .containsExactly(Role.MEMBER, Role.OPERATOR, Role.SERVICE);
        String another =
                accounts.createKey(host(), "asha", "member", "", "", Optional.empty()).secret();
        assertThat(roles(member, operator, robot, another))
                .containsExactly(Role.MEMBER, Role.OPERATOR, Role.SERVICE, Role.MEMBER);
        assertForbidden(() ->
                accounts.createKey(
                        authenticate("Bearer " + member, null),
                        "",
                        "operator",
                        "",
                        "",
                        Optional.empty()));
    }

    @Test
    void memberKeyCannotInheritItsAccountsOperatorRole() {
        log.raiseFeatureLevel();
        accounts.createKey(host(), "asha", "operator", "", "", Optional.empty());
        Caller member =
                authenticate(
                        "Bearer "
                                + accounts.createKey(
                                                host(), "asha", "member", "", "", Optional.empty())
                                        .secret(),
                        null);
        assertThat(roles(accounts.createKey(member, "", "", "", "", Optional.empty()).secret()))
                .containsExactly(Role.MEMBER);
    }

    @Test
    void keysFromOlderReleasesKeepTheirAccountsRole() {
        log.raiseFeatureLevel();
        String account =
                accounts.createKey(host(), "asha", "operator", "", "", Optional.empty())
                        .listing()
                        .account()
                        .id();
        String old = ApiKeyFormat.generate(new Random(2));
        ApiKey withoutRole =
                new ApiKey(
                        "key-old",
                        ApiKeyFormat.hash(old),
                        account,
                        "",
                        1,
                        0,
                        Optional.empty(),
                        "",
                        List.of(),
                        List.of());
        assertThat(log.propose(new AddKey(withoutRole))).isEmpty();
        accounts.createKey(host(), "asha", "member", "", "", Optional.empty());
        assertThat(roles(old)).containsExactly(Role.OPERATOR);
    }

    private List<Role> roles(String... keys) {
        return Stream.of(keys).map(key -> authenticate("Bearer " + key, null).role()).toList();
    }

    @Test
    void forgetsAWorkerAndItsShardOnlyWhenOffline() {
        log.raiseFeatureLevel();
        assignOneLayerEach("attic-pc", "cellar-pc");
        AssemblyService workers = accounts.assembly();
        assertThatThrownBy(() -> workers.forget(host(), "attic-pc", true))
                .hasMessageContainingAll("attic-pc is online", "sahkar drain");
        workers.forget(host(), "attic-pc", false);
        assertThat(log.state().workers()).containsOnlyKeys("cellar-pc");
        assertThat(log.state().placement().assignments()).containsOnlyKeys("cellar-pc");
        assertThatThrownBy(() -> workers.forget(host(), "attic-pc", false))
                .hasMessageContaining("no worker is called attic-pc");
    }

    private void assignOneLayerEach(String... ids) {
        ModelManifest model = Fixtures.model("tiny", ids.length);
        log.propose(new PublishModel(model, List.of("http://host/tiny.gguf"), 0, 1));
        SortedMap<String, List<AssignedShard>> shards = new TreeMap<>();
        for (int i = 0; i < ids.length; i++) {
            log.propose(new RegisterWorker(Fixtures.worker(ids[i], 1 << 30, 1)));
            shards.put(ids[i], List.of(new AssignedShard(model.id(), new Span(i, i + 1), 512)));
        }
        assertThat(log.propose(new AdoptPlacement(new Placement(1, 0, shards)))).isEmpty();
    }

    @Test
    void callersOfOneIpv6NetworkAreOneAccount() {
        assertThat(ApiKeyAuthenticator.network(address("2001:db8:1:2:aaaa::1")))
                .isEqualTo(ApiKeyAuthenticator.network(address("2001:db8:1:2::9")))
                .isNotEqualTo(ApiKeyAuthenticator.network(address("2001:db8:1:3::9")));
    }

    private static void assertForbidden(
            org.assertj.core.api.ThrowableAssert.ThrowingCallable call) {
        assertThatThrownBy(call)
                .isInstanceOfSatisfying(
                        AccountService.RefusedException.class,
                        error ->
                                assertThat(error.reason())
                                        .isEqualTo(AccountService.Reason.FORBIDDEN));
    }

    @Test
    void unspecifiedAccountFieldsKeepTheirValues() {
        log.raiseFeatureLevel();
        change(host(), new Setting("tiers.gold.tokens_per_day", "5"));
        accounts.createKey(host(), "asha", "", "", "", Optional.empty());
        AccountService elsewhere = new AccountService(log, new Random(8), () -> 78);
        elsewhere.createKey(host(), "asha", "service", "", "", Optional.empty());
        AccountService.CreatedKey created =
                accounts.createKey(host(), "asha", "", "gold", "", Optional.empty());
        assertThat(created.listing().account().role()).isEqualTo(Role.MEMBER);
        assertThat(created.listing().account().tier()).isEqualTo("gold");
        assertThat(log.state().accounts().accounts()).hasSize(1);
    }

    @Test
    void conditionalPolicyChangeRequiresTheExpectedValue() {
        log.raiseFeatureLevel();
        Setting five = new Setting("tiers.gold.tokens_per_day", "5");
        Setting six = new Setting("tiers.gold.tokens_per_day", "6");
        Setting none = new Setting("tiers.gold.tokens_per_day", "");
        accounts.changePolicy(host(), List.of(five), List.of(none));
        accounts.changePolicy(host(), List.of(six), List.of(five, new Setting("anonymous", "on")));
        assertThatThrownBy(() -> accounts.changePolicy(host(), List.of(five), List.of(five)))
                .isInstanceOfSatisfying(
                        AccountService.RefusedException.class,
                        error ->
                                assertThat(error.reason())
                                        .isEqualTo(AccountService.Reason.CONFLICT))
                .hasMessage("tiers.gold.tokens_per_day is '6' and not '5'.");
        assertThat(accounts.latestPolicy().all()).containsEntry(six.name(), "6");
    }

    @Test
    void staleCoordinatorAcceptsOnlyTheHostKey() {
        Caller operator = host();
        String key = accounts.createKey(operator, "asha", "", "", "", Optional.empty()).secret();
        log.ageMillis = ApiKeyAuthenticator.MAX_STALENESS_MILLIS;
        assertThat(authenticate("Bearer " + key, null).name()).isEqualTo("asha");
        log.ageMillis = ApiKeyAuthenticator.MAX_STALENESS_MILLIS + 1;
        for (String header : List.of("Bearer " + key, "Bearer none")) {
            assertThat(authenticator.authenticate(header, null, CLIENT_ADDRESS))
                    .isInstanceOfSatisfying(
                            ApiKeyAuthenticator.Result.Refused.class,
                            error ->
                                    assertThat(error.problem().kind())
                                            .isEqualTo(Problem.Kind.NOT_LEADER));
        }
        assertThat(host()).isEqualTo(operator);
    }

    private void change(Caller caller, Setting... settings) {
        accounts.changePolicy(caller, List.of(settings), List.of());
    }

    private Caller host() {
        return authenticate("Bearer " + hostKey, null);
    }

    private Caller authenticate(@Nullable String authorization, @Nullable String apiKey) {
        return ((ApiKeyAuthenticator.Result.Accepted)
                        authenticator.authenticate(authorization, apiKey, CLIENT_ADDRESS))
                .caller();
    }

    private static InetAddress address(String text) {
        try {
            return InetAddress.getByName(text);
        } catch (UnknownHostException e) {
            throw new IllegalArgumentException(e);
        }
    }
}
