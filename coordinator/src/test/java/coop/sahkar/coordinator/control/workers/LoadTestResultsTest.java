package coop.sahkar.coordinator.control.workers;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.PoolWithGuests;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.v1.WorkerReport;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class LoadTestResultsTest {
    private final PoolWithGuests pool = new PoolWithGuests();
    private final LoadTestResults results = new LoadTestResults();

    @Test
    void aGuestsResultCountsOnlyWhileNoMemberIsAssigned() {
        pool.join("g1", "m1");
        pool.assign("g1", PoolWithGuests.ALL);
        report("g1", 4096);
        report("m1", 512);
        assertThat(kvCells()).contains(4096);

        pool.assign("m1", PoolWithGuests.ALL);
        assertThat(kvCells()).contains(512);
    }

    private void report(String workerId, int kvCells) {
        WorkerReport.Builder report = WorkerReport.newBuilder();
        report.addShardsBuilder()
                .setModelId(pool.model.id())
                .getLoadTestBuilder()
                .setKvCells(kvCells);
        results.onReport(workerId, report.build());
    }

    private Optional<Integer> kvCells() {
        PoolState state = pool.log.state();
        return results.of(state, pool.liveness.standings(state), pool.model.id())
                .map(test -> test.getKvCells());
    }
}
