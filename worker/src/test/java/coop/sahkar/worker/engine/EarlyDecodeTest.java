package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.engine.session.GenerationRingTest;
import coop.sahkar.worker.stage.Routes;
import java.util.List;
import org.junit.jupiter.api.Test;

/**
 * With a single session, stages start decoding a token before its input arrives. The fuzz tests
 * cover the remaining cases.
 */
class EarlyDecodeTest {
    private static final List<RouteStage> ROUTE = Routes.even(3);
    private static final int[] PROMPT = Routes.prompt(12, 3);
    private static final int TOKENS = 40;

    private static int earlyDecodeCount(RingSimulation ring) {
        return ring.workers.values().stream().mapToInt(worker -> worker.earlyDecodes).sum();
    }

    private static RingSimulation runSessions(int sessions) {
        RingSimulation ring = new RingSimulation(7).with(ROUTE, 2000, 10);
        for (int i = 0; i < sessions; i++) {
            RecordingSink sink = new RecordingSink();
            ring.start(Routes.start(Routes.ticket(i, 1, ROUTE, 120), i, PROMPT, TOKENS, sink));
            if (sessions == 1) {
                ring.settle();
                assertThat(sink.tokens).isEqualTo(Routes.expected(PROMPT, i, TOKENS));
            }
        }
        ring.settle();
        GenerationRingTest.assertAllFree(ring);
        return ring;
    }

    @Test
    void mostTokensOfASingleSessionAreDecodedEarly() {
        int generated = Routes.expected(PROMPT, 0, TOKENS).size();
        assertThat(earlyDecodeCount(runSessions(1))).isBetween(generated, ROUTE.size() * generated);
    }

    @Test
    void aRowThatTheLibraryRejectsFailsItsSession() {
        RingSimulation ring = new RingSimulation(7).with(ROUTE, 2000, 10);
        RecordingSink sink = new RecordingSink();
        ring.start(Routes.start(Routes.ticket(1, 1, ROUTE, 120), 1, PROMPT, TOKENS, sink));
        while (ring.worker("w1").earlyDecodes == 0) {
            assertThat(ring.step()).isTrue();
        }
        ring.worker("w1").stage.refuseNext("out of paper");
        ring.settle();
        assertThat(sink.hasEnded()).isTrue();
        assertThat(sink.problem).isNotNull();
        assertThat(sink.problem.message()).contains("w1", "out of paper");
        GenerationRingTest.assertAllFree(ring);
    }
}
