package coop.sahkar.coordinator.routing;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.ShardStatus.TokenTimings;
import coop.sahkar.coordinator.liveness.ShardStatusFixture;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Which requests wait for the only worker of a model, whose memory no other worker can replace. */
class OutageTest {
    private static final int SHORT = 100;
    private static final int LONG = AbsentWorkers.LONG_REQUEST_TOKENS;
    private static final Span SPAN = new Span(0, 6);
    private static final RouteResult NO_ROUTE =
            new RouteResult.NoRoute(
                    Problem.of(Problem.Kind.MODEL_INCOMPLETE, "No worker serves it."));

    private final ModelRecord model = new ModelRecord(Fixtures.model("m", 6), List.of(), 1, 0);
    private final LeaseTable leases = new LeaseTable(0);
    private final long stream = leases.attached("a", 0);
    private final PoolState state =
            PoolStateFixture.of(
                    Policy.DEFAULT,
                    new TreeMap<>(Map.of("a", Fixtures.worker("a", 1L << 30, 1_000_000_000))),
                    new TreeMap<>(Map.of(model.id(), model)),
                    new Placement(1, 0, new TreeMap<>()),
                    new TreeMap<>(),
                    List.of());
    private long now;
    private final OnDemandRoutes routes =
            new OnDemandRoutes(
                    () -> state,
                    new Liveness(() -> state, leases, () -> now),
                    new OutOfMemory(),
                    new NoRoutes(),
                    _ -> NO_ROUTE,
                    () -> now);

    private static final class OutOfMemory implements PlanOutcome {
        @Override
        public String reason(String modelId) {
            return "Lend more memory.";
        }

        @Override
        public boolean isDraining(String modelId) {
            return false;
        }

        @Override
        public boolean isFrozen() {
            return false;
        }
    }

    private static final class NoRoutes implements RouteSelector {
        @Override
        public RouteResult select(RouteQuery request) {
            return NO_ROUTE;
        }

        @Override
        public void release(Ticket ticket) {}

        @Override
        public boolean supports(String workerId, Capability capability) {
            return true;
        }

        @Override
        public boolean isGone(String workerId) {
            return true;
        }
    }

    OutageTest() {
        report();
    }

    private void report() {
        ShardStatus shard =
                ShardStatusFixture.of(
                        model.id(),
                        SPAN,
                        Phase.SERVING,
                        0,
                        0,
                        "",
                        512,
                        0,
                        0,
                        0,
                        0,
                        0,
                        TokenTimings.UNKNOWN);
        leases.onReport("a", stream, 1, List.of(shard), now);
    }

    @Test
    void aSilentWorkerIsAwaitedUntilTheLimit() {
        assertWaits(SHORT, false);
        now = Policy.DEFAULT.leaseMillis();
        assertWaits(SHORT, true);
        leases.onStreamClosed("a", stream, 30_000);
        now = Liveness.MAX_OUTAGE_MILLIS - 1;
        assertWaits(SHORT, true);
        now++;
        assertWaits(LONG, false);
    }

    @Test
    void aWorkerThatHasJustAttachedIsAwaitedWhileItIsProbedAndOpensItsRelay() {
        leases.setProbedReach("a", stream, Reach.TESTING);
        assertWaits(SHORT, true);
        leases.setProbedReach("a", stream, Reach.UNREACHABLE);
        now = AbsentWorkers.RETURN_MILLIS - 1;
        report();
        assertWaits(SHORT, true);
        now++;
        assertWaits(SHORT, false);
    }

    @Test
    void aWorkerThatReturnsHasTimeToBePlacedAgain() {
        now = 60_000;
        assertWaits(SHORT, true);
        leases.attached("a", now);
        now += 1_000;
        assertWaits(SHORT, true);
        now += AbsentWorkers.RETURN_MILLIS;
        leases.attached("a", now);
        assertWaits(SHORT, false);
    }

    @Test
    void onlyLongRequestsWaitLongerForACrashedWorker() {
        leases.onStreamClosed("a", stream, 500);
        now = 60_000;
        assertWaits(LONG, true);
        assertWaits(SHORT, false);
    }

    @ParameterizedTest
    @CsvSource({"false", "true"})
    void everyRequestWaitsAsLongAsARestartTakes(boolean announced) {
        if (announced) {
            leases.onLeaving("a", stream);
            leases.onReport("a", stream, 1, List.of(), 0);
        }
        leases.onStreamClosed("a", stream, 500);

        now = AbsentWorkers.RESTART_MILLIS - 1;
        assertOutlook(SHORT, RouteOutlook.RESTARTING);
        now++;
        assertWaits(SHORT, false);
        assertWaits(LONG, !announced);
    }

    @Test
    void everyRequestWaitsForAnExternalEngineToRestart() {
        ShardStatus engine =
                ShardStatusFixture.serving(
                        model.id(),
                        SPAN,
                        ShardStatus.Projector.NONE,
                        new ShardStatus.Engine("Ollama", false, 1));
        leases.onReport("a", stream, 1, List.of(engine), now);
        leases.onReport("a", stream, 1, List.of(), now);

        now = AbsentWorkers.RESTART_MILLIS + AbsentWorkers.RETURN_MILLIS - 1;
        leases.onReport("a", stream, 1, List.of(), now);
        assertOutlook(SHORT, RouteOutlook.RESTARTING);

        now++;
        assertWaits(LONG, false);
    }

    @Test
    void aPausedWorkerIsNotAwaited() {
        leases.updateDonor("a", stream, donor -> donor.withPause(true, 0, false));
        leases.onLeaving("a", stream);
        leases.onStreamClosed("a", stream, 500);

        assertWaits(LONG, false);
    }

    @ParameterizedTest
    @CsvSource({
        "false, 500, false",
        "false, 59999, true",
        "false, 60000, false",
        "true, 30000, false"
    })
    void placementLearnsOnlyOfRecentSilence(boolean crashed, long millis, boolean inOutage) {
        if (crashed) {
            leases.onStreamClosed("a", stream, 500);
        }

        assertThat(new Liveness(() -> state, leases, () -> millis).modelsInOutage(60_000))
                .isEqualTo(inOutage ? Set.of(model.id()) : Set.of());
    }

    @Test
    void aWorkerThatServedByExcludesIsNotAwaited() {
        now = 60_000;
        assertThat(routes.select(RouteQuery.newSession("m", SHORT).withServedBy(List.of("other"))))
                .isEqualTo(NO_ROUTE);
    }

    private void assertWaits(int tokens, boolean waits) {
        assertOutlook(tokens, waits ? RouteOutlook.LOADING : RouteOutlook.NONE);
    }

    /** Checks a new turn and a running response. */
    private void assertOutlook(int tokens, RouteOutlook outlook) {
        KvTerms kv = new KvTerms(tokens, 1, 0);
        List<RouteStage> stages = List.of(new RouteStage("a", "a.test:4000", SPAN));
        Ticket ticket =
                new Ticket(new SessionId(1, 2), 1, model.id(), 6, stages, "", LONG, 60_000, 1)
                        .withKv(kv);
        RepairQuery repair =
                new RepairQuery(ticket, Set.of("a"), 17, RepairQuery.HeadPolicy.MAY_REPLACE);
        assertThat(
                        List.of(
                                routes.select(RouteQuery.newSession("m", LONG).withKv(kv)),
                                routes.repair(repair)))
                .extracting(result -> ((RouteResult.NoRoute) result).outlook())
                .containsOnly(outlook);
    }
}
