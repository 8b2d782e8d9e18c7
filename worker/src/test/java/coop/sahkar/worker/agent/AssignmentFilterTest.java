package coop.sahkar.worker.agent;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.ModelFilter;
import coop.sahkar.proto.v1.AssignedShard;
import coop.sahkar.proto.v1.Assignment;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class AssignmentFilterTest {
    private static final ModelFilter ONLY_QWEN = new ModelFilter(List.of("qwen"), List.of());

    private final List<Assignment> applied = new ArrayList<>();
    private final AssignmentFilter filter =
            new AssignmentFilter(
                    ONLY_QWEN,
                    () -> Set.of("qwen@1", "llama@2"),
                    (_, assignment) -> applied.add(assignment));

    /** Names each model in every way that makes a worker download or keep it. */
    private static Assignment assignment(String draft, String... models) {
        Assignment.Builder assignment = Assignment.newBuilder().setGeneration(7);
        for (String model : models) {
            AssignedShard shard = AssignedShard.newBuilder().setModelId(model).build();
            AssignedShard.Builder served = assignment.addShardsBuilder().mergeFrom(shard);
            if (!draft.isEmpty()) {
                served.getDraftBuilder().setModelId(draft);
            }
            assignment.getPrefetchesBuilder().addShards(shard);
            assignment.getChecksBuilder().addTasksBuilder().setLayers(shard);
            assignment.addLastCopiesBuilder().setModelId(model);
        }
        return assignment.build();
    }

    @Test
    void noPartOfAnAssignmentNamesAModelThatIsNotAllowed() {
        filter.onAssignment("c1", assignment("llama@2", "qwen@1", "llama@2"));

        assertThat(applied).containsExactly(assignment("", "qwen@1"));
    }

    @Test
    void aChangeAppliesWithoutANewAssignment() {
        Assignment both = assignment("qwen@3", "qwen@1", "llama@2");
        filter.onAssignment("c1", both);
        filter.onAssignment("c2", both);
        filter.onDetached("c2");
        applied.clear();

        filter.setFilter(ONLY_QWEN);
        filter.setFilter(ModelFilter.ALL);

        assertThat(applied).containsExactly(both);
    }

    @Test
    void onlyARefusedModelIsDeleted() {
        filter.onAssignment("c1", assignment("", "qwen@1"));
        filter.setFilter(new ModelFilter(List.of(), List.of("llama")));

        assertThat(applied)
                .map(one -> List.copyOf(one.getRemovedModelsList()))
                .containsExactly(List.of(), List.of("llama@2"));
    }
}
