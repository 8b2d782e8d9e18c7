package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class SpinWaitPolicyTest {
    private final SpinWaitPolicy rhythm = new SpinWaitPolicy();
    private long now;

    private boolean closeAfter(long waitNanos) {
        rhythm.waits(now);
        now += waitNanos;
        rhythm.computes(now);
        return rhythm.close();
    }

    @Test
    void theFirstTokenIsWaitedForAwake() {
        assertThat(rhythm.close()).isTrue();
    }

    @Test
    void afterATokenThatTookLongTheNextIsNotUntilOneComesSoon() {
        assertThat(closeAfter(SpinWaitPolicy.MOST_NANOS)).isTrue();
        assertThat(closeAfter(SpinWaitPolicy.MOST_NANOS + 1)).isFalse();
        assertThat(closeAfter(5 * SpinWaitPolicy.MOST_NANOS)).isFalse();
        assertThat(closeAfter(SpinWaitPolicy.MOST_NANOS / 2)).isTrue();
    }

    /** The pause between two answers says nothing of the second one's tokens. */
    @Test
    void aPromptBeginsAnew() {
        assertThat(closeAfter(100 * SpinWaitPolicy.MOST_NANOS)).isFalse();
        rhythm.computes(now);
        assertThat(rhythm.close()).isTrue();
    }

    @Test
    void itMaySleepForMostOfTheShortestOfTheLastWaits() {
        long[] waits = {4_000_000, 6_000_000, 5_000_000, 9_000_000};
        for (long wait : waits) {
            assertThat(rhythm.napNanos()).isZero(); // too little is known
            assertThat(closeAfter(wait)).isTrue();
        }
        assertThat(rhythm.napNanos()).isEqualTo(4_000_000 * 9 / 10 - 250_000);
        assertThat(closeAfter(8_000_000)).isTrue();
        assertThat(rhythm.napNanos()).isEqualTo(5_000_000 * 9 / 10 - 250_000);
    }

    @Test
    void tokensThatComeAtOnceLeaveNoTimeToSleep() {
        for (int i = 0; i < 10; i++) {
            assertThat(closeAfter(200_000)).isTrue();
        }
        assertThat(rhythm.napNanos()).isZero();
    }

    /** What was learnt of the last answer's tokens says nothing of the next one's. */
    @Test
    void afterAPromptNothingIsKnown() {
        for (int i = 0; i < 10; i++) {
            assertThat(closeAfter(5_000_000)).isTrue();
        }
        rhythm.computes(now);
        assertThat(rhythm.napNanos()).isZero();
    }

    @Test
    void whoKeepsFindingTokensAfterBeingAwaySleepsForAWhileAndTriesAgain() {
        for (int i = 0; i < SpinWaitPolicy.AWAY_TIMES; i++) {
            assertThat(rhythm.busy()).isFalse();
            rhythm.found(SpinWaitPolicy.AWAY_NANOS + 1);
            rhythm.found(SpinWaitPolicy.AWAY_NANOS);
        }
        rhythm.computes(now); // the machine is no less busy for another prompt
        for (int i = 0; i < SpinWaitPolicy.BUSY_TOKENS; i++) {
            assertThat(rhythm.busy()).isTrue();
            var _ = closeAfter(1);
        }
        assertThat(rhythm.busy()).isFalse();
        rhythm.found(SpinWaitPolicy.AWAY_NANOS + 1);
        assertThat(rhythm.busy()).as("what was seen before is forgotten").isFalse();
    }

    @Test
    void toBeAwayNowAndThenIsNoSignOfABusyMachine() {
        for (int i = 0; i < 100; i++) {
            rhythm.found(i % 4 == 0 ? SpinWaitPolicy.MOST_NANOS : 0);
            assertThat(rhythm.busy()).isFalse();
        }
    }
}
