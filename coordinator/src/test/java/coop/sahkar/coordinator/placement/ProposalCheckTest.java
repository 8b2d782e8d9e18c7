package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.placement.ControlledPool.Machine;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Workers a and b serve half of a model each, and c is idle. */
class ProposalCheckTest {

    private final ControlledPool pool = new ControlledPool();
    private final String model = pool.publish("m", 6, 0);
    private final Machine a = pool.join("a", 6, 50);
    private final Machine b = pool.join("b", 6, 50);

    @BeforeEach
    void serve() {
        pool.settle();
        pool.join("c", 6, 50);
        pool.placement = placement("a03 b36");
        a.files.retainAll(Set.of(new HeldShard(model, new Span(0, 3))));
        b.files.retainAll(Set.of(new HeldShard(model, new Span(3, 6))));
    }

    /** Reads shards such as {@code a03}: the worker, the first layer and the end. */
    private Placement placement(String shards) {
        SortedMap<String, List<AssignedShard>> all = new TreeMap<>();
        for (String shard : shards.split(" ", -1)) {
            Span span = new Span(shard.charAt(1) - '0', shard.charAt(2) - '0');
            all.computeIfAbsent(shard.substring(0, 1), _ -> new ArrayList<>())
                    .add(new AssignedShard(model, span, ControlledPool.CONTEXT));
        }
        return new Placement(1, 0, all);
    }

    private String verdict(String shards) {
        return ProposalCheck.violation(pool.snapshot(), placement(shards)).orElse("safe");
    }

    @ParameterizedTest
    @CsvSource({
        "a03 b36 c36, safe",
        "a03 c36, breaks m",
        "a04 b46, breaks m",
        "a03 b36 c06, assigns c more than it lends"
    })
    void aServedModelWaitsForNoDownload(String next, String expected) {
        assertThat(verdict(next)).startsWith(expected);
    }

    @ParameterizedTest
    @CsvSource({"a04 b46, safe", "a03 b46, breaks m", "a04 b36, breaks m"})
    void aChainReloadsFromDiskOnlyAsAWhole(String next, String expected) {
        a.files.add(new HeldShard(model, new Span(0, 4)));

        assertThat(verdict(next)).startsWith(expected);
    }

    @ParameterizedTest
    @CsvSource({"a03 b36 c36, safe", "a03 c36, lets a leaver go", "a03, safe"})
    void aLeavingWorkerStaysIfItIsBeingReplaced(String next, String expected) {
        b.state = State.LEAVING;

        assertThat(verdict(next)).startsWith(expected);
    }

    @Test
    void onlyAModelOnDemandMayBeUnloaded() {
        assertThat(ProposalCheck.violation(pool.snapshot(), Placement.EMPTY)).isPresent();
        pool.models.put(model, pool.model(model).withPinned(false));
        assertThat(ProposalCheck.violation(pool.snapshot(), Placement.EMPTY)).isEmpty();
    }
}
