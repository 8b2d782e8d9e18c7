package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class SpinWaitPolicyTest {
    private final SpinWaitPolicy rhythm = new SpinWaitPolicy();
    private long now;

    private boolean closeAfter(long waitNanos) {
        rhythm.onWaitStart(now);
        now += waitNanos;
        rhythm.onComputeStart(now);
        return rhythm.tokensAreFrequent();
    }

    @Test
    void theFirstTokenIsWaitedForAwake() {
        assertThat(rhythm.tokensAreFrequent()).isTrue();
    }

    @Test
    void afterATokenThatTookLongTheNextIsNotUntilOneComesSoon() {
        assertThat(closeAfter(SpinWaitPolicy.MAX_SPIN_NANOS)).isTrue();
        assertThat(closeAfter(SpinWaitPolicy.MAX_SPIN_NANOS + 1)).isFalse();
        assertThat(closeAfter(5 * SpinWaitPolicy.MAX_SPIN_NANOS)).isFalse();
        assertThat(closeAfter(SpinWaitPolicy.MAX_SPIN_NANOS / 2)).isTrue();
    }

    /** The pause between two answers says nothing of the second one's tokens. */
    @Test
    void aPromptBeginsAnew() {
        assertThat(closeAfter(100 * SpinWaitPolicy.MAX_SPIN_NANOS)).isFalse();
        rhythm.onComputeStart(now);
        assertThat(rhythm.tokensAreFrequent()).isTrue();
    }

    @Test
    void itMaySleepForMostOfTheShortestOfTheLastWaits() {
        long[] waits = {4_000_000, 6_000_000, 5_000_000, 9_000_000};
        for (long wait : waits) {
            assertThat(rhythm.sleepNanos()).isZero(); // too little is known
            assertThat(closeAfter(wait)).isTrue();
        }
        assertThat(rhythm.sleepNanos()).isEqualTo(4_000_000 * 9 / 10 - 250_000);
        assertThat(closeAfter(8_000_000)).isTrue();
        assertThat(rhythm.sleepNanos()).isEqualTo(5_000_000 * 9 / 10 - 250_000);
    }

    @Test
    void tokensThatComeAtOnceLeaveNoTimeToSleep() {
        for (int i = 0; i < 10; i++) {
            assertThat(closeAfter(200_000)).isTrue();
        }
        assertThat(rhythm.sleepNanos()).isZero();
    }

    /** What was learnt of the last answer's tokens says nothing of the next one's. */
    @Test
    void afterAPromptNothingIsKnown() {
        for (int i = 0; i < 10; i++) {
            assertThat(closeAfter(5_000_000)).isTrue();
        }
        rhythm.onComputeStart(now);
        assertThat(rhythm.sleepNanos()).isZero();
    }

    @Test
    void whoKeepsFindingTokensAfterBeingAwaySleepsForAWhileAndTriesAgain() {
        for (int i = 0; i < SpinWaitPolicy.BUSY_PREEMPTIONS; i++) {
            assertThat(rhythm.isMachineBusy()).isFalse();
            rhythm.onMessageFound(SpinWaitPolicy.PREEMPTED_NANOS + 1);
            rhythm.onMessageFound(SpinWaitPolicy.PREEMPTED_NANOS);
        }
        rhythm.onComputeStart(now); // the machine is no less busy for another prompt
        for (int i = 0; i < SpinWaitPolicy.BUSY_BACKOFF_TOKENS; i++) {
            assertThat(rhythm.isMachineBusy()).isTrue();
            var _ = closeAfter(1);
        }
        assertThat(rhythm.isMachineBusy()).isFalse();
        rhythm.onMessageFound(SpinWaitPolicy.PREEMPTED_NANOS + 1);
        assertThat(rhythm.isMachineBusy()).as("earlier preemptions no longer count").isFalse();
    }

    @Test
    void toBeAwayNowAndThenIsNoSignOfABusyMachine() {
        for (int i = 0; i < 100; i++) {
            rhythm.onMessageFound(i % 4 == 0 ? SpinWaitPolicy.MAX_SPIN_NANOS : 0);
            assertThat(rhythm.isMachineBusy()).isFalse();
        }
    }
}
