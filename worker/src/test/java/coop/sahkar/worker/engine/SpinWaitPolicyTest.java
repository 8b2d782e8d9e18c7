package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class SpinWaitPolicyTest {
    private final SpinWaitPolicy policy = new SpinWaitPolicy();
    private long now;

    private boolean spinsAfterWait(long waitNanos) {
        policy.onWaitStart(now);
        now += waitNanos;
        policy.onComputeStart(now);
        return policy.tokensAreFrequent();
    }

    @Test
    void spinsForTheFirstToken() {
        assertThat(policy.tokensAreFrequent()).isTrue();
    }

    @Test
    void stopsSpinningAfterASlowTokenUntilAFastOneArrives() {
        assertThat(spinsAfterWait(SpinWaitPolicy.MAX_SPIN_NANOS)).isTrue();
        assertThat(spinsAfterWait(SpinWaitPolicy.MAX_SPIN_NANOS + 1)).isFalse();
        assertThat(spinsAfterWait(5 * SpinWaitPolicy.MAX_SPIN_NANOS)).isFalse();
        assertThat(spinsAfterWait(SpinWaitPolicy.MAX_SPIN_NANOS / 2)).isTrue();
    }

    /** The pause between two generations does not predict the second one's token interval. */
    @Test
    void aPromptReenablesSpinning() {
        assertThat(spinsAfterWait(100 * SpinWaitPolicy.MAX_SPIN_NANOS)).isFalse();
        policy.onComputeStart(now);
        assertThat(policy.tokensAreFrequent()).isTrue();
    }

    @Test
    void sleepsForMostOfTheShortestRecentWait() {
        long[] waits = {4_000_000, 6_000_000, 5_000_000, 9_000_000};
        for (long wait : waits) {
            assertThat(policy.sleepNanos()).isZero(); // too few samples
            assertThat(spinsAfterWait(wait)).isTrue();
        }
        assertThat(policy.sleepNanos()).isEqualTo(4_000_000 * 9 / 10 - 250_000);
        assertThat(spinsAfterWait(8_000_000)).isTrue();
        assertThat(policy.sleepNanos()).isEqualTo(5_000_000 * 9 / 10 - 250_000);
    }

    @Test
    void doesNotSleepBetweenFastTokens() {
        for (int i = 0; i < 10; i++) {
            assertThat(spinsAfterWait(200_000)).isTrue();
        }
        assertThat(policy.sleepNanos()).isZero();
    }

    /** The wait times of one generation do not predict those of the next. */
    @Test
    void aPromptResetsTheWaitHistory() {
        for (int i = 0; i < 10; i++) {
            assertThat(spinsAfterWait(5_000_000)).isTrue();
        }
        policy.onComputeStart(now);
        assertThat(policy.sleepNanos()).isZero();
    }

    @Test
    void repeatedPreemptionSuspendsSpinningTemporarily() {
        for (int i = 0; i < SpinWaitPolicy.BUSY_PREEMPTIONS; i++) {
            assertThat(policy.isMachineBusy()).isFalse();
            policy.onMessageFound(SpinWaitPolicy.PREEMPTED_NANOS + 1);
            policy.onMessageFound(SpinWaitPolicy.PREEMPTED_NANOS);
        }
        policy.onComputeStart(now); // a new prompt does not reset the busy state
        for (int i = 0; i < SpinWaitPolicy.BUSY_BACKOFF_TOKENS; i++) {
            assertThat(policy.isMachineBusy()).isTrue();
            var _ = spinsAfterWait(1);
        }
        assertThat(policy.isMachineBusy()).isFalse();
        policy.onMessageFound(SpinWaitPolicy.PREEMPTED_NANOS + 1);
        assertThat(policy.isMachineBusy()).as("earlier preemptions no longer count").isFalse();
    }

    @Test
    void occasionalPreemptionDoesNotMarkTheMachineBusy() {
        for (int i = 0; i < 100; i++) {
            policy.onMessageFound(i % 4 == 0 ? SpinWaitPolicy.MAX_SPIN_NANOS : 0);
            assertThat(policy.isMachineBusy()).isFalse();
        }
    }
}
