package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class ContextLimitsTest {
    private final ModelRecord model = new ModelRecord(Fixtures.model("m", 6), List.of(), 1, 0);
    private final ContextLimits limits = new ContextLimits();
    private final TreeMap<String, List<AssignedShard>> placed = new TreeMap<>();
    private long generation = 1;
    private Map<String, Target.ShortContext> planned = Map.of();

    private int maxTokens() {
        TreeMap<String, ModelRecord> models = new TreeMap<>();
        models.put(model.id(), model);
        Placement placement = new Placement(generation++, 0, placed);
        return limits.maxTokens(
                PoolStateFixture.of(
                        Policy.DEFAULT,
                        new TreeMap<>(),
                        models,
                        placement,
                        new TreeMap<>(),
                        List.of()),
                model,
                planned);
    }

    private void assign(String worker, int first, int end, int cells) {
        placed.put(worker, List.of(new AssignedShard(model.id(), new Span(first, end), cells)));
    }

    @Test
    void theChainWithTheLargestKvCacheLimitsTheSession() {
        int allowed = maxTokens();
        assertThat(allowed).isGreaterThan(64);
        assign("a", 0, 3, 64);
        assertThat(maxTokens()).as("no limit while some layers are unassigned").isEqualTo(allowed);
        assign("b", 3, 6, 32);
        assertThat(maxTokens()).isEqualTo(32);
        assign("c", 3, 6, 64);
        assertThat(maxTokens()).isEqualTo(64);
        assign("a", 0, 3, 1 << 20);
        assign("c", 3, 6, 1 << 20);
        assertThat(maxTokens()).isEqualTo(allowed);
    }

    @Test
    void anUnloadedModelListsTheContextThatALoadWouldGiveIt() {
        planned = Map.of(model.id(), new Target.ShortContext(48, 1));
        assertThat(maxTokens()).isEqualTo(48);
        assign("a", 0, 6, 32);
        assertThat(maxTokens()).isEqualTo(32);
    }
}
