package coop.sahkar.coordinator.limits;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.governance.Tier;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the rate limits of one account, in virtual time. */
class AccountWindowTest {
    private static final long DAY = 24L * 60 * 60 * 1000;

    private long millis = 7 * DAY + 1_234;
    private int lastId;

    @Test
    void aRefusedRequestIsGrantedAfterRetryAfter() {
        Tier tier = new Tier("t", 3, 0, 0, 0, 0);
        AccountWindow window = window();
        for (int i = 0; i < 3; i++) {
            assertThat(acquire(window, tier, 10).requests().remaining()).isEqualTo(2 - i);
            millis += 1_000;
        }
        LimitDecision.Refused refused = refused(acquire(window, tier, 10));
        assertThat(refused.limit()).isEqualTo(Limit.REQUESTS_PER_MINUTE);
        assertThat(refused.retryAfterMillis()).isBetween(57_000L, 57_500L);
        millis += refused.retryAfterMillis() - 1;
        assertThat(acquire(window, tier, 10)).isInstanceOf(LimitDecision.Refused.class);
        millis += 1;
        assertThat(acquire(window, tier, 10)).isInstanceOf(LimitDecision.Granted.class);
        assertThat(acquire(window, tier, 10)).isInstanceOf(LimitDecision.Refused.class);
    }

    @Test
    void tokensAreReservedUntilSettledAndUnusedOnesAreRefunded() {
        Tier tier = new Tier("t", 0, 100, 0, 0, 0);
        AccountWindow window = window();
        acquire(window, tier, 80);
        assertThat(refused(acquire(window, tier, 30)).limit()).isEqualTo(Limit.TOKENS_PER_MINUTE);
        window.settle(new Settlement("1", "a", true, 20), now());
        assertThat(window.tokensThisMinute(now())).isEqualTo(20);
        assertThat(acquire(window, tier, 80)).isInstanceOf(LimitDecision.Granted.class);
        window.settle(new Settlement("3", "a", true, 95), now());
        assertThat(window.tokensThisMinute(now())).isEqualTo(115);
        assertThat(refused(acquire(window, tier, 1)).tokens().remaining()).isZero();
    }

    @Test
    void aRequestAboveTheLimitIsGrantedInAnEmptyWindow() {
        Tier tier = new Tier("t", 0, 100, 1000, 0, 0);
        AccountWindow window = window();
        assertThat(acquire(window, tier, 400)).isInstanceOf(LimitDecision.Granted.class);
        LimitDecision.Refused refused = refused(acquire(window, tier, 400));
        millis += refused.retryAfterMillis();
        assertThat(acquire(window, tier, 400)).isInstanceOf(LimitDecision.Granted.class);
    }

    @Test
    void theDailyLimitResetsAtMidnightButNotWhenTheClockIsSetBack() {
        Tier tier = new Tier("t", 0, 0, 100, 0, 0);
        AccountWindow window = window();
        acquire(window, tier, 60);
        window.settle(new Settlement("1", "a", true, 60), now());
        LimitDecision.Refused refused = refused(acquire(window, tier, 50));
        assertThat(refused.limit()).isEqualTo(Limit.TOKENS_PER_DAY);
        assertThat(refused.retryAfterMillis()).isEqualTo(DAY - 1_234);
        AccountWindow later = window;
        ClockReading yesterday = new ClockReading(millis + 10, millis - DAY);
        assertThat(later.acquire(request(50), tier, yesterday))
                .isInstanceOf(LimitDecision.Refused.class);
        millis += refused.retryAfterMillis();
        assertThat(acquire(window, tier, 50)).isInstanceOf(LimitDecision.Granted.class);
        assertThat(window.tokensToday(now())).as("settled").isZero();
        window.settle(new Settlement("4", "a", true, 50), now());
        assertThat(window.tokensToday(now())).isEqualTo(50);
    }

    @Test
    void persistedDailyUsageCounts() {
        Tier tier = new Tier("t", 0, 0, 100, 0, 0);
        AccountWindow window = window();
        window.raiseDayUsageTo(90, now());
        window.raiseDayUsageTo(40, now());
        assertThat(acquire(window, tier, 20)).isInstanceOf(LimitDecision.Refused.class);
        assertThat(acquire(window, tier, 10)).isInstanceOf(LimitDecision.Granted.class);
    }

    @Test
    void concurrentSessionsAreLimitedAndUnsettledOnesExpire() {
        Tier tier = new Tier("t", 0, 0, 0, 2, 0);
        AccountWindow window = window();
        acquire(window, tier, 1);
        acquire(window, tier, 1);
        assertThat(refused(acquire(window, tier, 1)).limit()).isEqualTo(Limit.CONCURRENT_SESSIONS);
        window.settle(new Settlement("1", "a", true, 1), now());
        assertThat(acquire(window, tier, 1)).isInstanceOf(LimitDecision.Granted.class);
        millis += AccountWindow.RESERVATION_TTL_MILLIS;
        assertThat(window.sessions(now())).isZero();
        assertThat(acquire(window, tier, 1)).isInstanceOf(LimitDecision.Granted.class);
    }

    @Test
    void aSlotIsALeaseAndDoesNotCountAsARequest() {
        Tier tier = new Tier("t", 1, 0, 0, 1, 0);
        AccountWindow window = window();
        QuotaRequest held = QuotaRequest.forSlot("held", "a", Workload.BATCH);
        QuotaRequest next = QuotaRequest.forSlot("next", "a", Workload.BATCH);
        window.acquire(held, tier, now());
        millis += QuotaRequest.SLOT_LEASE_MILLIS - 1;
        window.acquire(held, tier, now());
        millis += QuotaRequest.SLOT_LEASE_MILLIS - 1;
        assertThat(refused(window.acquire(next, tier, now())).limit())
                .isEqualTo(Limit.CONCURRENT_SESSIONS);
        millis += 1;
        assertThat(window.acquire(next, tier, now())).isInstanceOf(LimitDecision.Granted.class);
        assertThat(window.requestsThisMinute(now())).isZero();
    }

    @Test
    void embeddingRequestsHaveTheirOwnLargerWindow() {
        Tier tier = new Tier("t", 2, 0, 0, 0, 0);
        AccountWindow window = window();
        for (int i = 0; i <= 20; i++) {
            QuotaRequest chunk = new QuotaRequest("e" + i, "a", 0, 1, Workload.EMBEDDING);
            assertThat(window.acquire(chunk, tier, now()))
                    .isInstanceOf(
                            i < 20 ? LimitDecision.Granted.class : LimitDecision.Refused.class);
        }
        assertThat(acquire(window, tier, 1).requests().remaining()).isEqualTo(1);
    }

    @Test
    void aServerSideFailureDoesNotCountAsARequest() {
        Tier tier = new Tier("t", 1, 0, 0, 0, 0);
        AccountWindow window = window();
        acquire(window, tier, 10);
        window.settle(new Settlement("1", "a", false, 0), now());
        assertThat(window.isIdle(now())).isTrue();
        assertThat(acquire(window, tier, 10)).isInstanceOf(LimitDecision.Granted.class);
    }

    @Test
    void aRequestAdmittedByAnotherCoordinatorCountsWhenSettled() {
        Tier tier = new Tier("t", 1, 100, 0, 0, 0);
        AccountWindow window = window();
        window.settle(new Settlement("elsewhere", "a", true, 40), now());
        assertThat(window.tokensThisMinute(now())).isEqualTo(40);
        assertThat(acquire(window, tier, 1)).isInstanceOf(LimitDecision.Refused.class);
    }

    @Test
    void aDuplicateRequestIsCountedOnce() {
        Tier tier = new Tier("t", 5, 100, 0, 0, 0);
        AccountWindow window = window();
        window.acquire(new QuotaRequest("same", "a", 1, 10, Workload.BATCH), tier, now());
        LimitDecision again =
                window.acquire(new QuotaRequest("same", "a", 1, 10, Workload.BATCH), tier, now());
        assertThat(again.requests().remaining()).isEqualTo(4);
        assertThat(again.tokens().remaining()).isEqualTo(90);
    }

    /** Sends ten times the allowed rate, at random intervals, for ten minutes. */
    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3, 4})
    void grantsMatchTheLimitAndNoMinuteExceedsIt(long seed) {
        int limit = 60;
        int tokens = 20;
        Tier tier = new Tier("t", limit, limit * tokens * 2, 0, 0, 0);
        Random random = new Random(seed);
        AccountWindow window = window();
        long begin = millis;
        SlidingWindow passed = new SlidingWindow();
        int granted = 0;
        int minutes = 10;
        while (millis < begin + minutes * 60_000L) {
            if (acquire(window, tier, tokens) instanceof LimitDecision.Granted) {
                window.settle(new Settlement(Integer.toString(lastId), "a", true, tokens), now());
                granted++;
                passed.add(1, millis);
            }
            assertThat(passed.used(millis)).isLessThanOrEqualTo(limit);
            millis += random.nextInt(200);
        }
        assertThat(granted).isBetween(limit * minutes * 98 / 100, limit * minutes);
    }

    private AccountWindow window() {
        return new AccountWindow(now());
    }

    private LimitDecision acquire(AccountWindow window, Tier tier, long tokens) {
        return window.acquire(request(tokens), tier, now());
    }

    private QuotaRequest request(long tokens) {
        return new QuotaRequest(Integer.toString(++lastId), "a", 1, tokens, Workload.BATCH);
    }

    private static LimitDecision.Refused refused(LimitDecision decision) {
        assertThat(decision).isInstanceOf(LimitDecision.Refused.class);
        return (LimitDecision.Refused) decision;
    }

    private ClockReading now() {
        return new ClockReading(millis, millis);
    }
}
