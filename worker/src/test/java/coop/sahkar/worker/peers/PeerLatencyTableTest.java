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
    private final PeerLatencyTable book = new PeerLatencyTable();

    @Test
    void halvesTripsAndTellsEachCoordinatorWhatItAsked() {
        book.setPeers("c1", List.of(A));
        book.setPeers("c2", List.of(A, B));
        assertThat(book.allPeers()).containsExactly(A, B);
        trip(A, 800);
        trip(B, 50);
        assertThat(book.latencies("c1")).isEqualTo(Map.of("a", 400));
        assertThat(book.latencies("c2")).isEqualTo(Map.of("a", 400, "b", 25));
        assertThat(book.latencies("c3")).isEmpty();
    }

    @Test
    void believesShorterTripsQuicklyAndLongerOnesSlowly() {
        book.setPeers("c", List.of(A));
        trip(A, 2_000);
        trip(A, 1_000);
        assertThat(book.latencies("c")).containsEntry("a", 750);
        trip(A, 5_500);
        assertThat(book.latencies("c")).containsEntry("a", 1_250);
    }

    @Test
    void thriceWithoutAnAnswerIsUnreachableUntilItAnswers() {
        book.setPeers("c", List.of(A));
        trip(A, 800);
        book.record(A, OptionalLong.empty());
        book.record(A, OptionalLong.empty());
        assertThat(book.latencies("c")).containsEntry("a", 400);
        book.record(A, OptionalLong.empty());
        assertThat(book.latencies("c")).containsEntry("a", PeerLatencyTable.UNREACHABLE);
        trip(A, 800);
        assertThat(book.latencies("c")).containsEntry("a", 400);
    }

    @Test
    void forgetsWhatNobodyWantsAndWhatMoved() {
        book.setPeers("c", List.of(A, B));
        trip(A, 800);
        trip(B, 800);
        book.setPeers("c", List.of(new PingTarget("a", "a:2")));
        assertThat(book.latencies("c")).isEmpty();
        book.setPeers("c", List.of(B));
        assertThat(book.latencies("c")).as("measured anew").isEmpty();
    }

    @Test
    void measuresABoundedNumber() {
        for (int c = 0; c < 5; c++) {
            List<PingTarget> peers = new ArrayList<>();
            for (int i = 0; i < 32; i++) {
                peers.add(new PingTarget("w" + c + "-" + i, "h:1"));
            }
            book.setPeers("c" + c, peers);
        }
        assertThat(book.allPeers()).hasSize(PeerLatencyTable.MAX_PEERS);
    }

    private void trip(PingTarget peer, long micros) {
        book.record(peer, OptionalLong.of(micros * 1_000));
    }
}
