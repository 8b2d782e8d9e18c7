package coop.sahkar.coordinator.accounts;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.Command.PublishModel;
import coop.sahkar.coordinator.state.Command.RegisterWorker;
import coop.sahkar.coordinator.state.Command.SetAccess;
import coop.sahkar.coordinator.state.Command.Setting;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Role;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Span;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Random;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.NullSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Who is known, who is anonymous, who is refused, and who may make keys. */
class ApiKeyAuthenticatorTest {
    private static final InetAddress HERE = address("192.0.2.7");

    private final FakeLog log = new FakeLog();
    private final String hostKey = ApiKeyFormat.generate(new Random(5));
    private final ApiKeyAuthenticator door =
            new ApiKeyAuthenticator(log, ApiKeyFormat.hash(hostKey));
    private final AccountService desk = new AccountService(log, new Random(6), () -> 77);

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
                "sk-proj-0123456789"
            })
    void whatIsNoKeyOfOursIsNoKey(@Nullable String header) {
        Caller caller = known(header, null);
        assertThat(caller.authenticated()).isFalse();
        assertThat(caller.account()).isEqualTo("192.0.2.7");
        log.propose(new SetAccess(new AccessPolicy(false, new TreeMap<>())));
        assertThat(door.authenticate(header, null, HERE))
                .isInstanceOf(ApiKeyAuthenticator.Result.Refused.class);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "sk-sahkar-",
                "sk-sahkar-0123",
                "SK-SAHKAR-abc",
                "sk-sahkar-000000000000000000000000000000000000000000000000",
                "sk-sahkar-\u0000"
            })
    void whatLooksLikeOursMustBeOne(String key) {
        assertThat(door.authenticate("Bearer " + key, null, HERE))
                .isInstanceOf(ApiKeyAuthenticator.Result.Refused.class);
        assertThat(door.authenticate(null, key, HERE))
                .isInstanceOf(ApiKeyAuthenticator.Result.Refused.class);
    }

    @Test
    void aKeyIsKnownUntilItIsRevokedAndKeptAsAHashOnly() {
        AccountService.CreatedKey made = desk.createKey(host(), "asha", "", "", "laptop");
        assertThat(made.secret()).matches("sk-sahkar-[0-9a-f]{48}");
        assertThat(known("Bearer " + made.secret(), null).name()).isEqualTo("asha");
        assertThat(known("Bearer none", made.secret()).name()).isEqualTo("asha");
        String snapshot = new String(SnapshotCodec.write(log.state()), StandardCharsets.ISO_8859_1);
        assertThat(snapshot).contains("asha").doesNotContain(made.secret().substring(10));
        assertThat(made.toString()).doesNotContain(made.secret());

        desk.revoke(host(), made.listing().key().id());
        assertThat(door.authenticate("Bearer " + made.secret(), null, HERE))
                .isInstanceOfSatisfying(
                        ApiKeyAuthenticator.Result.Refused.class,
                        refused -> assertThat(refused.problem().message()).contains("revoked"));
    }

    @Test
    void membersHaveTheirOwnKeysAndServicesNone() {
        Caller asha = known("Bearer " + desk.createKey(host(), "asha", "", "", "").secret(), null);
        Caller robot =
                known(
                        "Bearer " + desk.createKey(host(), "robot", "service", "", "").secret(),
                        null);
        assertThat(desk.createKey(asha, "", "", "", "second").listing().account().name())
                .isEqualTo("asha");
        assertThat(desk.listKeys(asha)).hasSize(2);
        assertThat(desk.listKeys(host())).hasSize(3);
        forbidden(() -> desk.createKey(asha, "bela", "", "", ""));
        forbidden(() -> desk.createKey(asha, "", "operator", "", ""));
        forbidden(() -> desk.createKey(asha, "", "", "member", ""));
        forbidden(() -> desk.createKey(robot, "", "", "", ""));
        forbidden(() -> desk.listKeys(robot));
        String robots = desk.listKeys(host()).get(2).key().id();
        forbidden(() -> desk.revoke(asha, robots));
        forbidden(() -> desk.revoke(robot, robots));
        forbidden(() -> change(asha, new Setting("anonymous", "off")));
        forbidden(() -> desk.listKeys(known(null, null)));
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void anOperatorSetsTiersAndMovesAccounts(boolean withOlderReleases) {
        if (!withOlderReleases) {
            log.raise();
        }
        change(
                host(),
                new Setting("anonymous", "off"),
                new Setting("tiers.gold.requests_per_minute", "9"),
                new Setting("pool.max_wait_millis", "1234"));
        String key = desk.createKey(host(), "asha", "operator", "gold", "").secret();
        Caller asha = known("Bearer " + key, null);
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
        log.raise();
        String member = desk.createKey(host(), "asha", "", "", "").secret();
        String operator = desk.createKey(host(), "asha", "operator", "", "").secret();
        String robot = desk.createKey(host(), "asha", "service", "", "").secret();
        assertThat(roles(member, operator, robot))
                .containsExactly(Role.MEMBER, Role.OPERATOR, Role.SERVICE);
        String another = desk.createKey(host(), "asha", "member", "", "").secret();
        assertThat(roles(member, operator, robot, another))
                .containsExactly(Role.MEMBER, Role.OPERATOR, Role.SERVICE, Role.MEMBER);
        forbidden(() -> desk.createKey(known("Bearer " + member, null), "", "operator", "", ""));
    }

    @Test
    void aMembersKeyMakesNoOperatorsKeyOfAnAccountThatHasOne() {
        log.raise();
        desk.createKey(host(), "asha", "operator", "", "");
        Caller member =
                known("Bearer " + desk.createKey(host(), "asha", "member", "", "").secret(), null);
        assertThat(roles(desk.createKey(member, "", "", "", "").secret()))
                .containsExactly(Role.MEMBER);
    }

    @Test
    void keysOfOlderReleasesKeepWhatTheirAccountMay() {
        String old = desk.createKey(host(), "asha", "operator", "", "").secret();
        assertThatThrownBy(() -> desk.createKey(host(), "asha", "member", "", ""))
                .hasMessageContaining("Not every coordinator");
        log.raise();
        desk.createKey(host(), "asha", "member", "", "");
        assertThat(roles(old)).containsExactly(Role.OPERATOR);
    }

    private List<Role> roles(String... keys) {
        return Stream.of(keys).map(key -> known("Bearer " + key, null).role()).toList();
    }

    @Test
    void aWorkerIsForgottenWithThePartThatItHeldAndOnlyIfItIsAway() {
        log.raise();
        holdAPartEach("attic-pc", "cellar-pc");
        AssemblyService workers = desk.assembly();
        assertThatThrownBy(() -> workers.forget(host(), "attic-pc", true))
                .hasMessageContainingAll("attic-pc is online", "sahkar drain");
        forbidden(() -> workers.forget(known(null, null), "attic-pc", false));
        workers.forget(host(), "attic-pc", false);
        assertThat(log.state().workers()).containsOnlyKeys("cellar-pc");
        assertThat(log.state().placement().assignments()).containsOnlyKeys("cellar-pc");
        assertThatThrownBy(() -> workers.forget(host(), "attic-pc", false))
                .hasMessageContaining("no worker is called attic-pc");
    }

    private void holdAPartEach(String... ids) {
        ModelManifest model = Fixtures.model("tiny", ids.length);
        log.propose(new PublishModel(model, List.of("http://host/tiny.gguf"), 0, 1));
        SortedMap<String, List<AssignedShard>> parts = new TreeMap<>();
        for (int i = 0; i < ids.length; i++) {
            log.propose(new RegisterWorker(Fixtures.worker(ids[i], 1 << 30, 1)));
            parts.put(ids[i], List.of(new AssignedShard(model.id(), new Span(i, i + 1), 512)));
        }
        assertThat(log.propose(new AdoptPlacement(new Placement(1, 0, parts)))).isEmpty();
    }

    @Test
    void callersOfOneIpv6NetworkAreOneAccount() {
        assertThat(ApiKeyAuthenticator.network(address("2001:db8:1:2:aaaa::1")))
                .isEqualTo(ApiKeyAuthenticator.network(address("2001:db8:1:2::9")))
                .isNotEqualTo(ApiKeyAuthenticator.network(address("2001:db8:1:3::9")));
    }

    private static void forbidden(org.assertj.core.api.ThrowableAssert.ThrowingCallable what) {
        assertThatThrownBy(what)
                .isInstanceOfSatisfying(
                        AccountService.RefusedException.class,
                        no -> assertThat(no.reason()).isEqualTo(AccountService.Reason.FORBIDDEN));
    }

    @Test
    void whatIsNotSaidStaysAsSomebodyElseMadeIt() {
        log.raise();
        change(host(), new Setting("tiers.gold.tokens_per_day", "5"));
        desk.createKey(host(), "asha", "", "", "");
        AccountService elsewhere = new AccountService(log, new Random(8), () -> 78);
        elsewhere.createKey(host(), "asha", "service", "", "");
        AccountService.CreatedKey made = desk.createKey(host(), "asha", "", "gold", "");
        assertThat(made.listing().account().role()).isEqualTo(Role.MEMBER);
        assertThat(made.listing().account().tier()).isEqualTo("gold");
        assertThat(log.state().accounts().accounts()).hasSize(1);
    }

    @Test
    void aPolicyChangesOnlyIfItStandsAsExpected() {
        log.raise();
        Setting five = new Setting("tiers.gold.tokens_per_day", "5");
        Setting six = new Setting("tiers.gold.tokens_per_day", "6");
        Setting none = new Setting("tiers.gold.tokens_per_day", "");
        desk.changePolicy(host(), List.of(five), List.of(none));
        desk.changePolicy(host(), List.of(six), List.of(five, new Setting("anonymous", "on")));
        assertThatThrownBy(() -> desk.changePolicy(host(), List.of(five), List.of(five)))
                .isInstanceOfSatisfying(
                        AccountService.RefusedException.class,
                        no -> assertThat(no.reason()).isEqualTo(AccountService.Reason.CONFLICT))
                .hasMessage("tiers.gold.tokens_per_day is '6' and not '5'.");
        assertThat(desk.latestPolicy().all()).containsEntry(six.name(), "6");
    }

    @Test
    void aCoordinatorThatReachesNobodyServesWhoRunsItOnly() {
        Caller operator = host();
        String key = desk.createKey(operator, "asha", "", "", "").secret();
        log.ageMillis = ApiKeyAuthenticator.MAX_STALENESS_MILLIS;
        assertThat(known("Bearer " + key, null).name()).isEqualTo("asha");
        log.ageMillis = ApiKeyAuthenticator.MAX_STALENESS_MILLIS + 1;
        for (String header : List.of("Bearer " + key, "Bearer none")) {
            assertThat(door.authenticate(header, null, HERE))
                    .isInstanceOfSatisfying(
                            ApiKeyAuthenticator.Result.Refused.class,
                            no ->
                                    assertThat(no.problem().kind())
                                            .isEqualTo(Problem.Kind.NOT_LEADER));
        }
        assertThat(host()).isEqualTo(operator);
    }

    private void change(Caller caller, Setting... settings) {
        desk.changePolicy(caller, List.of(settings), List.of());
    }

    private Caller host() {
        return known("Bearer " + hostKey, null);
    }

    private Caller known(@Nullable String authorization, @Nullable String apiKey) {
        return ((ApiKeyAuthenticator.Result.Accepted)
                        door.authenticate(authorization, apiKey, HERE))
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
