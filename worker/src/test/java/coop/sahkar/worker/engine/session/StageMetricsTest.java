package coop.sahkar.worker.engine.session;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.stage.EngineLimits;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the deadline within which a batch counts as alive. */
class StageMetricsTest {
    @ParameterizedTest
    @CsvSource({
        "0, 0, 0, 102400", // nothing is measured yet
        "128, 1, 0, 10000", // a fast stage
        "128, 220, 0, 225280",
        "1, 220, 0, 56320", // only a decode step is measured
        "128, 10, 100352, 512000" // measured in a short chat, and now deep in an agent's
    })
    void theDeadlineOfABatchFollowsItsRowsAndItsDepth(
            int measuredRows, long rowMillis, int cells, long deadlineMillis) {
        StageMetrics meter = new StageMetrics(EngineLimits.DEFAULT);
        if (measuredRows > 0) {
            long nanos = TimeUnit.MILLISECONDS.toNanos(measuredRows * rowMillis);
            meter.recordBatch(List.of(), measuredRows, 0, nanos, nanos);
        }
        meter.kvReserved.set(cells);
        meter.markBusy(128, 0);

        assertThat(meter.isBusy(TimeUnit.MILLISECONDS.toNanos(deadlineMillis - 1))).isTrue();
        assertThat(meter.isBusy(TimeUnit.MILLISECONDS.toNanos(deadlineMillis + 1))).isFalse();
    }
}
