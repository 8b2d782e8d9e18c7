package coop.sahkar.worker.engine.batch;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Span;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.RingSimulation;
import coop.sahkar.worker.stage.Contention;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.Routes;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Stages that wait for their compute threads. */
class ContentionTest {
    private static final List<RouteStage> ROUTE =
            Routes.even(3).stream()
                    .map(stage ->
                            new RouteStage(
                                    stage.workerId(), "pc:" + stage.span().end(), stage.span()))
                    .toList();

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
        assertThat(chunks(new Contention(100_000_000, false)).getFirst())
                .isEqualTo(chunks(Contention.NONE).getFirst());
    }

    @Test
    void chunksOnSharedCoresAreSingleTiles() {
        assertThat(chunks(Contention.NONE)).anyMatch(rows -> rows >= 128);
        assertThat(chunks(new Contention(0, true))).allMatch(rows -> rows < 128);
    }

    @ParameterizedTest
    @CsvSource({
        "10.0.0.1:1 10.0.0.11:1 10.0.0.1:2, 2",
        "[::1]:1 [::1]:2 [::2]:1, 2",
        "relay://pool:1/a relay://pool:1/b, 1"
    })
    void onlyStagesAtTheHeadsAddressShareItsCores(String endpoints, int sharing) {
        List<RouteStage> route =
                Stream.of(endpoints.split(" ", -1))
                        .map(endpoint -> new RouteStage("w", endpoint, new Span(0, 1)))
                        .toList();

        assertThat(BatchSizer.onHeadsHost(route)).hasSize(sharing).contains(0);
    }
}
