package coop.sahkar.coordinator.routing;

import static coop.sahkar.coordinator.routing.RecentLosses.INITIAL_TTL_MILLIS;
import static coop.sahkar.coordinator.routing.RecentLosses.LINK_PENALTY_MICROS;
import static coop.sahkar.coordinator.routing.RecentLosses.WORKER_PENALTY_MICROS;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class RecentLossesTest {
    private final RecentLosses losses = new RecentLosses();

    private static Ticket route(String... workers) {
        List<RouteStage> stages = new ArrayList<>();
        for (String worker : workers) {
            Span span = new Span(2 * stages.size(), 2 * stages.size() + 2);
            stages.add(new RouteStage(worker, worker + ":1", span));
        }
        return new Ticket(
                new SessionId(1, 2), 1, "m@d", 2 * stages.size(), stages, "", 20, 1_000, 1);
    }

    private static StageOffer offer(String worker, int first, int end) {
        return offer(worker, first, end, 1_000);
    }

    private static StageOffer offer(String worker, int first, int end, long micros) {
        return new StageOffer(worker, worker + ":1", new Span(first, end), micros, 64, 64, 0, 0);
    }

    private long micros(String from, String to, long nowMillis) {
        return losses.penaltyMicros(offer(from, 0, 2), offer(to, 2, 4), nowMillis);
    }

    private String selectRoute(long nowMillis, StageOffer... offers) {
        return Router.route(
                        6,
                        List.of(offers),
                        RouteCriteria.capacityOnly(10),
                        losses.withPenalties(LinkCosts.NONE, nowMillis))
                .map(route -> route.stages().stream().map(StageOffer::workerId).toList())
                .map(names -> String.join(" ", names))
                .orElse("none");
    }

    @Test
    void penalizesALostWorkerAndEspeciallyTheLinksToItsNeighbours() {
        losses.recordLoss(route("a", "b", "c"), "b", _ -> false, 0);
        assertThat(micros("a", "b", 1)).isEqualTo(LINK_PENALTY_MICROS + WORKER_PENALTY_MICROS);
        assertThat(micros("b", "a", 1)).isEqualTo(LINK_PENALTY_MICROS);
        assertThat(micros("b", "c", 1)).isEqualTo(LINK_PENALTY_MICROS);
        assertThat(micros("x", "b", 1)).isEqualTo(WORKER_PENALTY_MICROS);
        assertThat(micros("a", "c", 1)).isZero();
        losses.recordLoss(route("a", "b", "c"), "nobody", _ -> false, 0);
        assertThat(micros("x", "nobody", 1)).isZero();
    }

    @Test
    void aRouteAvoidsPenalizedLinksIfThereIsAnAlternative() {
        StageOffer[] two = {
            offer("a", 0, 2), offer("b", 2, 4), offer("c", 4, 6), offer("b2", 2, 4, 2_000)
        };
        assertThat(selectRoute(0, two)).isEqualTo("a b c");
        losses.recordLoss(route("a", "b", "c"), "b", _ -> false, 0);
        assertThat(selectRoute(1, two)).isEqualTo("a b2 c");
        assertThat(selectRoute(1, two[0], two[1], two[2])).isEqualTo("a b c");
        assertThat(selectRoute(INITIAL_TTL_MILLIS, two)).isEqualTo("a b c");
    }

    @Test
    void ifAllWereLostTheOldestLossIsPreferred() {
        StageOffer[] two = {
            offer("a", 0, 2), offer("b", 2, 4), offer("c", 4, 6), offer("b2", 2, 4, 2_000)
        };
        losses.recordLoss(route("a", "b2", "c"), "b2", _ -> false, 0);
        losses.recordLoss(route("a", "b", "c"), "b", _ -> false, 20_000);
        assertThat(selectRoute(20_001, two)).isEqualTo("a b2 c");
        losses.recordLoss(route("a", "b2", "c"), "b2", _ -> false, 40_000);
        assertThat(selectRoute(40_001, two)).isEqualTo("a b c");
    }

    @Test
    void aWorkerRestartedAtAnotherEndpointIsNotAvoided() {
        losses.recordLoss(route("a", "b", "c"), "b", _ -> false, 0);
        StageOffer again = new StageOffer("b", "b:2", new Span(2, 4), 1_000, 64, 64, 0, 0);
        StageOffer slower = offer("b2", 2, 4, 2_000);
        assertThat(selectRoute(1, offer("a", 0, 2), again, slower, offer("c", 4, 6)))
                .isEqualTo("a b c");
    }

    /** One worker's output never arrives, so each downstream worker is blamed in turn. */
    @Test
    void aWorkerWhoseNeighboursKeepFailingIsEventuallyAvoided() {
        StageOffer[] all = {
            offer("a", 0, 2),
            offer("a2", 0, 2),
            offer("b", 2, 4),
            offer("b2", 2, 4),
            offer("c", 4, 6)
        };
        losses.recordLoss(route("a", "b", "c"), "b", _ -> false, 0);
        losses.recordLoss(route("a", "b2", "c"), "b2", _ -> false, 1);
        assertThat(selectRoute(2, all)).startsWith("a2 ");
    }

    @Test
    void aRepeatedLossIsRememberedLonger() {
        Ticket route = route("a", "b");
        losses.recordLoss(route, "b", _ -> false, 0);
        losses.recordLoss(route, "b", _ -> false, 1_000);
        long end = 1_000 + INITIAL_TTL_MILLIS;
        assertThat(micros("a", "b", end - 1)).isPositive();
        assertThat(micros("a", "b", end)).isZero();
        losses.recordLoss(route, "b", _ -> false, end);
        assertThat(micros("a", "b", end + 2 * INITIAL_TTL_MILLIS - 1)).isPositive();
        assertThat(micros("a", "b", end + 2 * INITIAL_TTL_MILLIS)).isZero();
        long late = end + 4 * INITIAL_TTL_MILLIS;
        losses.recordLoss(route, "b", _ -> false, late);
        assertThat(micros("a", "b", late + INITIAL_TTL_MILLIS)).isZero();
    }

    @Test
    void theOldestAreForgottenFirst() {
        for (int i = 0; i < RecentLosses.MAX_ENTRIES; i++) {
            losses.recordLoss(route("a" + i, "b" + i), "b" + i, _ -> false, 0);
        }
        assertThat(micros("a0", "b0", 1)).isZero();
        int last = RecentLosses.MAX_ENTRIES - 1;
        assertThat(micros("a" + last, "b" + last, 1)).isPositive();
    }
}
