package coop.sahkar.worker.engine.session;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.boundarylog.BoundaryLog;
import coop.sahkar.worker.boundarylog.LogBudget;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.FakeStage;
import coop.sahkar.worker.stage.FrameSlicer;
import coop.sahkar.worker.stage.Routes;
import coop.sahkar.worker.stage.SequencePool;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Frame;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests a session on a middle stage whose frames arrive, are rolled back and are replaced. */
class StageSessionTest {
    private static final List<RouteStage> ROUTE = Routes.even(3);

    private final FakeStage stage = new FakeStage(ROUTE.get(1).span(), 100, 1);
    private final BoundaryLog log = new BoundaryLog(new LogBudget(LogStorage.inMemory(10_000)));
    private final StageSession session =
            new StageSession(stage, new SequencePool(1), log, open(1), 0);
    private final BatchInput rows = new BatchInput(Arena.ofAuto(), FakeStage.ROWS, FakeStage.WIDTH);

    /**
     * Creates a frame in which each row's token and first hidden value are {@code salt} plus the
     * position.
     */
    private static Frame frame(int first, int end, int salt, HiddenCodec codec) {
        int[] tokens = new int[end - first];
        int bytes = tokens.length * FakeStage.WIDTH * codec.bytesPerValue();
        ByteBuffer hidden = ByteBuffer.allocate(bytes).order(ByteOrder.LITTLE_ENDIAN);
        for (int i = 0; i < tokens.length; i++) {
            tokens[i] = salt + first + i;
            for (int j = 0; j < FakeStage.WIDTH; j++) {
                float value = j == 0 ? tokens[i] : 0;
                switch (codec) {
                    case Q8 ->
                            throw new IllegalArgumentException(
                                    "the fake model is narrower than a block");
                    case F32 -> hidden.putFloat(value);
                    case F16 -> hidden.putShort(Float.floatToFloat16(value));
                }
            }
        }
        return new Frame(
                Routes.ticket(1, 1, ROUTE, 100).ticket().session(),
                1,
                first,
                tokens,
                true,
                codec,
                hidden.flip());
    }

    private static Frame frame(int first, int end, int salt) {
        return frame(first, end, salt, HiddenCodec.F32);
    }

    private int[] compute(int maxRows) throws StageException {
        rows.clear();
        BatchSlice slice = session.fill(rows, FakeStage.WIDTH, maxRows, false);
        for (int i = 0; i < rows.count(); i++) {
            float first = rows.hiddenOf(i).getAtIndex(ValueLayout.JAVA_FLOAT, 0);
            assertThat(first).isEqualTo((float) rows.token[i]);
        }
        stage.compute(rows);
        session.onComputed(slice);
        log.append(
                slice.toFrames(stage.hiddenStates(), FakeStage.WIDTH, HiddenCodec.F32, 0)
                        .getFirst());
        return Arrays.copyOf(rows.token, rows.count());
    }

    @Test
    void aFrameIsSplitToFitTheBatch() throws StageException {
        session.accept(frame(0, 5, 10), 0);
        assertThat(compute(2)).containsExactly(10, 11);
        assertThat(session.held()).isEqualTo(2);
        assertThat(session.waitingRows()).isEqualTo(3);
        assertThat(compute(9)).containsExactly(12, 13, 14);
        assertThat(session.waitingRows()).isZero();
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 4, 5, 6})
    void aReplayThatExceedsTheBatchKeepsItsDrafts(int maxRows) throws StageException {
        session.accept(FrameSlicer.join(List.of(frame(0, 7, 10)), 1, true, 2), 0);
        while (!session.isDecoding()) {
            assertThat(compute(maxRows)).isNotEmpty();
        }

        assertThat(compute(session.waitingRows())).containsExactly(14, 15, 16);
        assertThat(session.drafts().first()).isEqualTo(5);
    }

    @Test
    void f16FramesAreDecoded() throws StageException {
        session.accept(frame(0, 3, 10, HiddenCodec.F16), 0);
        assertThat(compute(2)).containsExactly(10, 11);
        assertThat(compute(2)).containsExactly(12);
    }

    @Test
    void queuedRowsAreTruncatedWhereANewFrameStarts() throws StageException {
        session.accept(frame(0, 2, 10), 0);
        compute(9);
        session.accept(frame(2, 6, 10), 0);
        session.accept(frame(6, 8, 10), 0);
        session.accept(frame(4, 7, 50), 0);
        assertThat(session.held()).isEqualTo(2);
        assertThat(session.end()).isEqualTo(7);
        assertThat(compute(9)).containsExactly(12, 13);
        assertThat(compute(9)).containsExactly(54, 55, 56);
    }

    @Test
    void aFrameThatOverlapsComputedRowsRollsBackTheKvCacheAndTheLog() throws StageException {
        session.accept(frame(0, 6, 10), 0);
        compute(9);
        session.accept(frame(6, 8, 10), 0);
        session.accept(frame(3, 5, 50), 0);
        assertThat(stage.usedCells()).isEqualTo(3);
        assertThat(log.end()).isEqualTo(3);
        assertThat(session.end()).isEqualTo(5);
        assertThat(compute(9)).containsExactly(53, 54);
        assertThat(log.replayFrom(0, 1, 9, Long.MAX_VALUE))
                .extracting(Frame::endPosition)
                .containsExactly(5);
    }

    @Test
    void aFrameWithinOneThatIsPartlyComputedDropsTheRestOfIt() throws StageException {
        session.accept(frame(0, 6, 10), 0);
        compute(4);
        session.accept(frame(2, 3, 50), 0);
        assertThat(compute(9)).containsExactly(52);
        assertThat(session.held()).isEqualTo(3);
        assertThat(session.waitingRows()).isZero();
    }

    @Test
    void chunksAreNotMergedSoThatTheyStayPipelined() throws StageException {
        session.accept(frame(0, 2, 10), 0);
        session.accept(frame(2, 4, 10), 0);
        assertThat(compute(9)).containsExactly(10, 11);
        assertThat(compute(9)).containsExactly(12, 13);
    }

    @Test
    void closeReleasesAllResources() throws StageException {
        session.accept(frame(0, 6, 10), 0);
        compute(4);
        session.close();
        assertThat(stage.usedCells()).isZero();
        assertThat(session.waitingRows()).isZero();
        assertThat(log.bytes()).isZero();
    }

    @ParameterizedTest
    @CsvSource({"Running, Running Cached Closed", "Cached, Running Closed", "Closed, ''"})
    void onlyTheDocumentedTransitionsAreLegal(String from, String legalTargets) {
        for (String to : List.of("Running", "Cached", "Closed")) {
            StageSession subject = new StageSession(stage, new SequencePool(1), null, open(1), 0);
            enter(subject, from);
            if (legalTargets.contains(to)) {
                enter(subject, to);
                assertThat(subject.state().getClass().getSimpleName()).isEqualTo(to);
            } else {
                assertThatIllegalStateException()
                        .isThrownBy(() -> enter(subject, to))
                        .withMessageEndingWith("cannot enter %s in state %s", to, from);
                assertThat(subject.state().getClass().getSimpleName()).isEqualTo(from);
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"Cached", "Closed"})
    void aSessionThatHasLeftItsRouteAcceptsNoFrames(String state) {
        enter(session, state);
        assertThatIllegalStateException()
                .isThrownBy(() -> session.accept(frame(0, 2, 10), 0))
                .withMessageEndingWith("cannot accept a frame in state " + state);
    }

    private static StageMessage.Open open(int epoch) {
        return new StageMessage.Open(Routes.ticket(1, epoch, ROUTE, 100), 1, Routes.sampling(1));
    }

    private static void enter(StageSession subject, String state) {
        switch (state) {
            case "Running" -> subject.reroute(open(subject.epoch() + 1));
            case "Cached" -> subject.markCached(1);
            case "Closed" -> subject.close();
            default -> throw new AssertionError("no state " + state);
        }
    }
}
