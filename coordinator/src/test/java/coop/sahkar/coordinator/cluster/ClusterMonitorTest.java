package coop.sahkar.coordinator.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.state.CoordinatorRecord;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ClusterMonitorTest {
    @ParameterizedTest
    @CsvSource({
        "127.0.0.1:7311, 10.0.0.1:7311, 10.0.0.1:7311",
        "localhost:7311, pool.example:7311, pool.example:7311",
        "10.0.0.2:7311, 10.0.0.1:7311, 10.0.0.2:7311",
        "127.0.0.1:7311, 127.0.0.1:7321, 127.0.0.1:7311",
        "127.0.0.1:7311, '', 127.0.0.1:7311",
    })
    void doesNotReplaceAReachableAddressWithLoopback(String own, String known, String announced) {
        CoordinatorRecord current = new CoordinatorRecord("a", own, 7, "new-key");
        assertThat(
                        ClusterMonitor.recordToAnnounce(
                                current, new CoordinatorRecord("a", known, 6, "old-key")))
                .isEqualTo(new CoordinatorRecord("a", announced, 7, "new-key"));
        assertThat(ClusterMonitor.recordToAnnounce(current, null)).isEqualTo(current);
    }
}
