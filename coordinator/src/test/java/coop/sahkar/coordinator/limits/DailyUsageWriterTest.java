package coop.sahkar.coordinator.limits;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.state.command.Command.PutAccount;
import coop.sahkar.coordinator.state.command.Command.SetAccess;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.GuestPolicy;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.Tier;
import coop.sahkar.testing.ManualTime;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests that daily usage survives a change of leader. */
class DailyUsageWriterTest {
    private static final long DAY = 24L * 60 * 60 * 1000;

    private final FakeLog log = new FakeLog();
    private long millis = 3 * DAY;
    private int lastId;

    @BeforeEach
    void hundredADay() {
        Tier member = new Tier(AccessPolicy.MEMBER, 0, 0, 100, 0, 0);
        Tier anyone = new Tier(AccessPolicy.ANONYMOUS, 0, 0, 100, 0, 0);
        log.propose(
                new SetAccess(
                        new AccessPolicy(
                                true,
                                new TreeMap<>(
                                        Map.of(member.name(), member, anyone.name(), anyone)))));
        log.propose(
                new PutAccount(new Account("acct-1", "asha", Role.MEMBER, AccessPolicy.MEMBER, 1)));
    }

    @Test
    void accountUsageIsPersistedButAddressUsageIsNot() {
        LocalAccountLimiter first = newLimiter();
        use(first, "acct-1", 70);
        use(first, "192.0.2.9", 70);
        DailyUsageWriter writer = new DailyUsageWriter(log, first, new ManualTime());
        writer.flush();
        writer.flush();
        assertThat(log.state().accounts().dayUsage().tokens()).containsOnlyKeys("acct-1");

        LocalAccountLimiter second = newLimiter();
        assertThat(second.decide(request("acct-1", 40))).isInstanceOf(LimitDecision.Refused.class);
        assertThat(second.decide(request("acct-1", 30))).isInstanceOf(LimitDecision.Granted.class);
        assertThat(second.decide(request("192.0.2.9", 40)))
                .isInstanceOf(LimitDecision.Granted.class);
        millis += DAY;
        assertThat(second.decide(request("acct-1", 70))).isInstanceOf(LimitDecision.Granted.class);
    }

    @Test
    void onlyTheLeaderWritesAndCloseFlushes() {
        LocalAccountLimiter limiter = newLimiter();
        use(limiter, "acct-1", 70);
        log.leader = "c2";
        DailyUsageWriter writer = new DailyUsageWriter(log, limiter, new ManualTime());
        writer.flush();
        assertThat(log.state().accounts().dayUsage().tokens()).isEmpty();
        log.leader = "c1";
        writer.close();
        assertThat(log.state().accounts().dayUsage().tokens("acct-1", 3)).isEqualTo(70);
    }

    @Test
    void aNewLeaderReportsTheWholeDayAndNotOnlyItsOwnShare() {
        LocalAccountLimiter follower = newLimiter();
        use(follower, "acct-1", 5);
        persistAtLeader(70);
        assertThat(follower.usage()).extracting(UsageSnapshot::tokensToday).containsExactly(70L);
    }

    @Test
    void aGenerationThatSpansAFailoverCountsTowardsTheQuota() {
        LocalAccountLimiter follower = newLimiter();
        QuotaRequest running = request("acct-1", 30);
        follower.recordGrant(running, new LimitDecision.Granted(Budget.NONE, Budget.NONE));
        persistAtLeader(70);
        follower.settle(new Settlement(running.id(), "acct-1", true, 20));
        assertThat(follower.decide(request("acct-1", 11)))
                .isInstanceOf(LimitDecision.Refused.class);
        assertThat(follower.decide(request("acct-1", 10)))
                .isInstanceOf(LimitDecision.Granted.class);
    }

    @Test
    void aFormerLeaderWritesItsLastCountsAfterTheElection() {
        LocalAccountLimiter limiter = newLimiter();
        DailyUsageWriter writer = new DailyUsageWriter(log, limiter, new ManualTime());
        writer.flush();
        use(limiter, "acct-1", 70);
        log.leader = "";
        writer.flush();
        log.leader = "c2";
        writer.flush();
        assertThat(log.state().accounts().dayUsage().tokens("acct-1", 3)).isEqualTo(70);
    }

    private void persistAtLeader(long tokens) {
        LocalAccountLimiter leader = newLimiter();
        use(leader, "acct-1", tokens);
        new DailyUsageWriter(log, leader, new ManualTime()).flush();
    }

    private LocalAccountLimiter newLimiter() {
        return new LocalAccountLimiter(log, () -> millis, () -> millis);
    }

    private void use(LocalAccountLimiter limiter, String account, long tokens) {
        QuotaRequest request = request(account, 90);
        assertThat(limiter.decide(request)).isInstanceOf(LimitDecision.Granted.class);
        limiter.settle(new Settlement(request.id(), account, true, tokens));
    }

    private QuotaRequest request(String account, long tokens) {
        return new QuotaRequest(Integer.toString(++lastId), account, 1, tokens, Workload.BATCH);
    }

    @Test
    void guestsAndVisitorsShareACeilingThatSurvivesALeaderChange() {
        log.raiseFeatureLevel();
        log.propose(
                new SetAccess(
                        log.state()
                                .accounts()
                                .access()
                                .withGuests(GuestPolicy.NONE.withTokensPerDay(160))));
        for (String guest : List.of("g1", "g2", "g3")) {
            log.propose(
                    new PutAccount(new Account(guest, guest, Role.GUEST, AccessPolicy.MEMBER, 1)));
        }
        LocalAccountLimiter first = newLimiter();
        use(first, "acct-1", 70);
        use(first, "g1", 70);
        use(first, "g2", 70);
        new DailyUsageWriter(log, first, new ManualTime()).flush();

        for (LocalAccountLimiter limiter : List.of(first, newLimiter())) {
            for (String caller : List.of("g3", "192.0.2.9")) {
                assertThat(limiter.decide(request(caller, 30)))
                        .isInstanceOfSatisfying(
                                LimitDecision.Refused.class,
                                refused ->
                                        assertThat(refused.limit())
                                                .isEqualTo(Limit.GUEST_TOKENS_PER_DAY));
            }
            assertThat(limiter.decide(request("g3", 20))).isInstanceOf(LimitDecision.Granted.class);
            assertThat(limiter.decide(request("acct-1", 30)))
                    .isInstanceOf(LimitDecision.Granted.class);
        }
        millis += DAY;
        assertThat(first.decide(request("g1", 90))).isInstanceOf(LimitDecision.Granted.class);
    }
}
