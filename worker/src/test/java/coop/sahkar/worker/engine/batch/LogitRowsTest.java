package coop.sahkar.worker.engine.batch;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.RingSimulation;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.Routes;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class LogitRowsTest {
    private static final int TOKENS = 3;
    private static final int SESSIONS = 3 * BatchInput.MAX_LOGIT_ROWS;

    private static final long SEED = 1;

    @Test
    void manySessionsStayWithinTheRowsThatAGpuReserves() {
        List<RouteStage> route = Routes.even(2);
        RingSimulation ring = new RingSimulation(1, EngineLimits.DEFAULT, BatchPolicy.DEFAULT);
        ring.batchRows = ModelFootprint.GPU_ROWS;
        ring.with(route, 30_000, SESSIONS);
        int[] prompt = Routes.prompt(1, 1);
        List<RecordingSink> sinks = new ArrayList<>();
        for (int session = 0; session < SESSIONS; session++) {
            sinks.add(new RecordingSink());
            ring.start(
                    Routes.start(
                            Routes.ticket(session, 1, route, 8),
                            SEED,
                            prompt,
                            TOKENS,
                            sinks.getLast()));
        }

        // The stage asserts the limit.
        List<Integer> batches = ring.settleWithSlowWorker(route.getLast().workerId());

        assertThat(batches).anyMatch(rows -> rows > BatchInput.MAX_LOGIT_ROWS * 3 / 4);
        assertThat(sinks)
                .allMatch(sink -> sink.tokens.equals(Routes.expected(prompt, SEED, TOKENS)));
    }
}
