package coop.sahkar.worker.engine.batch;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.RingSimulation;
import coop.sahkar.worker.stage.Contention;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.Routes;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Stages that wait for their compute threads. */
class ContentionTest {
    private static final List<RouteStage> ROUTE = Routes.even(3);

    /** Returns the head's batches for a long prompt, on a ring that has measured its costs. */
    private static List<Integer> chunks(Contention contention) {
        RingSimulation ring = new RingSimulation(1, EngineLimits.DEFAULT, BatchPolicy.DEFAULT);
        ring.batchRows = 512;
        ring.with(ROUTE, 30_000, 8);
        List<Integer> batches = new ArrayList<>();
        for (RouteStage stage : ROUTE) {
            ring.worker(stage.workerId()).stage.contention = contention;
            ring.setBatchMicros(
                    stage.workerId(),
                    rows -> {
                        if (stage.span().isHead()) {
                            batches.add(rows);
                        }
                        return contention.waitedNanos() / 1_000 + 2_000 + 100L * rows;
                    });
        }
        for (int tokens : List.of(40, 600, 4_096)) {
            batches.clear();
            int[] prompt = Routes.prompt(tokens, tokens);
            RecordingSink sink = new RecordingSink();
            ring.start(
                    Routes.start(Routes.ticket(tokens, 1, ROUTE, tokens + 9), 2, prompt, 9, sink));
            ring.settle();
            assertThat(sink.tokens).isEqualTo(Routes.expected(prompt, 2, 9));
        }
        return batches;
    }

    @Test
    void aWaitDoesNotCountAsTheCostOfABatch() {
        assertThat(chunks(new Contention(100_000_000, false, 0)).getFirst())
                .isEqualTo(chunks(Contention.NONE).getFirst());
    }

    @Test
    void chunksOnSharedCoresAreSingleTiles() {
        assertThat(chunks(Contention.NONE)).anyMatch(rows -> rows >= 128);
        assertThat(chunks(new Contention(0, true, 7))).allMatch(rows -> rows < 128);
    }

    /** Stages that take turns gain nothing from a prompt's being divided among them. */
    @Test
    void theHeadLearnsFromSurveysWhichStagesTakeTurns() {
        assertThat(chunks(new Contention(0, false, 7)))
                .hasSizeLessThan(chunks(Contention.NONE).size());
    }
}
