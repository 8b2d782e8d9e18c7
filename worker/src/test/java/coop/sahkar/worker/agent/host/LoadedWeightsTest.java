package coop.sahkar.worker.agent.host;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.stage.LoadedStage;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class LoadedWeightsTest {
    /** Like a llama.cpp model, refuses to close while its stage is open. */
    private static final class Model implements StageLoader.Loaded {
        boolean stageOpen = true;
        int freeCount;

        @Override
        public LoadedStage stage() {
            throw new UnsupportedOperationException();
        }

        @Override
        public void close() {
            if (stageOpen) {
                throw new IllegalStateException("close the open stage first");
            }
            freeCount++;
        }
    }

    private final LoadedWeights weights = new LoadedWeights();
    private final Model model = new Model();

    private void closeStage() {
        model.stageOpen = false;
        weights.onStageClosed("shard");
    }

    @Test
    void weightsReleasedWhileComputingAreFreedWhenTheStageCloses() {
        weights.set(model);
        weights.free("shard");
        assertThat(weights.get()).isNull();
        closeStage();
        assertThat(model.freeCount).isOne();
    }

    @Test
    void weightsReleasedWhileLoadingAreFreedWhenTheStageCloses() {
        weights.free("shard");
        weights.set(model);
        closeStage();
        assertThat(model.freeCount).isOne();
    }

    @Test
    void weightsAreFreedOnceAndOnlyOnRequest() {
        weights.set(model);
        closeStage();
        assertThat(model.freeCount).isZero();
        weights.free("shard");
        weights.free("shard");
        assertThat(model.freeCount).isOne();
    }

    @Test
    void theMemoryIsReportedFreeOnlyAfterTheStageHasClosed() {
        AtomicInteger reports = new AtomicInteger();
        weights.whenFreed(reports::incrementAndGet);
        weights.free("shard"); // still loading
        weights.set(model);
        weights.free("shard"); // still computing
        assertThat(reports).hasValue(0);
        closeStage();
        assertThat(reports).hasValue(1);
    }
}
