package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.Routes;
import coop.sahkar.worker.stage.StageMessage.Draft;
import coop.sahkar.worker.stage.StageMessage.DraftFrame;
import coop.sahkar.worker.stage.StageMessage.DraftFrames;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Frames;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;

/** What the frames of a route with middle stages reveal about their tokens. */
class TokenEncryptionTest {
    private static final int TOKENS = 44;
    private static final int SEED = 10;
    private static final int[] PROMPT = Routes.prompt(21, 5);
    private static final List<RouteStage> ROUTE = Routes.even(4);

    private final RingSimulation ring =
            new RingSimulation(1, EngineLimits.DEFAULT, new BatchPolicy(8, 7))
                    .with(ROUTE, 2000, 32)
                    .with(SpareRouting.spares(ROUTE, 1), 2000, 32);
    private final SpareRouting routing = new SpareRouting(ring, new Random(1));
    private final RecordingSink sink = new RecordingSink();

    /** A token id in a frame. */
    private record Row(int epoch, int position, int token) {}

    private void start() {
        ring.routing = routing;
        ring.start(Routes.start(Routes.ticket(1, 1, ROUTE, 200), SEED, PROMPT, TOKENS, sink));
    }

    private void killAfter(int tokens, String worker) {
        while (sink.tokens.size() < tokens) {
            assertThat(ring.step()).isTrue();
        }
        ring.kill(worker);
    }

    private void finish() {
        ring.advance(2_000);
        assertThat(sink.tokens).hasSize(TOKENS).isEqualTo(Routes.expected(PROMPT, SEED, TOKENS));
    }

    private List<Row> rows() {
        List<Row> rows = new ArrayList<>();
        for (var message : ring.sent) {
            if (message instanceof Frames(List<Frame> frames)) {
                for (Frame frame : frames) {
                    for (int i = 0; i < frame.tokens().length; i++) {
                        rows.add(
                                new Row(
                                        frame.epoch(),
                                        frame.firstPosition() + i,
                                        frame.tokens()[i]));
                    }
                }
            }
        }
        return rows;
    }

    private List<Row> draftRows() {
        Map<Integer, Integer> positions = new HashMap<>();
        List<Row> rows = new ArrayList<>();
        for (var message : ring.sent) {
            if (message instanceof DraftFrames(List<DraftFrame> frames)) {
                for (DraftFrame frame : frames) {
                    for (Draft draft : frame.drafts()) {
                        int position = positions.getOrDefault(draft.parent(), frame.base() - 1) + 1;
                        positions.put(draft.id(), position);
                        rows.add(new Row(frame.epoch(), position, draft.token()));
                    }
                }
            }
        }
        return rows;
    }

    /**
     * The share of positions at which some row has the real token. An encrypted id may equal it by
     * chance.
     */
    private double revealedShare(List<Row> rows) {
        List<Integer> text = new ArrayList<>(Arrays.stream(PROMPT).boxed().toList());
        text.addAll(sink.tokens);
        long revealed =
                rows.stream()
                        .filter(row ->
                                row.position() < text.size()
                                        && text.get(row.position()) == row.token())
                        .map(Row::position)
                        .distinct()
                        .count();
        return (double) revealed / rows.stream().map(Row::position).distinct().count();
    }

    @Test
    void framesAndReplaysHideTheTokens() {
        start();
        killAfter(10, "w1");
        killAfter(20, "w3");
        finish();

        assertThat(rows()).anyMatch(row -> row.epoch() == 3 && row.position() == 0);
        assertThat(revealedShare(rows())).isLessThan(0.4);
    }

    @Test
    void draftTreesHideTheTokens() {
        ring.distant = true;
        ring.drafting = true;
        start();
        finish();

        assertThat(draftRows()).hasSizeGreaterThan(TOKENS);
        assertThat(revealedShare(draftRows())).isLessThan(0.4);
    }

    @Test
    void aReplacementTailWithoutAKeyGetsPlainTokens() {
        routing.lacksTailKey = "w3a"::equals;
        start();
        killAfter(10, "w3");
        finish();

        assertThat(revealedShare(rows().stream().filter(row -> row.epoch() == 2).toList()))
                .isEqualTo(1);
    }
}
