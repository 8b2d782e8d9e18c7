package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class PlacedMemoryTest {
    @Test
    void countsEachSpanOnceWithItsLargestKvCache() {
        ModelRecord model = new ModelRecord(Fixtures.model("m", 6), List.of(), 1, 0);
        Span head = new Span(0, 3);
        Span tail = new Span(3, 6);
        TreeMap<String, List<AssignedShard>> placed = new TreeMap<>();
        placed.put("a", List.of(new AssignedShard(model.id(), head, 1024)));
        placed.put("b", List.of(new AssignedShard(model.id(), tail, 1024)));
        placed.put("c", List.of(new AssignedShard(model.id(), tail, 256)));
        PoolState state =
                PoolStateFixture.of(
                        Policy.DEFAULT,
                        new TreeMap<>(),
                        new TreeMap<>(Map.of(model.id(), model)),
                        new Placement(1, 0, placed),
                        new TreeMap<>(),
                        List.of());
        SpanCosts costs =
                new SpanCosts(
                        PlanModel.candidate(
                                "m",
                                model.footprint(),
                                model.manifest().cuts(),
                                LlamaRelease.B4916,
                                "",
                                1,
                                model.manifest().experts()),
                        List.of(KvMode.F16));
        assertThat(PlacedMemory.byModel(state))
                .containsExactly(
                        Map.entry(
                                model.id(),
                                costs.memoryBytes(head, 1024) + costs.memoryBytes(tail, 1024)));
    }
}
