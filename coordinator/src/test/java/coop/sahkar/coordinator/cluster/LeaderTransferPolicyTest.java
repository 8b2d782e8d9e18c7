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
    private int asked;

    @Test
    void whoHasNoWorkersLeavesTheLeadToWhoHasMost() {
        assertThat(afterPatience(0, 5, Map.of("b", 2, "c", 5))).contains("c");
        assertThat(afterPatience(2, 5, Map.of("b", 5, "c", 4))).contains("b");
    }

    @Test
    void whoHasMostOfThemLeadsOnAndAsksNobody() {
        assertThat(afterPatience(3, 5, Map.of("b", 5))).isEmpty();
        assertThat(afterPatience(0, 0, Map.of("b", 5))).isEmpty();
        assertThat(asked).isZero();
    }

    @Test
    void workersGetTimeToFindALeader() {
        LeaderTransferPolicy choice = new LeaderTransferPolicy();
        for (int i = 1; i < LeaderTransferPolicy.GRACE_TICKS; i++) {
            assertThat(choice.tick(0, 5, others(Map.of("b", 5)))).isEmpty();
        }
        assertThat(choice.tick(5, 5, others(Map.of("b", 5)))).isEmpty();
        assertThat(choice.tick(0, 5, others(Map.of("b", 5)))).isEmpty();
        assertThat(asked).isZero();
    }

    @Test
    void whereNobodyHasWorkersNothingChanges() {
        assertThat(afterPatience(0, 5, Map.of("b", 0))).isEmpty();
        assertThat(afterPatience(0, 5, Map.of())).isEmpty();
    }

    @Test
    void theLeadNeverGoesToAndFro() {
        Random random = new Random(7);
        for (int i = 0; i < 2_000; i++) {
            SortedMap<String, Integer> here = new TreeMap<>();
            for (String id : new String[] {"a", "b", "c"}) {
                here.put(id, random.nextInt(8));
            }
            String leader = "a";
            for (int moves = 0; moves <= here.size(); moves++) {
                SortedMap<String, Integer> rest = new TreeMap<>(here);
                int own = Objects.requireNonNull(rest.remove(leader));
                Optional<String> next = afterPatience(own, 8, rest);
                if (next.isEmpty()) {
                    break;
                }
                assertThat(here.get(next.get())).as("%s from %s", here, leader).isGreaterThan(own);
                assertThat(moves).as("%s", here).isZero();
                leader = next.get();
            }
        }
    }

    private Optional<String> afterPatience(int here, int known, Map<String, Integer> others) {
        LeaderTransferPolicy choice = new LeaderTransferPolicy();
        Optional<String> last = Optional.empty();
        for (int i = 0; i < LeaderTransferPolicy.GRACE_TICKS; i++) {
            last = choice.tick(here, known, others(others));
        }
        return last;
    }

    private Supplier<SortedMap<String, Integer>> others(Map<String, Integer> workers) {
        return () -> {
            asked++;
            return new TreeMap<>(workers);
        };
    }
}
