package coop.sahkar.coordinator.liveness;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.List;
import java.util.Objects;
import java.util.function.LongFunction;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class LeaseTableTest {
    private static final int LEASE = 10_000;
    private static final int GRACE = 2000;
    private final LeaseTable table = new LeaseTable(1000);

    @Test
    void awaitsWorkersForOneLeaseAfterTheStart() {
        assertThat(at(1000 + LEASE - 1).state()).isEqualTo(State.AWAITED);
        assertThat(at(1000 + LEASE).state()).isEqualTo(State.GONE);
    }

    @Test
    void aWorkerIsConnectedWhileItReportsAndGoneWhenItsLeaseExpires() {
        long stream = table.attached("w", 2000);
        assertThat(at(2000 + LEASE - 1).state()).isEqualTo(State.CONNECTED);
        assertThat(table.onReport("w", stream, 1, List.of(serving()), 5000)).isTrue();
        assertThat(table.onReport("w", stream, 1, List.of(serving()), 5001)).isFalse();
        assertThat(at(5001 + LEASE - 1).shards()).containsExactly(serving());
        assertThat(at(5001 + LEASE).state()).isEqualTo(State.GONE);
        assertThat(at(5001 + LEASE).shards()).isEmpty();
    }

    @Test
    void theTimeoutFactorStretchesOnlyTheLeaseOfAnAttachedWorker() {
        LeaseTable stretched = new LeaseTable(0, 100);
        LongFunction<State> at = now -> stretched.presence("w", LEASE, GRACE, now).state();
        assertThat(at.apply(LEASE - 1)).isEqualTo(State.AWAITED);
        assertThat(at.apply(LEASE)).isEqualTo(State.GONE);
        stretched.attached("w", LEASE);
        assertThat(at.apply(101L * LEASE - 1)).isEqualTo(State.CONNECTED);
        assertThat(at.apply(101L * LEASE)).isEqualTo(State.GONE);
        long now = 102L * LEASE;
        stretched.onStreamClosed("w", stretched.attached("w", now), now);
        assertThat(at.apply(now + GRACE - 1)).isEqualTo(State.DISCONNECTED);
        assertThat(at.apply(now + GRACE)).isEqualTo(State.GONE);
    }

    @Test
    void aBrokenStreamIsDetectedImmediatelyAndGetsAGracePeriod() {
        long stream = table.attached("w", 2000);
        table.onReport("w", stream, 1, List.of(serving()), 2000);
        table.onStreamClosed("w", stream, 2500);
        assertThat(at(2500).state()).isEqualTo(State.DISCONNECTED);
        assertThat(at(2500).shards()).isEmpty();
        assertThat(at(2500 + GRACE).state()).isEqualTo(State.GONE);
        table.attached("w", 9000);
        assertThat(at(9000).state()).isEqualTo(State.CONNECTED);
    }

    @Test
    void aLeavingWorkerLosesItsAssignmentAndIsGoneWhenItsStreamCloses() {
        long stream = table.attached("w", 2000);
        table.onReport("w", stream, 1, List.of(serving()), 2000);
        table.onLeaving("w", stream);
        assertThat(at(2000).state()).isEqualTo(State.LEAVING);
        assertThat(at(2000).keepsAssignment()).isFalse();
        assertThat(table.onReport("w", stream, 1, List.of(serving()), 2100)).isTrue();
        assertThat(at(2100).shards()).containsExactly(serving());
        table.onStreamClosed("w", stream, 2200);
        assertThat(at(2200).state()).isEqualTo(State.GONE);
        assertThat(at(2200).shards()).isEmpty();
    }

    @Test
    void unregisteredWorkersAreDroppedUnlessAttached() {
        table.onStreamClosed("w", table.attached("w", 2000), 2000);
        table.attached("new", 2000);
        assertThat(table.presence(List.of(), LEASE, GRACE, 2000)).isEmpty();
        assertThat(at(2000).state()).as("like an unknown worker").isEqualTo(State.AWAITED);
        assertThat(table.presence(List.of("new"), LEASE, GRACE, 2000).values())
                .extracting(WorkerPresence::state)
                .containsExactly(State.CONNECTED);
    }

    @Test
    void closingAnOldStreamDoesNotAffectTheNewOne() {
        long old = table.attached("w", 2000);
        long fresh = table.attached("w", 2100);
        table.onStreamClosed("w", old, 2200);
        table.onLeaving("w", old);
        assertThat(table.onReport("w", old, 9, List.of(serving()), 2300)).isFalse();
        assertThat(at(2300).state()).isEqualTo(State.CONNECTED);
        assertThat(at(2300).shards()).isEmpty();
        assertThat(table.onReport("w", fresh, 1, List.of(serving()), 2400)).isTrue();
    }

    @Test
    void countsSessionsUntilAReportMustShowThem() {
        long stream = table.attached("w", 2000);
        table.onRouted(ticket(1, 1, 100), 2000);
        table.onRouted(ticket(2, 1, 50), 2200);
        assertThat(unreported(2200)).isEqualTo(new UnreportedLoad(2, 150, 0, 0));
        table.onReport("w", stream, 1, List.of(serving()), 2000 + Reservations.REPORT_LAG_MILLIS);
        assertThat(unreported(2300))
                .as("the report may not include the second session")
                .isEqualTo(new UnreportedLoad(1, 50, 0, 0));
        table.onReport("w", stream, 1, List.of(serving()), 3300);
        assertThat(unreported(3300)).isEqualTo(UnreportedLoad.NONE);
    }

    @Test
    void aSessionThatEndsBeforeTheNextReportFreesItsCapacity() {
        long stream = table.attached("w", 2000);
        table.onRouted(ticket(1, 1, 100), 2000);
        table.onRouted(ticket(2, 1, 50), 2000);
        table.onReleased(ticket(1, 1, 100));
        assertThat(unreported(2000)).isEqualTo(new UnreportedLoad(1, 50, 0, 0));
        table.onReport("w", stream, 1, List.of(serving()), 3000);
        table.onReleased(ticket(2, 1, 50));
        assertThat(unreported(3000))
                .as("the report still counts it")
                .isEqualTo(new UnreportedLoad(-1, -50, 0, 0));
        table.onReport("w", stream, 1, List.of(serving()), 4000);
        assertThat(unreported(4000)).isEqualTo(UnreportedLoad.NONE);
    }

    @Test
    void releasingAnOldRouteKeepsTheNewReservation() {
        table.attached("w", 2000);
        table.onRouted(ticket(1, 1, 100), 2000);
        table.onRouted(ticket(1, 2, 100), 2100);
        table.onReleased(ticket(1, 1, 100));
        assertThat(unreported(2100)).isEqualTo(new UnreportedLoad(1, 100, 0, 0));
        assertThat(table.reservedPositions("w", new SessionId(1, 1), serving().key()))
                .isEqualTo(100);
        table.onReleased(ticket(1, 2, 100));
        assertThat(unreported(2100)).isEqualTo(UnreportedLoad.NONE);
    }

    /** The report counts the session, too soon after its new route to be known to. */
    @Test
    void aTurnThatEndsJustAfterAHandoverLeavesItsPlaceToTheNextTurn() {
        long stream = table.attached("w", 2000);
        table.onRouted(ticket(1, 1, 100), 2000);
        table.onReport("w", stream, 1, List.of(serving()), 3000);
        table.onRouted(ticket(1, 2, 100), 3900);
        table.onReport("w", stream, 1, List.of(serving()), 4000);
        table.onReleased(ticket(1, 2, 100));

        assertThat(unreported(4000)).isEqualTo(UnreportedLoad.NONE);
        assertThat(table.reservedPositions("w", new SessionId(1, 1), serving().key()))
                .isEqualTo(100);

        for (int second = 5; second < 9; second++) {
            table.onReport("w", stream, 1, List.of(serving()), 1000L * second);
        }
        assertThat(table.reservedPositions("w", new SessionId(1, 1), serving().key())).isZero();
    }

    @Test
    void knowsWhoHoldsAModel() {
        long stream = table.attached("w", 2000);
        table.attached("v", 2000);
        table.onReport("w", stream, 1, List.of(serving()), 2000);
        assertThat(table.holders("m", LEASE, GRACE, 2000)).containsOnlyKeys("w");
        table.onReport("w", stream, 2, List.of(), 2100);
        assertThat(table.holders("m", LEASE, GRACE, 2100)).isEmpty();
        table.onReport("w", stream, 3, List.of(serving()), 2200);
        table.onStreamClosed("w", stream, 2300);
        assertThat(table.holders("m", LEASE, GRACE, 2300)).isEmpty();
    }

    @Test
    void loadingOrUnloadingADraftModelCountsAsAChange() {
        long stream = table.attached("w", 2000);
        assertThat(table.onReport("w", stream, 1, List.of(serving()), 2000)).isTrue();
        assertThat(table.onReport("w", stream, 1, List.of(withDraft("", "no room")), 2100))
                .isFalse();
        assertThat(table.onReport("w", stream, 1, List.of(withDraft("d", "")), 2200)).isTrue();
        assertThat(table.onReport("w", stream, 1, List.of(withDraft("d", "")), 2300)).isFalse();
        assertThat(table.onReport("w", stream, 1, List.of(serving()), 2400)).isTrue();
    }

    private UnreportedLoad unreported(long nowMillis) {
        return at(nowMillis).unreported(serving());
    }

    private static Ticket ticket(int session, int epoch, int positions) {
        return new Ticket(
                new SessionId(1, session),
                epoch,
                "m",
                2,
                List.of(new RouteStage("w", "w:1", new Span(0, 2))),
                "",
                positions,
                Long.MAX_VALUE,
                1);
    }

    @Test
    void reroutingFreesThePreviousWorker() {
        table.attached("w", 2000);
        Ticket first = ticket(1, 1, 100);
        table.onRouted(first, 2000);
        Ticket elsewhere =
                new Ticket(
                        first.session(),
                        2,
                        first.modelId(),
                        first.blockCount(),
                        List.of(new RouteStage("v", "v:1", new Span(0, 2))),
                        "",
                        100,
                        Long.MAX_VALUE,
                        1);
        table.onRerouted(first, elsewhere, 2100);
        assertThat(unreported(2100)).isEqualTo(UnreportedLoad.NONE);
        table.onRerouted(elsewhere, ticket(1, 3, 100), 2200);
        table.onRerouted(ticket(1, 3, 100), ticket(1, 4, 100), 2200);
        assertThat(unreported(2200)).as("kept stages").isEqualTo(new UnreportedLoad(1, 100, 0, 0));
    }

    private WorkerPresence at(long nowMillis) {
        return Objects.requireNonNull(
                table.presence(List.of("w"), LEASE, GRACE, nowMillis).get("w"));
    }

    private static ShardStatus withDraft(String draftModel, String problem) {
        ShardStatus s = serving();
        return new ShardStatus(
                s.modelId(),
                s.span(),
                s.phase(),
                s.bytesDone(),
                s.bytesTotal(),
                s.failure(),
                s.kvCells(),
                s.kvReserved(),
                s.sessions(),
                s.queuedRows(),
                s.decodeMicros(),
                s.rowsComputed(),
                s.timings(),
                s.repairStats(),
                s.prefixCache(),
                new ShardStatus.Draft(draftModel, problem, 0),
                s.projector(),
                null,
                ShardStatus.TurnCounts.NONE,
                null,
                ShardStatus.Flex.NONE);
    }

    private static ShardStatus serving() {
        return ShardStatusFixture.of(
                "m",
                new Span(0, 2),
                Phase.SERVING,
                1,
                1,
                "",
                64,
                0,
                0,
                0,
                0,
                0,
                ShardStatus.TokenTimings.UNKNOWN);
    }

    @Test
    void aRouteGetsItsTailsKeyOnlyWithAMiddleStageAndNoOlderWorker() {
        LeaseTable leases = new LeaseTable(0);
        for (String id : List.of("a", "b", "c")) {
            leases.setTailKey(id, leases.attached(id, 0), ByteString.copyFromUtf8(id));
        }
        List<RouteStage> route =
                Stream.of("a", "b", "c").map(id -> new RouteStage(id, "", new Span(0, 1))).toList();

        assertThat(leases.tailKey(route).toStringUtf8()).isEqualTo("c");
        assertThat(leases.tailKey(route.subList(0, 2)).toStringUtf8()).isEmpty();
        var _ = leases.attached("b", 1);
        assertThat(leases.tailKey(route).toStringUtf8()).isEmpty();
    }
}
