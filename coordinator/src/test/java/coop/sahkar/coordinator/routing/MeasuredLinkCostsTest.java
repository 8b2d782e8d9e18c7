package coop.sahkar.coordinator.routing;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.proto.Span;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class MeasuredLinkCostsTest {
    private static StageOffer offer(String id) {
        return new StageOffer(
                id, "relay://c:1/" + id, new Span(0, 1), 1, 0, StageOffer.UNKNOWN, 0, 0);
    }

    @Test
    void aRelayedWorkerCostsADetourUntilTheSenderHasMeasuredItsLink() {
        LatencyTable table = new LatencyTable();
        table.onReport("a", new TreeMap<>(Map.of("b", 8_000)), Map.of(), _ -> false, 0);
        MeasuredLinkCosts costs = new MeasuredLinkCosts(table, 0);

        assertThat(costs.micros(offer("a"), offer("b"))).isEqualTo(8_000);
        assertThat(costs.micros(offer("b"), offer("a")))
                .isEqualTo(8_000 + MeasuredLinkCosts.RELAY_MICROS);
    }
}
