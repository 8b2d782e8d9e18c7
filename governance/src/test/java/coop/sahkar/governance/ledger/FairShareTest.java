package coop.sahkar.governance.ledger;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** How an account's scheduling weight follows from its recent earnings and spending. */
class FairShareTest {
    private static final LedgerPolicy POLICY = LedgerPolicy.DEFAULT;
    private static final long HALF_LIFE = POLICY.halfLifeMillis();
    private static final long NOW = 1_000_000_000_000L;
    private static final long CREDIT = LedgerPolicy.MICROS_PER_CREDIT;

    /**
     * Each row has the credits recently earned, the credits recently spent, and the resulting
     * weight.
     */
    @ParameterizedTest
    @CsvSource({
        "0,         0,    16",
        "0,         50,   16",
        "1,         0,    72",
        "9,         0,   116",
        "9,         10,   66",
        "1,         100,  17",
        "1000000,   0,   127",
    })
    void earningRaisesTheWeightAndSpendingLowersIt(long earned, long spent, int weight) {
        assertThat(account(earned, spent).weight(NOW, POLICY)).isEqualTo(weight);
    }

    @Test
    void theWeightStaysBetweenMinAndMax() {
        CreditAccount contributor =
                new CreditAccount(0, 0, CreditAccount.MAX_RECENT_MICROS, 0, NOW);
        CreditAccount consumer = new CreditAccount(0, 0, 0, CreditAccount.MAX_RECENT_MICROS, NOW);
        assertThat(contributor.weight(NOW, POLICY)).isBetween(120, POLICY.maxWeight());
        assertThat(consumer.weight(NOW, POLICY)).isEqualTo(POLICY.minWeight());
    }

    @Test
    void earningsDecayExponentiallyToZero() {
        CreditAccount contributor = account(100, 0);
        int last = contributor.weight(NOW, POLICY);
        for (int half = 1; half < 40; half++) {
            int weight = contributor.weight(NOW + half * HALF_LIFE, POLICY);
            assertThat(weight).isLessThanOrEqualTo(last);
            last = weight;
        }
        assertThat(last).isEqualTo(POLICY.minWeight());
        assertThat(ExponentialDecay.decay(1_000_000, NOW, NOW + HALF_LIFE, HALF_LIFE))
                .isBetween(499_000L, 501_000L);
        assertThat(
                        ExponentialDecay.decay(
                                CreditAccount.MAX_RECENT_MICROS, 0, Long.MAX_VALUE / 2, HALF_LIFE))
                .isZero();
    }

    @Test
    void decayIsIndependentOfTheUpdateInterval() {
        long stepwise = 123_456_789;
        for (int i = 0; i < 100; i++) {
            stepwise =
                    ExponentialDecay.decay(
                            stepwise,
                            NOW + i * 7919L * 1000,
                            NOW + (i + 1) * 7919L * 1000,
                            HALF_LIFE);
        }
        assertThat(stepwise)
                .isEqualTo(
                        ExponentialDecay.decay(
                                123_456_789, NOW, NOW + 100 * 7919L * 1000, HALF_LIFE));
    }

    @Test
    void aBalanceWithoutRecentEarningsAddsNoWeight() {
        CreditAccount rich = new CreditAccount(1_000_000 * CREDIT, 0, 0, 0, NOW);
        assertThat(rich.weight(NOW, POLICY)).isEqualTo(POLICY.minWeight());
    }

    @Test
    void oneWrongTimestampAdvancesAtMostOneHalfLife() {
        Ledger ledger = Ledger.EMPTY;
        long[] times = {NOW, NOW + 1000 * HALF_LIFE, NOW + 1000};
        for (int i = 0; i < times.length; i++) {
            ledger = post(ledger, i + 1, times[i]);
        }
        assertThat(ledger.atMillis()).isEqualTo(NOW + HALF_LIFE);
    }

    private static Ledger post(Ledger before, int sequence, long atMillis) {
        var work = new java.util.TreeMap<String, Work>();
        work.put("a", new Work(0, 1));
        UsageBatch batch =
                new UsageBatch(
                        "c",
                        1,
                        sequence,
                        atMillis,
                        work,
                        work,
                        Work.NONE,
                        ActivityHistory.EMPTY,
                        new TreeMap<>());
        Ledger.Result result = before.post(batch, id -> id, POLICY);
        assertThat(result).isInstanceOf(Ledger.Result.Posted.class);
        return ((Ledger.Result.Posted) result).next();
    }

    private static CreditAccount account(long earned, long spent) {
        return new CreditAccount(0, 0, earned * CREDIT, spent * CREDIT, NOW);
    }
}
