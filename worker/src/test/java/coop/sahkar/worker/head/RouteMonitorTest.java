package coop.sahkar.worker.head;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.head.RouteMonitor.Healthy;
import coop.sahkar.worker.head.RouteMonitor.Lost;
import coop.sahkar.worker.head.RouteMonitor.ProbeAll;
import coop.sahkar.worker.head.RouteMonitor.Retransmit;
import coop.sahkar.worker.head.RouteMonitor.Stalled;
import coop.sahkar.worker.head.RouteMonitor.Verdict;
import coop.sahkar.worker.stage.StageMessage.Activity;
import coop.sahkar.worker.stage.StageMessage.ProbeResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RouteMonitorTest {
    private static final SessionId SESSION = new SessionId(1, 2);
    private static final long STALL_MILLIS = 20_000;
    private static final long BATCH = millis(2);

    private RouteMonitor monitor = new RouteMonitor(3, STALL_MILLIS, 1, millis(1));
    private long now = millis(1);

    private static long millis(long millis) {
        return TimeUnit.MILLISECONDS.toNanos(millis);
    }

    private void roundTrips(int count, long millis) {
        for (int i = 0; i < count; i++) {
            now += millis(millis);
            monitor.onProgress(now);
        }
    }

    private Verdict tickAfter(long millis) {
        now += millis(millis);
        return monitor.tick(now, BATCH);
    }

    /** Delivers a stage's probe reply with its computed, queued and sent positions. */
    private void replyToProbe(int round, int stage, int held, int queued, int sent) {
        replyToProbe(
                round, stage, held, queued, sent, queued > sent ? Activity.WORKING : Activity.IDLE);
    }

    private void replyToProbe(
            int round, int stage, int held, int queued, int sent, Activity activity) {
        monitor.onProbeReply(
                new ProbeResponse(
                        SESSION, 1, stage, round, true, held, queued, true, sent, 1000, 1000,
                        activity));
    }

    @ParameterizedTest
    @CsvSource({"0, 2000", "10, 300", "40, 300", "60, 360", "500, 3000", "5000, 10000"})
    void theSilenceTimeoutAdaptsToRoundTripTimes(long tripMillis, long deadlineMillis) {
        if (tripMillis > 0) {
            roundTrips(5, tripMillis);
        }
        assertThat(monitor.silenceTimeoutNanos()).isEqualTo(millis(deadlineMillis));
        assertThat(tickAfter(deadlineMillis - 1)).isEqualTo(new Healthy());
        assertThat(tickAfter(1)).isEqualTo(new ProbeAll(1));
    }

    @Test
    void oneSlowRoundTripDoesNotInflateTheTimeouts() {
        roundTrips(4, 10);
        roundTrips(1, 1000);
        roundTrips(2, 10);
        assertThat(monitor.silenceTimeoutNanos()).isEqualTo(millis(2000));
        tickAfter(2000);
        replyToProbe(1, 0, 9, 9, 9);
        replyToProbe(1, 1, 9, 9, 9);
        assertThat(tickAfter(400)).isInstanceOf(Lost.class);
    }

    @Test
    void aStageThatMissesAProbeIsLost() {
        roundTrips(5, 10);
        assertThat(tickAfter(300)).isEqualTo(new ProbeAll(1));
        replyToProbe(1, 0, 9, 9, 9);
        replyToProbe(1, 1, 9, 9, 9);
        assertThat(tickAfter(399)).isEqualTo(new Healthy());
        assertThat(tickAfter(1))
                .isEqualTo(new Lost(List.of(2), "did not answer a probe within 400 ms"));
    }

    @Test
    void aStageThatMayBeComputingGetsALongerProbeTimeout() {
        roundTrips(5, 10);
        tickAfter(300);
        replyToProbe(1, 0, 9, 9, 9);
        replyToProbe(1, 1, 9, 9, 9);
        now += millis(500);
        assertThat(monitor.tick(now, millis(200))).isEqualTo(new Healthy());
        now += millis(300);
        assertThat(monitor.tick(now, millis(200))).isInstanceOf(Lost.class);
    }

    /** Another thread of the worker replies to probes, however long the batch takes. */
    @Test
    void aStageThatReportsComputingIsNotLost() {
        roundTrips(5, 10);
        for (int round = 1; round <= 3; round++) {
            assertThat(tickAfter(10_000)).isEqualTo(new ProbeAll(round));
            replyToProbe(round, 0, 9, 9, 9);
            replyToProbe(round, 1, 9, 9, 9);
            monitor.onProbeReply(computing(2, round));
            assertThat(tickAfter(5000)).isEqualTo(new Healthy());
        }
    }

    /** The reply with the stage's positions follows the batch and replaces the early reply. */
    @Test
    void theFullReplyAfterABatchIsEvaluated() {
        roundTrips(5, 10);
        for (int round = 1; round <= 2; round++) {
            assertThat(tickAfter(300)).isEqualTo(new ProbeAll(round));
            replyToProbe(round, 0, 9, 9, 9);
            monitor.onProbeReply(computing(2, round));
            replyToProbe(round, 2, 8, 8, 8);
            monitor.onProbeReply(computing(2, round));
            replyToProbe(round, 1, 9, 9, 9);
            Verdict linkLost = new Lost(List.of(2), "receives nothing from the upstream stage");
            assertThat(tickAfter(0)).isEqualTo(round == 1 ? new Retransmit() : linkLost);
        }
    }

    private static ProbeResponse computing(int stage, int round) {
        return new ProbeResponse(
                SESSION, 1, stage, round, true, 0, 512, true, 0, 0, 0, Activity.COMPUTING);
    }

    @Test
    void slowRoundTripsExtendTheProbeTimeout() {
        roundTrips(5, 900);
        tickAfter(5400);
        replyToProbe(1, 0, 9, 9, 9);
        replyToProbe(1, 1, 9, 9, 9);
        assertThat(tickAfter(1799)).isEqualTo(new Healthy());
        assertThat(tickAfter(1)).isInstanceOf(Lost.class);
    }

    @Test
    void ifNoDownstreamStageRepliesAllAreProbedAgain() {
        roundTrips(5, 10);
        tickAfter(300);
        replyToProbe(1, 0, 9, 9, 9);
        assertThat(tickAfter(400)).isEqualTo(new ProbeAll(2));
        replyToProbe(1, 1, 9, 9, 9);
        replyToProbe(2, 0, 9, 9, 9);
        assertThat(tickAfter(400))
                .isInstanceOfSatisfying(
                        Lost.class, lost -> assertThat(lost.stages()).containsExactly(1, 2));
    }

    @ParameterizedTest
    @CsvSource({
        "true, true, 9, 8, true, 9", // sent by stage 1, not received by stage 2
        "false, true, 9, 9, true, 9", // stage 2 has not opened the session
        "true, false, 9, 9, true, 9" // stage 1 has not received stage 2's position
    })
    void aLinkCountsAsBrokenAfterOneFailedRetransmission(
            boolean open, boolean flowing, int sent, int queued, boolean tail, int end) {
        roundTrips(5, 10);
        Verdict last = new Healthy();
        for (int round = 1; round <= 2; round++) {
            assertThat(tickAfter(300)).isEqualTo(new ProbeAll(round));
            replyToProbe(round, 0, 9, 9, 9);
            monitor.onProbeReply(
                    new ProbeResponse(
                            SESSION, 1, 1, round, true, 9, 9, flowing, sent, 0, 0, Activity.IDLE));
            monitor.onProbeReply(
                    new ProbeResponse(
                            SESSION,
                            1,
                            2,
                            round,
                            open,
                            queued,
                            queued,
                            tail,
                            end,
                            0,
                            0,
                            Activity.IDLE));
            last = tickAfter(0);
            if (round == 1) {
                assertThat(last).isEqualTo(new Retransmit());
            }
        }
        assertThat(last)
                .isEqualTo(new Lost(List.of(2), "receives nothing from the upstream stage"));
    }

    @Test
    void aLinkIsNotBlamedUntilTheRetransmissionHasReachedIt() {
        roundTrips(5, 10);
        assertThat(probeBrokenLastLink(1, 9, 9)).isEqualTo(new Retransmit());
        assertThat(probeBrokenLastLink(2, 9, 20)).isEqualTo(new Healthy());
        assertThat(probeBrokenLastLink(3, 9, 20)).isEqualTo(new Healthy());
        assertThat(probeBrokenLastLink(4, 9, 9)).isInstanceOf(Lost.class);
    }

    /** Probes a route whose tail has received nothing, given the head's positions. */
    private Verdict probeBrokenLastLink(int round, int held, int queued) {
        assertThat(tickAfter(300)).isEqualTo(new ProbeAll(round));
        replyToProbe(round, 0, held, queued, 9);
        replyToProbe(round, 1, 9, 9, 9);
        replyToProbe(round, 2, 0, 0, 0);
        return tickAfter(0);
    }

    @Test
    void ifTheReplacementReceivesNothingEitherTheUpstreamStageIsBlamed() {
        roundTrips(5, 10);
        assertThat(blamedForBrokenLink(1, 2)).isEqualTo(List.of(2));
        assertThat(blamedForBrokenLink(1, 2)).isEqualTo(List.of(1));
        assertThat(blamedForBrokenLink(1, 2)).isEqualTo(List.of(2));
        monitor.onProgress(now);
        assertThat(blamedForBrokenLink(1, 2)).isEqualTo(List.of(2));
        assertThat(blamedForBrokenLink(0, 1)).isEqualTo(List.of(1));
        assertThat(blamedForBrokenLink(0, 1)).isEqualTo(List.of(1));
    }

    /**
     * Returns the stages that are blamed when the link between two stages drops everything, and
     * then renews the route.
     */
    private List<Integer> blamedForBrokenLink(int from, int to) {
        Verdict last = new Healthy();
        while (!(last instanceof Lost)) {
            last = tickAfter(100);
            if (last instanceof ProbeAll(int round)) {
                for (int stage = 0; stage < 3; stage++) {
                    int queued = stage < to ? 9 : 8;
                    replyToProbe(
                            round, stage, queued, queued, stage <= from ? 9 : 8, Activity.IDLE);
                }
            }
        }
        monitor.onRerouted(3, now);
        return ((Lost) last).stages();
    }

    @Test
    void aStageThatMakesProgressIsNotLost() {
        roundTrips(5, 10);
        for (int round = 1; round <= 20; round++) {
            assertThat(tickAfter(300)).isEqualTo(new ProbeAll(round));
            replyToProbe(round, 0, 500, 500, 500);
            replyToProbe(round, 1, 10 * round, 500, 10 * round);
            replyToProbe(round, 2, 400, 400, 400);
            assertThat(tickAfter(0)).isEqualTo(new Healthy());
        }
    }

    @Test
    void anIdleRouteIsProbedWithBackoffAndStallsAfterOneRetransmission() {
        roundTrips(5, 10);
        long[] waits = {300, 300, 600, 1200, 2400, 4800, 9600, 10_000};
        int round = 0;
        for (long wait : waits) {
            assertThat(tickAfter(wait - 1)).isEqualTo(new Healthy());
            assertThat(tickAfter(1)).isEqualTo(new ProbeAll(++round));
            for (int stage = 0; stage < 3; stage++) {
                replyToProbe(round, stage, 9, 9, 9);
            }
            Verdict expected =
                    switch (round) {
                        case 3 -> new Retransmit();
                        case 8 -> new Stalled(28_000);
                        default -> new Healthy();
                    };
            assertThat(tickAfter(0)).isEqualTo(expected);
        }
        monitor.onProgress(now);
        assertThat(monitor.silenceTimeoutNanos()).isEqualTo(millis(10_000));
    }

    @Test
    void theRowsOfARetransmissionDoNotCauseAnother() {
        roundTrips(5, 10);
        List<Verdict> verdicts = new ArrayList<>();
        for (int round = 1; round <= 12; round++) {
            assertThat(tickAfter(10_000)).isEqualTo(new ProbeAll(round));
            for (int stage = 0; stage < 3; stage++) {
                replyToProbe(round, stage, round == 4 ? 8 : 9, 9, round == 4 ? 8 : 9);
            }
            verdicts.add(tickAfter(0));
        }
        assertThat(verdicts).containsOnlyOnce(new Retransmit());
        assertThat(verdicts.getLast()).isInstanceOf(Stalled.class);
    }

    /** Its rows wait behind those of other sessions, or crawl over a home's uplink. */
    @Test
    void aRouteLivesForHoursWhileAStageHasWork() {
        roundTrips(5, 10);
        for (int round = 1; round <= 1000; round++) {
            assertThat(tickAfter(10_000)).isEqualTo(new ProbeAll(round));
            replyToProbe(round, 0, 500, 500, 500);
            replyToProbe(round, 1, 500, 500, 500, Activity.WORKING);
            replyToProbe(round, 2, 0, 0, 0);
            assertThat(tickAfter(0)).isEqualTo(new Healthy());
        }
    }

    @Test
    void rowsThatWereSentAfterTheNextStageHadReportedAreNoGap() {
        roundTrips(5, 10);
        assertThat(tickAfter(300)).isEqualTo(new ProbeAll(1));
        replyToProbe(1, 0, 200, 200, 200);
        monitor.onProbeReply(computing(1, 1));
        replyToProbe(1, 2, 100, 100, 100);
        assertThat(tickAfter(0)).isEqualTo(new Healthy());
        replyToProbe(1, 1, 200, 200, 200);
        assertThat(tickAfter(14_000)).isEqualTo(new Healthy());
    }

    @Test
    void aStageThatNeverGetsCreditShowsABrokenLink() {
        roundTrips(5, 10);
        for (int round = 1; round <= 2; round++) {
            assertThat(tickAfter(300)).isEqualTo(new ProbeAll(round));
            replyToProbe(round, 0, 300, 400, 300, Activity.AWAITING_CREDIT);
            replyToProbe(round, 1, 200, 300, 200, Activity.AWAITING_CREDIT);
            replyToProbe(round, 2, 200, 200, 200);
            Verdict linkLost = new Lost(List.of(2), "receives nothing from the upstream stage");
            assertThat(tickAfter(0)).isEqualTo(round == 1 ? new Retransmit() : linkLost);
        }
    }

    @Test
    void aWorkerFarSlowerThanItUsedToBeIsReplaced() {
        roundTrips(RouteMonitor.ROUND_TRIP_WINDOW, 40);
        roundTrips(RouteMonitor.ROUND_TRIP_WINDOW - 1, 400);
        assertThat(tickAfter(0)).isEqualTo(new Healthy());
        roundTrips(1, 400);
        assertThat(tickAfter(0)).isEqualTo(new ProbeAll(1));
        replyToProbe(1, 0, 9, 9, 9);
        roundTrips(1, 400);
        monitor.onProbeReply(
                new ProbeResponse(
                        SESSION, 1, 1, 1, true, 9, 9, true, 9, 370_000, 15_000, Activity.IDLE));
        monitor.onProbeReply(
                new ProbeResponse(
                        SESSION, 1, 2, 1, true, 9, 9, true, 9, 11_000, 10_000, Activity.IDLE));
        assertThat(tickAfter(0)).isEqualTo(new Lost(List.of(1), "is 25 times slower than usual"));
    }

    @Test
    void aRouteThatIsSlowForAnotherReasonIsKept() {
        roundTrips(RouteMonitor.ROUND_TRIP_WINDOW, 40);
        roundTrips(RouteMonitor.ROUND_TRIP_WINDOW, 400);
        assertThat(tickAfter(0)).isEqualTo(new ProbeAll(1));
        for (int stage = 0; stage < 3; stage++) {
            replyToProbe(1, stage, 9, 9, 9);
        }
        assertThat(tickAfter(0)).isEqualTo(new Healthy());
        assertThat(tickAfter(0)).isEqualTo(new Healthy());
    }

    @Test
    void aSingleStageIsNeverLost() {
        monitor = new RouteMonitor(1, STALL_MILLIS, 1, now);
        assertThat(tickAfter(100_000)).isEqualTo(new ProbeAll(1));
        replyToProbe(1, 0, 9, 20, 9);
        assertThat(tickAfter(100_000)).isEqualTo(new Healthy());
    }

    @Test
    void theFactorStretchesTheDeadlineAndTheProbeTimeout() {
        monitor = new RouteMonitor(3, STALL_MILLIS, 100, now);
        roundTrips(5, 10);
        assertThat(tickAfter(29_999)).isEqualTo(new Healthy());
        assertThat(tickAfter(1)).isEqualTo(new ProbeAll(1));
        replyToProbe(1, 0, 9, 9, 9);
        replyToProbe(1, 1, 9, 9, 9);
        assertThat(tickAfter(39_999)).isEqualTo(new Healthy());
        assertThat(tickAfter(1))
                .isEqualTo(new Lost(List.of(2), "did not answer a probe within 40000 ms"));
    }

    @Test
    void theFactorStretchesTheTripTimeThatCountsAsSlow() {
        monitor = new RouteMonitor(3, STALL_MILLIS, 100, now);
        roundTrips(RouteMonitor.ROUND_TRIP_WINDOW + 1, 40);
        roundTrips(RouteMonitor.ROUND_TRIP_WINDOW, 32_000);
        assertThat(tickAfter(0)).isEqualTo(new Healthy());
        roundTrips(RouteMonitor.ROUND_TRIP_WINDOW, 32_001);
        assertThat(tickAfter(0)).isEqualTo(new ProbeAll(1));
    }
}
