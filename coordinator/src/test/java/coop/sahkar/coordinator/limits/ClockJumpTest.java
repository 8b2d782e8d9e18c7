package coop.sahkar.coordinator.limits;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.state.command.Command.SetAccess;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Tier;
import coop.sahkar.proto.PoolClock;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that a jump of a coordinator's wall clock neither raises nor lowers an account's quota. */
class ClockJumpTest {
    private static final long HOUR = 3_600_000;
    private static final long HALF_PAST_ELEVEN = 1_800_055_800_000L;

    private final AtomicLong wallMillis = new AtomicLong(HALF_PAST_ELEVEN);
    private final AtomicLong monotonicMillis = new AtomicLong();
    private final PoolClock clock = new PoolClock(wallMillis::get, monotonicMillis::get);
    private final FakeLog log = new FakeLog();
    private final LocalAccountLimiter limiter =
            new LocalAccountLimiter(log, clock::monotonicMillis, clock::earliestUnixMillis);
    private int lastId;

    @BeforeEach
    void twoAMinuteAndAHundredTokensADay() {
        Tier tier = new Tier(AccessPolicy.ANONYMOUS, 2, 0, 100, 0, 0);
        log.propose(
                new SetAccess(new AccessPolicy(true, new TreeMap<>(Map.of(tier.name(), tier)))));
    }

    private LimitDecision acquire() {
        lastId++;
        String id = Integer.toString(lastId);
        LimitDecision decision =
                limiter.decide(new QuotaRequest(id, "10.0.0.1", 1, 30, Workload.BATCH));
        if (decision instanceof LimitDecision.Granted) {
            limiter.settle(new Settlement(id, "10.0.0.1", true, 30));
        }
        return decision;
    }

    private void advance(long millis) {
        wallMillis.addAndGet(millis);
        monotonicMillis.addAndGet(millis);
    }

    @ParameterizedTest
    @ValueSource(longs = {HOUR, -HOUR})
    void minuteAndDayWindowsIgnoreTheJump(long jump) {
        assertThat(acquire()).isInstanceOf(LimitDecision.Granted.class);
        assertThat(acquire()).isInstanceOf(LimitDecision.Granted.class);
        wallMillis.addAndGet(jump);
        assertThat(refused(acquire()).limit()).isEqualTo(Limit.REQUESTS_PER_MINUTE);
        advance(61_000);
        assertThat(acquire()).isInstanceOf(LimitDecision.Granted.class);
        assertThat(refused(acquire()).limit()).isEqualTo(Limit.TOKENS_PER_DAY);
        wallMillis.addAndGet(-jump);
        advance(HOUR / 2);
        assertThat(acquire()).isInstanceOf(LimitDecision.Granted.class);
    }

    private static LimitDecision.Refused refused(LimitDecision decision) {
        assertThat(decision).isInstanceOf(LimitDecision.Refused.class);
        return (LimitDecision.Refused) decision;
    }
}
