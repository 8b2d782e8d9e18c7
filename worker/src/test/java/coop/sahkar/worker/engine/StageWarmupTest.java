package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Span;
import coop.sahkar.worker.stage.FakeStage;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.warmup.LetterVocabulary;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/**
 * The warm-up runs the same computations as sessions, leaves no state behind, and is shortened on
 * slow machines.
 */
class StageWarmupTest {
    private static final List<Span> SPANS =
            List.of(new Span(0, 2), new Span(2, 4), new Span(4, 6), new Span(0, 6));

    private static FakeStage warmedUp(Span span, int kvCells, long millisPerClockRead) {
        FakeStage stage = new FakeStage(span, kvCells, 4);
        long[] now = {0};
        StageWarmup.warmUp(
                new LoadedStage(stage, stage.shape().isHead() ? new LetterVocabulary() : null),
                () -> now[0] += TimeUnit.MILLISECONDS.toNanos(millisPerClockRead));
        return stage;
    }

    @Test
    void everyKindOfStageIsWarmedUpAndLeftEmpty() {
        for (Span span : SPANS) {
            FakeStage stage = warmedUp(span, 4096, 0);

            assertThat(stage.computedRows()).as("rows of %s", span).isGreaterThan(128);
            assertThat(stage.usedCells()).isZero();
            assertThat(stage.openSamplers()).isZero();
        }
    }

    @Test
    void aSlowMachineRunsOnlyTheShortestPrompt() {
        for (Span span : SPANS) {
            FakeStage stage = warmedUp(span, 4096, 400);

            assertThat(stage.computedRows()).as("rows of %s", span).isBetween(1, 40);
            assertThat(stage.usedCells()).isZero();
        }
    }

    @Test
    void aSmallKvIsNotOverrun() {
        for (Span span : SPANS) {
            FakeStage stage = warmedUp(span, 64, 0);

            assertThat(stage.computedRows()).as("rows of %s", span).isBetween(1, 100);
            assertThat(stage.usedCells()).isZero();
        }
    }
}
