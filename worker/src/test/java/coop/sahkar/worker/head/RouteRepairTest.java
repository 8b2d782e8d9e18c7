package coop.sahkar.worker.head;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.worker.stage.Routes;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/**
 * Tests every transition of the state diagram in {@link RouteRepair}, and the events that cause
 * none.
 */
class RouteRepairTest {
    private static final SealedTicket FIRST = route(1, "w1", "w2");
    private static final Problem LOST = Problem.of(Problem.Kind.WORKER_LOST, "Worker w1 is gone.");
    private static final Problem NONE = Problem.of(Problem.Kind.MODEL_INCOMPLETE, "No spare.");

    private final RouteRepair repair = new RouteRepair(FIRST, 1);

    private static SealedTicket route(int epoch, String middle, String tail) {
        List<RouteStage> stages = new ArrayList<>(Routes.even(3));
        stages.set(1, new RouteStage(middle, "h:1", stages.get(1).span()));
        stages.set(2, new RouteStage(tail, "h:2", stages.get(2).span()));
        return Routes.ticket(1, epoch, stages, 100);
    }

    private static long millis(long millis) {
        return TimeUnit.MILLISECONDS.toNanos(millis);
    }

    private static RouteRepair.RequestRoute assertRouteRequest(RouteRepair.Action action) {
        assertThat(action).isInstanceOf(RouteRepair.RequestRoute.class);
        return (RouteRepair.RequestRoute) action;
    }

    @Test
    void aLossRequestsARouteImmediatelyAndOpensIt() {
        RouteRepair.RequestRoute request =
                assertRouteRequest(repair.onWorkerLost("w1", LOST, millis(5)));
        assertThat(request.newest()).isEqualTo(FIRST);
        assertThat(request.lost()).containsExactly("w1");
        assertThat(request.cause()).isEqualTo(LOST);
        assertThat(repair.isInProgress()).isTrue();
        SealedTicket next = route(2, "s1", "w2");
        assertThat(repair.onReply(new RerouteResult.Found(next), millis(9)))
                .isEqualTo(new RouteRepair.Reopen(next, millis(4)));
        assertThat(repair.isInProgress()).isFalse();
        assertThat(assertRouteRequest(repair.onWorkerLost("s1", LOST, millis(20))).newest())
                .isEqualTo(next);
    }

    @Test
    void irrelevantEventsCauseNoTransition() {
        assertThat(repair.onWorkerLost("w9", LOST, 1)).isEqualTo(new RouteRepair.NoAction());
        assertThat(repair.onReply(new RerouteResult.Found(route(2, "s1", "w2")), 1))
                .isEqualTo(new RouteRepair.NoAction());
        assertThat(repair.tick(millis(60_000))).isEqualTo(new RouteRepair.NoAction());
        repair.onWorkerLost("w1", LOST, 1);
        assertThat(repair.onWorkerLost("w1", LOST, 2)).isEqualTo(new RouteRepair.NoAction());
        assertThat(repair.onReply(new RerouteResult.Found(FIRST), 3))
                .isEqualTo(new RouteRepair.NoAction());
    }

    @Test
    void aRouteOverAWorkerThatWasLostMeanwhileIsNotOpened() {
        repair.onWorkerLost("w1", LOST, millis(5));
        assertThat(repair.onWorkerLost("w2", LOST, millis(6)))
                .isEqualTo(new RouteRepair.NoAction());
        SealedTicket stale = route(2, "s1", "w2");
        RouteRepair.RequestRoute again =
                assertRouteRequest(repair.onReply(new RerouteResult.Found(stale), millis(7)));
        assertThat(again.newest()).isEqualTo(stale);
        assertThat(again.lost()).containsExactly("w1", "w2");
        SealedTicket next = route(3, "s1", "s2");
        assertThat(repair.onReply(new RerouteResult.Found(next), millis(8)))
                .isEqualTo(new RouteRepair.Reopen(next, millis(3)));
    }

    @Test
    void retriesWithBackoffWhileNoRouteIsAvailable() {
        long now = 0;
        repair.onWorkerLost("w1", LOST, now);
        List<Long> pauses = new ArrayList<>();
        for (int i = 0; i < 7; i++) {
            assertThat(repair.onReply(new RerouteResult.Unavailable(NONE), now))
                    .isEqualTo(new RouteRepair.NoAction());
            long asleep = now;
            while (repair.tick(now) instanceof RouteRepair.NoAction) {
                now += millis(10);
            }
            pauses.add(TimeUnit.NANOSECONDS.toMillis(now - asleep));
        }
        assertThat(pauses).containsExactly(50L, 100L, 200L, 400L, 800L, 1000L, 1000L);
    }

    @Test
    void givesUpAfterTheSearchTimeoutAndReportsBothCauses() {
        repair.onWorkerLost("w1", LOST, 0);
        RouteRepair.Action action =
                repair.onReply(
                        new RerouteResult.Unavailable(NONE), RouteRepair.SEARCH_TIMEOUT_NANOS);
        assertThat(action).isInstanceOf(RouteRepair.GiveUp.class);
        RouteRepair.GiveUp end = (RouteRepair.GiveUp) action;
        assertThat(end.noSpareRoute()).isTrue();
        assertThat(end.workerId()).isEqualTo("w1");
        assertThat(end.problem().kind()).isEqualTo(Problem.Kind.WORKER_LOST);
        assertThat(end.problem().message()).contains("w1 is gone").contains("No spare.");
        assertThat(repair.onWorkerLost("w2", LOST, 1)).isEqualTo(new RouteRepair.NoAction());
    }

    @Test
    void givesUpImmediatelyIfTheRequestIsRejected() {
        repair.onWorkerLost("w1", LOST, 0);
        assertThat(repair.onReply(new RerouteResult.Rejected(NONE), 1))
                .isInstanceOfSatisfying(
                        RouteRepair.GiveUp.class, end -> assertThat(end.noSpareRoute()).isFalse());
    }

    @Test
    void returnsTheSessionImmediatelyIfANewHeadIsNeeded() {
        repair.onWorkerLost("w1", LOST, 0);
        assertThat(repair.onReply(new RerouteResult.NeedsNewHead(NONE), 1))
                .isInstanceOfSatisfying(
                        RouteRepair.GiveUp.class, end -> assertThat(end.noSpareRoute()).isTrue());
    }

    @Test
    void aHeadThatLosesItsOwnWorkerLeavesTheWholeSearchToTheGateway() {
        String own = FIRST.ticket().head().workerId();
        assertThat(repair.onWorkerLost(own, LOST, 0))
                .isEqualTo(new RouteRepair.GiveUp(LOST, own, false));
    }

    @Test
    void aReplyTimeoutCountsAsNoRouteAvailable() {
        repair.onWorkerLost("w1", LOST, 0);
        assertThat(repair.tick(RouteRepair.REPLY_TIMEOUT_NANOS - 1))
                .isEqualTo(new RouteRepair.NoAction());
        assertThat(repair.tick(RouteRepair.REPLY_TIMEOUT_NANOS))
                .isEqualTo(new RouteRepair.NoAction());
        assertRouteRequest(
                repair.tick(RouteRepair.REPLY_TIMEOUT_NANOS + RouteRepair.INITIAL_BACKOFF_NANOS));
    }

    @Test
    void theExclusionOfALostWorkerExpires() {
        repair.onWorkerLost("w1", LOST, 0);
        SealedTicket next = route(2, "s1", "w2");
        repair.onReply(new RerouteResult.Found(next), millis(1));
        long soon = RouteRepair.EXCLUSION_NANOS - 1;
        assertThat(assertRouteRequest(repair.onWorkerLost("w2", LOST, soon)).lost())
                .containsExactly("w1", "w2");
        repair.onReply(new RerouteResult.Found(route(3, "s1", "s2")), soon);
        assertThat(assertRouteRequest(repair.onWorkerLost("s1", LOST, soon + 1)).lost())
                .containsExactly("s1", "w2");
    }

    @Test
    void theExclusionExpiresEarlierIfThereIsNoOtherRoute() {
        repair.onWorkerLost("w1", LOST, 0);
        repair.onReply(
                new RerouteResult.Unavailable(NONE),
                RouteRepair.SHORT_EXCLUSION_NANOS - millis(60));
        long soon = RouteRepair.SHORT_EXCLUSION_NANOS - millis(1);
        assertThat(assertRouteRequest(repair.tick(soon)).lost()).containsExactly("w1");
        repair.onReply(new RerouteResult.Unavailable(NONE), RouteRepair.SHORT_EXCLUSION_NANOS);
        assertThat(
                        assertRouteRequest(
                                        repair.tick(
                                                RouteRepair.SHORT_EXCLUSION_NANOS + millis(200)))
                                .lost())
                .isEmpty();
    }

    @Test
    void aLeavingWorkerIsReplacedWhileTheRouteKeepsRunning() {
        RouteRepair.RequestRoute request =
                assertRouteRequest(repair.onWorkersLeaving(Set.of("w1"), millis(5)));
        assertThat(request.lost()).containsExactly("w1");
        assertThat(request.cause().message()).contains("w1 is leaving");
        assertThat(repair.isInProgress()).isFalse();
        assertThat(repair.onWorkersLeaving(Set.of("w1"), millis(6)))
                .isEqualTo(new RouteRepair.NoAction());
        SealedTicket next = route(2, "s1", "w2");
        assertThat(repair.onReply(new RerouteResult.Found(next), millis(9)))
                .isEqualTo(new RouteRepair.Reopen(next, millis(4)));
        assertThat(repair.onWorkersLeaving(Set.of("w1"), millis(10)))
                .isEqualTo(new RouteRepair.NoAction());
    }

    @Test
    void aWorkerThatLeavesIsKeptWhileThereIsNoOther() {
        List<RerouteResult> none =
                List.of(
                        new RerouteResult.Unavailable(NONE),
                        new RerouteResult.Rejected(NONE),
                        new RerouteResult.Found(route(2, "w1", "s2")));
        long now = 0;
        for (RerouteResult result : none) {
            now += 2 * RouteRepair.SEARCH_TIMEOUT_NANOS;
            assertRouteRequest(repair.onWorkersLeaving(Set.of("w1"), now));
            assertThat(repair.onReply(result, now + 1)).isEqualTo(new RouteRepair.NoAction());
            assertThat(repair.tick(now + RouteRepair.SEARCH_TIMEOUT_NANOS))
                    .isEqualTo(new RouteRepair.NoAction());
        }
        now += 2 * RouteRepair.SEARCH_TIMEOUT_NANOS;
        assertRouteRequest(repair.onWorkersLeaving(Set.of("w1"), now));
        assertThat(repair.tick(now + RouteRepair.REPLY_TIMEOUT_NANOS))
                .isEqualTo(new RouteRepair.NoAction());
        assertRouteRequest(
                repair.onWorkersLeaving(Set.of("w1"), now + RouteRepair.REPLY_TIMEOUT_NANOS + 1));
    }

    @Test
    void aLossWhileAWorkerLeavesIsRepairedAndMayKeepIt() {
        assertRouteRequest(repair.onWorkersLeaving(Set.of("w1"), millis(5)));
        assertThat(repair.onWorkerLost("w2", LOST, millis(6)))
                .isEqualTo(new RouteRepair.NoAction());
        assertThat(repair.isInProgress()).isTrue();
        RouteRepair.RequestRoute request =
                assertRouteRequest(
                        repair.onReply(new RerouteResult.Found(route(2, "s1", "w2")), millis(7)));
        assertThat(request.lost()).containsExactly("w2");
        SealedTicket next = route(3, "w1", "s2");
        assertThat(repair.onReply(new RerouteResult.Found(next), millis(8)))
                .isEqualTo(new RouteRepair.Reopen(next, millis(2)));
        assertThat(assertRouteRequest(repair.onWorkersLeaving(Set.of("w1"), millis(500))).lost())
                .containsExactly("w1", "w2");
    }

    @Test
    void onlyRepairsWithoutProgressCountTowardTheLimit() {
        long now = millis(1);
        for (int i = 1; i <= 3 * RouteRepair.MAX_REPAIRS_WITHOUT_PROGRESS; i++) {
            repair.onProgress();
            now = repairOnce(i, now);
        }
        for (int i = 1; i < RouteRepair.MAX_REPAIRS_WITHOUT_PROGRESS; i++) {
            now = repairOnce(100 + i, now);
        }
        assertThat(
                        repair.onWorkerLost(
                                "s" + (100 + RouteRepair.MAX_REPAIRS_WITHOUT_PROGRESS - 1),
                                LOST,
                                now))
                .isInstanceOf(RouteRepair.GiveUp.class);
    }

    private long repairOnce(int i, long now) {
        String middle =
                i == 1
                        ? "w1"
                        : i == 101
                                ? "s" + 3 * RouteRepair.MAX_REPAIRS_WITHOUT_PROGRESS
                                : "s" + (i - 1);
        assertRouteRequest(repair.onWorkerLost(middle, LOST, now));
        assertThat(repair.onReply(new RerouteResult.Found(route(i + 1, "s" + i, "w2")), now))
                .isInstanceOf(RouteRepair.Reopen.class);
        return now + millis(10);
    }

    @Test
    void theFactorStretchesTheWaitForACoordinator() {
        RouteRepair stretched = new RouteRepair(FIRST, 100);
        assertRouteRequest(stretched.onWorkerLost("w1", LOST, 0));
        assertThat(stretched.tick(100 * RouteRepair.REPLY_TIMEOUT_NANOS - 1))
                .isInstanceOf(RouteRepair.NoAction.class);
        assertThat(stretched.tick(100 * RouteRepair.REPLY_TIMEOUT_NANOS))
                .isInstanceOf(RouteRepair.GiveUp.class);
    }
}
