package coop.sahkar.coordinator.limits;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.state.Command.PutAccount;
import coop.sahkar.coordinator.state.Command.SetAccess;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.Tier;
import coop.sahkar.testing.ManualTime;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A day's limit outlives whoever counts it. */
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
    void whatWasUsedIsKnownToTheNextOneAndAddressesAreKeptNowhere() {
        LocalAccountLimiter first = counting();
        use(first, "acct-1", 70);
        use(first, "192.0.2.9", 70);
        DailyUsageWriter loop = new DailyUsageWriter(log, first, new ManualTime());
        loop.flush();
        loop.flush();
        assertThat(log.state().accounts().dayUsage().tokens()).containsOnlyKeys("acct-1");

        LocalAccountLimiter second = counting();
        assertThat(second.decide(wish("acct-1", 40))).isInstanceOf(LimitDecision.Refused.class);
        assertThat(second.decide(wish("acct-1", 30))).isInstanceOf(LimitDecision.Granted.class);
        assertThat(second.decide(wish("192.0.2.9", 40))).isInstanceOf(LimitDecision.Granted.class);
        millis += DAY;
        assertThat(second.decide(wish("acct-1", 70))).isInstanceOf(LimitDecision.Granted.class);
    }

    @Test
    void whoDoesNotLeadWritesNothingAndTheRestIsWrittenAtTheEnd() {
        LocalAccountLimiter counted = counting();
        use(counted, "acct-1", 70);
        log.leader = "c2";
        DailyUsageWriter loop = new DailyUsageWriter(log, counted, new ManualTime());
        loop.flush();
        assertThat(log.state().accounts().dayUsage().tokens()).isEmpty();
        log.leader = "c1";
        loop.close();
        assertThat(log.state().accounts().dayUsage().tokens("acct-1", 3)).isEqualTo(70);
    }

    private LocalAccountLimiter counting() {
        return new LocalAccountLimiter(log, () -> millis, () -> millis);
    }

    private void use(LocalAccountLimiter allowances, String account, long tokens) {
        QuotaRequest wish = wish(account, 90);
        assertThat(allowances.decide(wish)).isInstanceOf(LimitDecision.Granted.class);
        allowances.settle(new Settlement(wish.id(), account, true, tokens));
    }

    private QuotaRequest wish(String account, long tokens) {
        return new QuotaRequest(Integer.toString(++lastId), account, 1, tokens);
    }
}
