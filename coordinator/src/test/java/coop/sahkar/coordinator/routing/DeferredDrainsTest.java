package coop.sahkar.coordinator.routing;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.ShardStatus.TokenTimings;
import coop.sahkar.coordinator.liveness.ShardStatusFixture;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.ModelState;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Which requests a model accepts while another one waits for its memory. */
class DeferredDrainsTest {
    private static final Span ALL = new Span(0, 6);

    private final ModelRecord model = new ModelRecord(Fixtures.model("m", 6), List.of(), 1, 0);
    private final PoolState state =
            PoolStateFixture.of(
                    Policy.DEFAULT,
                    new TreeMap<>(Map.of("a", Fixtures.worker("a", 1L << 30, 1_000_000_000))),
                    new TreeMap<>(Map.of(model.id(), model)),
                    new Placement(1, 0, new TreeMap<>()),
                    new TreeMap<>(),
                    List.of());
    private final OnDemandRoutes routes;
    private boolean draining;
    private long sessions;
    private long unixMillis;

    private final class Outcome implements PlanOutcome {
        @Override
        public String reason(String modelId) {
            return "";
        }

        @Override
        public boolean isDraining(String modelId) {
            return draining;
        }

        @Override
        public boolean isFrozen() {
            return false;
        }
    }

    DeferredDrainsTest() {
        LeaseTable leases = new LeaseTable(0);
        ShardStatus shard =
                ShardStatusFixture.of(
                        model.id(),
                        ALL,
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
        leases.onReport("a", leases.attached("a", 0), 1, List.of(shard), 0);
        Liveness liveness = new Liveness(() -> state, leases, () -> 0);
        RouteSelector selector =
                new PoolRouteSelector(
                        () -> state,
                        liveness,
                        new LatencyTable(),
                        new RecentLosses(),
                        _ -> "",
                        ticket -> new SealedTicket(ticket, new byte[1], new byte[1], "key"),
                        () -> new SessionId(1, ++sessions),
                        PoolClock.of(() -> 0));
        routes =
                new OnDemandRoutes(
                        () -> state,
                        liveness,
                        new Outcome(),
                        selector,
                        _ -> {
                            throw new AssertionError();
                        },
                        () -> unixMillis);
    }

    private Ticket accept() {
        RouteResult result = routes.select(RouteQuery.newSession("m", 16));
        assertThat(result).isInstanceOf(RouteResult.Found.class);
        return ((RouteResult.Found) result).route().ticket().ticket();
    }

    private void assertWaits() {
        assertThat(routes.select(RouteQuery.newSession("m", 16)))
                .isInstanceOfSatisfying(
                        RouteResult.NoRoute.class,
                        none -> assertThat(none.outlook()).isEqualTo(RouteOutlook.LOADING));
    }

    @Test
    void onlyAResponseFromBeforeTheDrainKeepsTheModelOpen() {
        Ticket longResponse = accept();
        draining = true;
        routes.release(accept());
        accept();
        assertThat(routes.availability(model).state()).isEqualTo(ModelState.MODEL_STATE_READY);
        routes.release(longResponse);
        assertWaits();
    }

    @Test
    void aTicketThatIsNeverReleasedDoesNotStarveTheOtherModel() {
        accept();
        draining = true;
        unixMillis += Duration.ofDays(1).toMillis();
        assertWaits();
    }
}
