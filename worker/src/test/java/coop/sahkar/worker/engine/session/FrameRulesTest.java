package coop.sahkar.worker.engine.session;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.engine.session.FrameRules.Compute;
import coop.sahkar.worker.engine.session.FrameRules.Decision;
import coop.sahkar.worker.engine.session.FrameRules.RequestFrom;
import coop.sahkar.worker.engine.session.FrameRules.Stale;
import coop.sahkar.worker.engine.session.FrameRules.Wait;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

class FrameRulesTest {
    private static final int NONE = FrameRules.NO_REQUEST;

    /**
     * Cases for a stage in epoch 3 that holds {@code end} positions and has requested a replay from
     * {@code requested}.
     */
    static Stream<Arguments> frames() {
        return Stream.of(
                Arguments.of("the first frame", 0, NONE, 3, 0, new Compute(0)),
                Arguments.of("continues at the end", 10, NONE, 3, 10, new Compute(10)),
                Arguments.of("rewinds some positions", 10, NONE, 3, 4, new Compute(4)),
                Arguments.of("rewinds all positions", 10, NONE, 3, 0, new Compute(0)),
                Arguments.of("leaves a gap", 10, NONE, 3, 11, new RequestFrom(10)),
                Arguments.of("a stage that lost all positions", 0, NONE, 3, 80, new RequestFrom(0)),
                Arguments.of("still past the gap", 10, 10, 3, 12, new Wait()),
                Arguments.of("closes the gap", 10, 10, 3, 10, new Compute(10)),
                Arguments.of(
                        "closes the gap from an earlier position", 10, 10, 3, 7, new Compute(7)),
                Arguments.of(
                        "contiguous, but an earlier position was requested",
                        10,
                        5,
                        3,
                        10,
                        new Wait()),
                Arguments.of(
                        "the replay requested on behalf of the next stage",
                        10,
                        5,
                        3,
                        5,
                        new Compute(5)),
                Arguments.of("an older route", 10, NONE, 2, 10, new Stale()),
                Arguments.of("a route not opened here", 10, NONE, 4, 10, new Stale()),
                Arguments.of("an older route, with a replay pending", 10, 10, 2, 10, new Stale()));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("frames")
    void decides(
            String description, int end, int requested, int epoch, int first, Decision decision) {
        assertThat(FrameRules.onFrame(3, end, requested, epoch, first))
                .as(description)
                .isEqualTo(decision);
    }

    @ParameterizedTest
    @CsvSource({
        "10, -1, 0, true",
        "10, 10, 0, false",
        "12, 10, 99, false",
        "4, 10, 0, true",
        "10, 10, 100, true"
    })
    void requestsAReplayOncePerGapUnlessItTimesOutOrMoreIsNeeded(
            int position, int requested, long waited, boolean shouldRequest) {
        assertThat(FrameRules.shouldRequest(position, requested, waited, 100))
                .isEqualTo(shouldRequest);
    }
}
