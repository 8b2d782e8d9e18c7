package coop.sahkar.worker.engine.batch;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.RingSimulation;
import coop.sahkar.worker.stage.Routes;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** How long prompts share a stage with chats. */
class PrefillSchedulingTest {
    private static final List<RouteStage> ROUTE = Routes.even(3);
    private static final int LONG_PROMPT = 2_000;

    private final RingSimulation ring = new RingSimulation(1).with(ROUTE, 30_000, 64);
    private int sessions;

    private RecordingSink start(int promptTokens) {
        RecordingSink sink = new RecordingSink();
        int session = ++sessions;
        int[] prompt = Routes.prompt(promptTokens, session);
        ring.start(
                Routes.start(
                        Routes.ticket(session, 1, ROUTE, promptTokens + 1), 2, prompt, 1, sink));
        return sink;
    }

    private static int prefilled(RecordingSink sink) {
        return sink.prefilled.isEmpty() ? 0 : sink.prefilled.getLast();
    }

    @Test
    void aShortPromptGoesFirstHoweverManyLongOnesWait() {
        List<RecordingSink> agents =
                IntStream.range(0, 8).mapToObj(_ -> start(LONG_PROMPT)).toList();
        RecordingSink chat = start(200);

        while (!chat.hasEnded()) {
            assertThat(ring.step()).isTrue();
        }

        // In turns, each of them would have computed at least as much as the chat.
        assertThat(agents.stream().mapToInt(PrefillSchedulingTest::prefilled).sum())
                .isLessThan(agents.size() * 200);
    }

    @Test
    void aLongPromptAdvancesWhileShortOnesKeepComing() {
        RecordingSink agent = start(LONG_PROMPT);
        List<RecordingSink> chats = IntStream.range(0, 20).mapToObj(_ -> start(200)).toList();

        while (chats.stream().filter(RecordingSink::hasEnded).count() < chats.size() / 2) {
            assertThat(ring.step()).isTrue();
        }

        assertThat(prefilled(agent)).isGreaterThan(100);
    }
}
