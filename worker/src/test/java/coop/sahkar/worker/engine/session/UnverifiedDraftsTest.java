package coop.sahkar.worker.engine.session;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.RingSimulation;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.Routes;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Frames;
import coop.sahkar.worker.stage.StageMessage.Tokens;
import java.util.List;
import org.junit.jupiter.api.Test;

/** With draft tokens, repetitive output takes fewer round trips and is unchanged. */
class UnverifiedDraftsTest {
    private static final int TOKENS = 100;
    private static final int REPETITIVE_SEED = 1;

    private final List<RouteStage> route = Routes.even(3);

    private RingSimulation generate(int maxDrafts, int session) {
        BatchPolicy policy = new BatchPolicy(8, maxDrafts);
        RingSimulation ring =
                new RingSimulation(5, EngineLimits.DEFAULT, policy).with(route, 2000, 10);
        int[] prompt = Routes.prompt(20, session);
        RecordingSink sink = new RecordingSink();
        ring.start(
                Routes.start(
                        Routes.ticket(session, 1, route, 200),
                        session,
                        prompt,
                        new int[0],
                        TOKENS,
                        sink));
        ring.settle();
        assertThat(sink.problem).isNull();
        assertThat(sink.tokens).isEqualTo(Routes.expected(prompt, session, TOKENS));
        GenerationRingTest.assertAllFree(ring);
        return ring;
    }

    private static long roundTrips(RingSimulation ring) {
        return ring.sent.stream().filter(Tokens.class::isInstance).count();
    }

    @Test
    void repetitiveOutputTakesFewerRoundTrips() {
        RingSimulation with = generate(7, REPETITIVE_SEED);
        StageStats head = with.worker(route.getFirst().workerId()).stats();
        assertThat(head.drafts()).isPositive();
        assertThat(head.draftsAccepted()).isPositive().isLessThanOrEqualTo(head.drafts());
        assertThat(roundTrips(with)).isLessThan(roundTrips(generate(0, REPETITIVE_SEED)) * 4 / 5);
    }

    @Test
    void outputWithoutRepetitionHasNoDraftTokens() {
        RingSimulation ring = generate(7, 2);
        assertThat(ring.worker(route.getFirst().workerId()).stats().drafts()).isZero();
    }

    @Test
    void noFrameExceedsTheDraftTokenLimit() {
        assertThat(generate(3, REPETITIVE_SEED).sent)
                .filteredOn(Frames.class::isInstance)
                .flatExtracting(message -> ((Frames) message).frames())
                .extracting(Frame::drafts)
                .allMatch(drafts -> drafts <= 3)
                .anyMatch(drafts -> drafts > 0);
    }
}
