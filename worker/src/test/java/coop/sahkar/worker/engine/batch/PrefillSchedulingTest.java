package coop.sahkar.worker.engine.batch;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.RingSimulation;
import coop.sahkar.worker.head.AttentionTiles;
import coop.sahkar.worker.stage.Routes;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** How long prompts share a stage with chats. */
class PrefillSchedulingTest {
    private static final List<RouteStage> ROUTE = Routes.even(3);
    private static final int LONG_PROMPT = 2_000;
    private static final long MILLIS = 1_000_000;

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

    @Test
    void chunksShrinkWhileOthersDecodeAndGrowAfterwards() {
        PrefillPacer pacer = new PrefillPacer();
        pacer.onPrefill(128, false, 128_000);
        assertThat(pacer.maxRows(1, 1, false))
                .as("before a decode step was timed")
                .isGreaterThan(128);

        pacer.onDecode(5_000);

        assertThat(pacer.maxRows(1, 2, false)).isEqualTo(12);
        assertThat(pacer.maxRows(1, 15, false)).isEqualTo(72);
        assertThat(pacer.maxRows(0, 2, false)).isGreaterThan(128);
    }

    @ParameterizedTest
    @CsvSource({
        "64, 0, 118, 64",
        "64, 500, 118, 118",
        "64, 500, 70, 64",
        "128, 500, 182, 64",
        "16, 500, 40, 16"
    })
    void aLongContextGetsNoChunkJustBelowAnAttentionTile(
            int chunkRows, int position, int remaining, int expected) {
        assertThat(AttentionTiles.nextChunkRows(chunkRows, position, remaining))
                .isEqualTo(expected);
    }

    @ParameterizedTest
    @CsvSource({
        "250, 30, 64, 2606", // quick chunks stay whole, and the head pauses
        "250, 300, 64, 0", // between homes, they hardly delay a token
        "3200, 30, 4, 0" // slow chunks shrink instead
    })
    void chunksInALongContextAreSpacedOrShrink(
            long chunkMillis, long roundTripMillis, int maxRows, long pauseMillis) {
        PrefillPacer pacer = new PrefillPacer();
        pacer.onDecode(10 * MILLIS);
        pacer.onRoundTrip(roundTripMillis * MILLIS);
        for (int chunk = 0; chunk <= ROUTE.size(); chunk++) {
            assertThat(pacer.isPaused(0)).isFalse();
            pacer.onPrefill(64, true, chunkMillis * MILLIS);
            pacer.pauseIfDue(ROUTE.size(), 0);
        }

        assertThat(pacer.maxRows(1, 1, true)).isEqualTo(maxRows);
        assertThat(pacer.isPaused((pauseMillis - 1) * MILLIS)).isEqualTo(pauseMillis > 0);
        assertThat(pacer.isPaused((pauseMillis + 1) * MILLIS)).isFalse();
    }

    @Test
    void aPauseOutlastsTheGapBetweenTwoTurnsOfAChat() {
        PrefillPacer pacer = new PrefillPacer();
        pacer.onDecode(10 * MILLIS);
        pacer.onPrefill(256, true, 4 * 700 * MILLIS);
        pacer.pauseIfDue(ROUTE.size(), 0);

        pacer.onNoneDecoding(700 * MILLIS);
        assertThat(pacer.isPaused(700 * MILLIS)).isTrue();
        pacer.onNoneDecoding(1_000 * MILLIS);
        assertThat(pacer.isPaused(1_000 * MILLIS)).isFalse();
    }

    @ParameterizedTest
    @CsvSource({
        "1280, 450, 64, 13358", // SmolLM2 at 5,000 tokens: small chunks cost five times as much
        "3200, 400, 4, 0", // twice as much does not justify a delay of 3.2 s
        "6400, 4000, 4, 0" // nothing justifies 6.4 s
    })
    void aSlowChunkStaysWholeIfSmallOnesCostFarMore(
            long chunkMillis, long smallChunkMillis, int maxRows, long pauseMillis) {
        PrefillPacer pacer = new PrefillPacer();
        pacer.onDecode(20 * MILLIS);
        pacer.onRoundTrip(150 * MILLIS);
        pacer.onPrefill(4, true, smallChunkMillis * MILLIS);
        for (int chunk = 0; chunk <= ROUTE.size(); chunk++) {
            pacer.onPrefill(64, true, chunkMillis * MILLIS);
            pacer.pauseIfDue(ROUTE.size(), 0);
        }

        assertThat(pacer.maxRows(1, 1, true)).isEqualTo(maxRows);
        assertThat(pacer.isPaused((pauseMillis - 1) * MILLIS)).isEqualTo(pauseMillis > 0);
        assertThat(pacer.isPaused((pauseMillis + 1) * MILLIS)).isFalse();
    }
}
