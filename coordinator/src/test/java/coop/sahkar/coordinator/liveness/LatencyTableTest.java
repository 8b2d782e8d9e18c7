package coop.sahkar.coordinator.liveness;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.liveness.LatencyTable.PathLatency;
import coop.sahkar.proto.Limits;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class LatencyTableTest {
    private static final int UNKNOWN = LatencyTable.DEFAULT_MEDIAN_MICROS;
    private final LatencyTable table = new LatencyTable();

    @Test
    void oneMeasurementServesBothDirections() {
        report("a", Map.of("b", 700), 0);
        assertThat(table.between("a", "b", 1)).isEqualTo(new PathLatency(700, true, true));
        assertThat(table.between("b", "a", 1)).isEqualTo(new PathLatency(700, true, true));
        report("b", Map.of("a", 900), 1);
        assertThat(table.between("b", "a", 1).micros())
                .as("a worker's own measurement takes precedence")
                .isEqualTo(900);
    }

    @Test
    void anUnmeasuredPairIsTheSumOfBothMedians() {
        report("a", Map.of("x", 100, "y", 300, "z", 5_000), 0);
        assertThat(table.between("a", "b", 0))
                .isEqualTo(new PathLatency(300 + UNKNOWN, false, true));
        report("b", Map.of("x", 40), 0);
        assertThat(table.between("a", "b", 0)).isEqualTo(new PathLatency(340, false, true));
        assertThat(table.between("c", "d", 0).micros()).isEqualTo(2L * UNKNOWN);
    }

    @Test
    void guestsThatReplyLateDoNotRaiseAMembersEstimates() {
        report("a", Map.of("x", 300, "guest1", 900_000, "guest2", 900_000), 0);

        assertThat(table.between("a", "b", 0).micros()).isEqualTo(300 + UNKNOWN);
        assertThat(table.between("a", "guest1", 0).micros()).isEqualTo(900_000);
    }

    @Test
    void unreachabilityAppliesToOneDirection() {
        report("a", Map.of("b", LatencyTable.UNREACHABLE), 0);
        assertThat(table.between("a", "b", 0).reachable()).isFalse();
        assertThat(table.between("b", "a", 0).reachable()).isTrue();
    }

    @Test
    void expiredAndRemovedMeasurementsDoNotCount() {
        report("a", Map.of("b", 700), 0);
        assertThat(table.between("a", "b", LatencyTable.TTL_MILLIS - 1).measured()).isTrue();
        assertThat(table.between("a", "b", LatencyTable.TTL_MILLIS).measured()).isFalse();
        assertThat(table.of("a", LatencyTable.TTL_MILLIS)).isEmpty();
        table.remove("a");
        assertThat(table.between("a", "b", 0).measured()).isFalse();
    }

    @Test
    void rejectsAReportWithTooManyPeers() {
        TreeMap<String, Integer> many = new TreeMap<>();
        for (int i = 0; i <= Limits.MAX_MEASURED_PEERS; i++) {
            many.put("w" + i, 5);
        }
        assertThatThrownBy(() -> table.onReport("a", many, Map.of(), _ -> false, 0))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("the maximum is 32");
    }

    private void report(String worker, Map<String, Integer> micros, long nowMillis) {
        table.onReport(
                worker, new TreeMap<>(micros), Map.of(), id -> id.startsWith("guest"), nowMillis);
    }

    @Test
    void onlyALastingRiseChangesTheSteadyLatency() {
        report("a", Map.of("b", 300), 0);
        for (int minute = 1; minute <= 20; minute++) {
            assertThat(table.steadyMicros("a", "b", minute * 60_000L)).isEqualTo(300);
            report("a", Map.of("b", 9_000), minute * 60_000L);
        }
        assertThat(table.steadyMicros("a", "b", 20 * 60_000L)).isEqualTo(9_000);
    }
}
