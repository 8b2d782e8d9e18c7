package coop.sahkar.worker.peers;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

class PeerLatencyTableTest {
    private static final PingTarget A = new PingTarget("a", "a:1");
    private static final PingTarget B = new PingTarget("b", "b:1");
    private final PeerLatencyTable table = new PeerLatencyTable();

    @Test
    void reportsHalfTheRoundTripForEachCoordinatorsPeers() {
        table.setPeers("c1", List.of(A));
        table.setPeers("c2", List.of(A, B));
        assertThat(table.allPeers()).containsExactly(A, B);
        recordRoundTrip(A, 800);
        recordRoundTrip(B, 50);
        assertThat(table.latencies("c1")).isEqualTo(Map.of("a", 400));
        assertThat(table.latencies("c2")).isEqualTo(Map.of("a", 400, "b", 25));
        assertThat(table.latencies("c3")).isEmpty();
    }

    @Test
    void adaptsQuicklyToLowerLatencyAndSlowlyToHigher() {
        table.setPeers("c", List.of(A));
        recordRoundTrip(A, 2_000);
        recordRoundTrip(A, 1_000);
        assertThat(table.latencies("c")).containsEntry("a", 750);
        recordRoundTrip(A, 5_500);
        assertThat(table.latencies("c")).containsEntry("a", 1_250);
    }

    @Test
    void threeFailedPingsMarkAPeerUnreachableUntilItReplies() {
        table.setPeers("c", List.of(A));
        recordRoundTrip(A, 800);
        table.record(A, OptionalLong.empty());
        table.record(A, OptionalLong.empty());
        assertThat(table.latencies("c")).containsEntry("a", 400);
        table.record(A, OptionalLong.empty());
        assertThat(table.latencies("c")).containsEntry("a", PeerLatencyTable.UNREACHABLE);
        recordRoundTrip(A, 800);
        assertThat(table.latencies("c")).containsEntry("a", 400);
    }

    @Test
    void forgetsRemovedPeersAndChangedEndpoints() {
        table.setPeers("c", List.of(A, B));
        recordRoundTrip(A, 800);
        recordRoundTrip(B, 800);
        table.setPeers("c", List.of(new PingTarget("a", "a:2")));
        assertThat(table.latencies("c")).isEmpty();
        table.setPeers("c", List.of(B));
        assertThat(table.latencies("c")).as("measured anew").isEmpty();
    }

    @Test
    void limitsTheNumberOfPeers() {
        for (int c = 0; c < 5; c++) {
            List<PingTarget> peers = new ArrayList<>();
            for (int i = 0; i < 32; i++) {
                peers.add(new PingTarget("w" + c + "-" + i, "h:1"));
            }
            table.setPeers("c" + c, peers);
        }
        assertThat(table.allPeers()).hasSize(PeerLatencyTable.MAX_PEERS);
    }

    private void recordRoundTrip(PingTarget peer, long micros) {
        table.record(peer, OptionalLong.of(micros * 1_000));
    }
}
