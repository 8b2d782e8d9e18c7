package coop.sahkar.coordinator.control.workers;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.control.workers.MachineActivities.Activity;
import coop.sahkar.coordinator.control.workers.MachineActivities.Kind;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.WorkerStatus;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** A machine that lends 8 GiB, in a pool whose model of 40 GiB runs on another. */
class MachineActivitiesTest {
    private static final long GIB = 1L << 30;
    private static final String MODEL = "qwen@1";

    private final PoolStatus.Builder status = PoolStatus.newBuilder();
    private final WorkerStatus.Builder machine = status.addWorkersBuilder().setPresent(true);
    private final ModelCoverage.Builder model =
            status.addModelsBuilder()
                    .setModelId(MODEL)
                    .setState(ModelState.MODEL_STATE_READY)
                    .setBlockCount(20)
                    .setMinBytes(40 * GIB);

    MachineActivitiesTest() {
        machine.getHelloBuilder().setWorkerId("mine").setMemoryBytes(8 * GIB);
        model.getLayoutBuilder().addStagesBuilder().setWorkerId("neighbour");
    }

    @ParameterizedTest
    @EnumSource
    void eachStateHasItsOwnCause(Kind kind) {
        var _ =
                switch (kind) {
                    case OFFLINE -> machine.setPresent(false);
                    case PAUSED -> machine.setPresent(false).setPaused(true);
                    case EXCLUDED -> machine.setPresent(false).setExcluded("neighbour disagrees");
                    case QUARANTINED ->
                            machine.setExcluded("neighbour disagrees").setQuarantined(true);
                    case UNREACHABLE ->
                            hold(ShardState.SHARD_STATE_SERVING)
                                    .setReach(ReachState.REACH_STATE_UNREACHABLE);
                    case FAILED -> hold(ShardState.SHARD_STATE_FAILED);
                    case SERVING -> {
                        hold(ShardState.SHARD_STATE_SERVING);
                        yield model.getLayoutBuilder().addStagesBuilder().setWorkerId("mine");
                    }
                    case SPARE -> hold(ShardState.SHARD_STATE_SERVING);
                    case PREPARING -> hold(ShardState.SHARD_STATE_FETCHING);
                    case NO_MODELS -> status.clearModels();
                    case NONE_ALLOWED ->
                            machine.setOnProbation(true)
                                    .getTermsBuilder()
                                    .addAllowedModels("gemma");
                    case ON_PROBATION -> machine.setOnProbation(true);
                    case TOO_SMALL ->
                            machine.setOnProbation(true).getHelloBuilder().setMemoryBytes(GIB);
                    case MODEL_UNAVAILABLE -> model.setState(ModelState.MODEL_STATE_UNAVAILABLE);
                    case NOT_LOADED -> model.setState(ModelState.MODEL_STATE_ON_DEMAND);
                    case UNSTEADY -> machine.setUnsteady(true);
                    case LOCKED_OUT, NOT_NEEDED -> machine;
                };

        Activity activity =
                new MachineActivities(status.build()).of("mine", kind == Kind.LOCKED_OUT);

        assertThat(activity.kind()).isEqualTo(kind);
        assertThat(activity.text()).endsWith(".").doesNotContain("neighbour");
    }

    @Test
    void theAdviceNamesAModelThatLacksMemoryUnlessTheDonorRefusesIt() {
        hold(ShardState.SHARD_STATE_SERVING);
        status.addModelsBuilder()
                .setModelId("llama@2")
                .setState(ModelState.MODEL_STATE_UNAVAILABLE)
                .setMinBytes(20 * GIB);
        assertThat(text()).endsWith("More memory would help: llama lacks about 12.0 GiB.");

        machine.getTermsBuilder().addAllowedModels("qwen");
        assertThat(text()).contains("Allowing more models would help: llama");

        machine.getTermsBuilder().addRefusedModels("llama");
        assertThat(text()).doesNotContain("llama");
    }

    private WorkerStatus.Builder hold(ShardState state) {
        machine.addAssignedBuilder().setModelId(MODEL);
        machine.addShardsBuilder().setModelId(MODEL).setState(state);
        return machine;
    }

    private String text() {
        return new MachineActivities(status.build()).of("mine", false).text();
    }
}
