package coop.sahkar.coordinator.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Random;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;

class LeaderTransferPolicyTest {
    private int peerQueries;

    @Test
    void transfersToTheCoordinatorWithMostWorkers() {
        assertThat(afterGracePeriod(0, 5, Map.of("b", 2, "c", 5))).contains("c");
        assertThat(afterGracePeriod(2, 5, Map.of("b", 5, "c", 4))).contains("b");
    }

    @Test
    void leaderWithMostWorkersStaysWithoutQueryingPeers() {
        assertThat(afterGracePeriod(3, 5, Map.of("b", 5))).isEmpty();
        assertThat(afterGracePeriod(0, 0, Map.of("b", 5))).isEmpty();
        assertThat(peerQueries).isZero();
    }

    @Test
    void workersGetTimeToFindALeader() {
        LeaderTransferPolicy policy = new LeaderTransferPolicy();
        for (int i = 1; i < LeaderTransferPolicy.GRACE_TICKS; i++) {
            assertThat(policy.tick(0, 5, others(Map.of("b", 5)))).isEmpty();
        }
        assertThat(policy.tick(5, 5, others(Map.of("b", 5)))).isEmpty();
        assertThat(policy.tick(0, 5, others(Map.of("b", 5)))).isEmpty();
        assertThat(peerQueries).isZero();
    }

    @Test
    void noTransferIfNoCoordinatorHasWorkers() {
        assertThat(afterGracePeriod(0, 5, Map.of("b", 0))).isEmpty();
        assertThat(afterGracePeriod(0, 5, Map.of())).isEmpty();
    }

    @Test
    void leadershipNeverFlaps() {
        Random random = new Random(7);
        for (int i = 0; i < 2_000; i++) {
            SortedMap<String, Integer> attached = new TreeMap<>();
            for (String id : new String[] {"a", "b", "c"}) {
                attached.put(id, random.nextInt(8));
            }
            String leader = "a";
            for (int moves = 0; moves <= attached.size(); moves++) {
                SortedMap<String, Integer> rest = new TreeMap<>(attached);
                int own = Objects.requireNonNull(rest.remove(leader));
                Optional<String> next = afterGracePeriod(own, 8, rest);
                if (next.isEmpty()) {
                    break;
                }
                assertThat(attached.get(next.get()))
                        .as("%s from %s", attached, leader)
                        .isGreaterThan(own);
                assertThat(moves).as("%s", attached).isZero();
                leader = next.get();
            }
        }
    }

    private Optional<String> afterGracePeriod(
            int attached, int known, Map<String, Integer> others) {
        LeaderTransferPolicy policy = new LeaderTransferPolicy();
        Optional<String> last = Optional.empty();
        for (int i = 0; i < LeaderTransferPolicy.GRACE_TICKS; i++) {
            last = policy.tick(attached, known, others(others));
        }
        return last;
    }

    private Supplier<SortedMap<String, Integer>> others(Map<String, Integer> workers) {
        return () -> {
            peerQueries++;
            return new TreeMap<>(workers);
        };
    }
}
