package coop.sahkar.worker.stage;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.RingSimulation;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.session.GenerationRingTest;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Frames;
import coop.sahkar.worker.stage.StageMessage.Open;
import coop.sahkar.worker.stage.StageMessage.ResendRequest;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** Tests faults in a ring and the errors that clients see. */
class RingFaultTest {
    private static final int[] PROMPT = Routes.prompt(30, 5);
    private static final int MAX_TOKENS = 60;
    private static final long SEED = 10;
    private static final List<RouteStage> ROUTE = Routes.even(3);
    private static final SealedTicket TICKET = Routes.ticket(1, 1, ROUTE, 120);

    private final RecordingSink sink = new RecordingSink();

    private RingSimulation ring(long logBytes) {
        return new RingSimulation(11, EngineLimits.DEFAULT, new BatchPolicy(8, 3))
                .logs(logBytes, 0, 160)
                .with(ROUTE, 300, 4);
    }

    private static void runUntil(RingSimulation ring, BooleanSupplier reached) {
        while (!reached.getAsBoolean()) {
            assertThat(ring.step()).as("the ring has work left").isTrue();
        }
    }

    @ParameterizedTest(name = "w{0} restarts, logs of {1} bytes")
    @CsvSource({"1, 1000000", "2, 1000000", "1, 160", "2, 160", "1, 0", "2, 0"})
    void aStageThatLosesItsKvCacheIsRefilled(int index, long logBytes) {
        RingSimulation ring = ring(logBytes);
        ring.start(Routes.start(TICKET, SEED, PROMPT, MAX_TOKENS, sink));
        runUntil(ring, () -> sink.tokens.size() == 8);
        ring.worker("w" + index).restart();
        ring.reopen(TICKET, index, Routes.sampling(SEED));
        ring.settle();
        assertThat(sink.tokens).isEqualTo(Routes.expected(PROMPT, SEED, MAX_TOKENS));
        assertThat(ring.worker("w" + index).stats().resendRequests()).isEqualTo(1);
        boolean fromLog = ring.worker("w" + (index - 1)).stats().resentFrames() > 0;
        assertThat(fromLog).isEqualTo(logBytes > 160);
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void aResendRequestIsRepeatedOnlyAfterTheRetryInterval() {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        RingSimulation.Worker tail = ring.worker("w2");
        tail.core.accept(new Open(TICKET, 2, Routes.sampling(SEED)), 1);
        for (int first = 5; first < 20; first++) {
            tail.core.accept(new Frames(List.of(frame(1, first))), 1);
        }
        ring.settle();
        assertThat(resendRequestCount(ring)).isEqualTo(1);
        assertThat(tail.stats().gapDroppedFrames()).isEqualTo(14);
        ring.advance(EngineLimits.DEFAULT.resendRetryMillis() + 500);
        assertThat(resendRequestCount(ring)).isEqualTo(2);
    }

    @Test
    void cancellingFreesTheKvInAllStages() {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        ring.start(Routes.start(TICKET, SEED, PROMPT, MAX_TOKENS, sink));
        runUntil(ring, () -> sink.tokens.size() == 3);
        assertThat(ring.worker("w2").stage.usedCells()).isPositive();
        ring.worker("w0").core.cancel(TICKET.ticket().session(), 1);
        ring.settle();
        assertThat(sink.hasEnded()).isFalse();
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void aFullHeadReportsFreeAndRequiredKvCapacity() {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        for (int i = 2; i < 4; i++) {
            SealedTicket other = Routes.ticket(i, 1, ROUTE, 120);
            ring.start(Routes.start(other, i, PROMPT, MAX_TOKENS, new RecordingSink()));
        }
        ring.start(Routes.start(TICKET, SEED, PROMPT, MAX_TOKENS, sink));
        Problem problem = problem();
        assertThat(problem.kind()).isEqualTo(Problem.Kind.OVERLOADED);
        assertThat(problem.message()).contains("60 tokens of KV cache free").contains("needs 120");
        assertThat(problem.retryAfterMillis()).isPositive();
        ring.settle();
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void aFullDownstreamStageNotifiesTheHead() {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        ring.with(ROUTE.subList(2, 3), 100, 4);
        ring.start(
                Routes.start(Routes.ticket(7, 1, ROUTE, 60), 7, PROMPT, 20, new RecordingSink()));
        ring.start(Routes.start(Routes.ticket(8, 1, ROUTE, 60), SEED, PROMPT, 20, sink));
        ring.settle();
        assertThat(problem().kind()).isEqualTo(Problem.Kind.OVERLOADED);
        assertThat(sink.culprit).isEqualTo("w2");
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void aTicketThatCanNeverFitIsRejectedPermanently() {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        ring.start(Routes.start(Routes.ticket(1, 1, ROUTE, 301), SEED, PROMPT, MAX_TOKENS, sink));
        assertThat(problem().kind()).isEqualTo(Problem.Kind.CONTEXT_LENGTH_EXCEEDED);
    }

    @ParameterizedTest
    @CsvSource({"w1", "w2"})
    void aLostWorkerFailsTheGenerationAndFreesTheRest(String lost) {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        ring.start(Routes.start(TICKET, SEED, PROMPT, MAX_TOKENS, sink));
        runUntil(ring, () -> sink.tokens.size() == 3);
        ring.kill(lost);
        ring.settle();
        assertThat(problem().kind()).isEqualTo(Problem.Kind.WORKER_LOST);
        assertThat(sink.culprit).isEqualTo(lost);
        ring.workers.remove(lost);
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void aLostHeadFreesTheDownstreamStages() {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        ring.start(Routes.start(TICKET, SEED, PROMPT, MAX_TOKENS, sink));
        runUntil(ring, () -> sink.tokens.size() == 3);
        ring.kill("w0");
        ring.settle();
        assertThat(ring.worker("w2").stage.usedCells()).as("kept for a repair").isPositive();
        ring.advance(EngineLimits.ORPHAN_MILLIS + 500);
        ring.workers.remove("w0");
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void twoLostHeadsCauseNoNotificationLoop() {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        List<RouteStage> crossed =
                List.of(
                        new RouteStage("w1", "host1:1", ROUTE.get(0).span()),
                        new RouteStage("w0", "host0:1", ROUTE.get(1).span()),
                        ROUTE.get(2));
        RingSimulation.Worker tail = ring.worker("w2");
        tail.core.accept(new Open(TICKET, 2, Routes.sampling(SEED)), 1);
        SealedTicket other = Routes.ticket(2, 1, crossed, 120);
        tail.core.accept(new Open(other, 2, Routes.sampling(SEED)), 1);
        ring.kill("w0");
        ring.kill("w1");
        ring.settle();
        ring.advance(EngineLimits.ORPHAN_MILLIS + 500);
        assertThat(tail.core.sessions()).isEmpty();
    }

    @Test
    void aRefusedBatchFailsItsSessionsAndNoOthers() {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        ring.start(Routes.start(TICKET, SEED, PROMPT, MAX_TOKENS, sink));
        runUntil(ring, () -> sink.tokens.size() == 3);
        ring.worker("w1").stage.refuseNext("no slot");
        ring.settle();
        assertThat(problem().kind()).isEqualTo(Problem.Kind.INTERNAL);
        assertThat(problem().message()).contains("w1").contains("no slot");
        assertThat(problem()).matches(ComputeFaults::matches);
        assertThat(sink.culprit).isEqualTo("w1");
        RecordingSink other = new RecordingSink();
        ring.start(Routes.start(Routes.ticket(2, 1, ROUTE, 120), SEED, PROMPT, MAX_TOKENS, other));
        ring.settle();
        assertThat(other.tokens).isEqualTo(Routes.expected(PROMPT, SEED, MAX_TOKENS));
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void aStalledRingFailsTheGenerationAndNamesTheFaultyWorker() {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        ring.start(Routes.start(TICKET, SEED, PROMPT, MAX_TOKENS, sink));
        runUntil(ring, () -> sink.tokens.size() == 3);
        ring.worker("w1").restart();
        ring.settle();
        assertThat(sink.hasEnded()).isFalse();
        ring.advance(EngineLimits.DEFAULT.stallMillis() + 500);
        assertThat(problem().kind()).isEqualTo(Problem.Kind.WORKER_LOST);
        assertThat(sink.culprit).isEqualTo("w1");
        ring.advance(EngineLimits.DEFAULT.idleMillis());
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void framesOfAStaleEpochOrUnknownSessionAreDropped() {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        RingSimulation.Worker tail = ring.worker("w2");
        tail.core.accept(new Frames(List.of(frame(1, 0))), 1);
        SealedTicket second = Routes.ticket(1, 2, ROUTE, 120);
        tail.core.accept(new Open(second, 2, Routes.sampling(SEED)), 1);
        tail.core.accept(new Frames(List.of(frame(1, 0))), 1);
        tail.core.accept(new Open(TICKET, 2, Routes.sampling(SEED)), 1);
        ring.settle();
        assertThat(tail.stats().droppedMessages()).isEqualTo(3);
        assertThat(tail.stage.usedCells()).isZero();
        tail.core.accept(new Frames(List.of(frame(2, 0))), 1);
        ring.settle();
        assertThat(tail.stage.usedCells()).isEqualTo(1);
    }

    @Test
    void aNewerRouteResumesTheSessionAtItsCurrentPosition() {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        ring.start(Routes.start(TICKET, SEED, PROMPT, MAX_TOKENS, sink));
        runUntil(ring, () -> sink.tokens.size() == 9);
        int[] committed = sink.tokens.stream().mapToInt(Integer::intValue).toArray();
        SealedTicket second = Routes.ticket(1, 2, ROUTE, 120);
        RecordingSink next = new RecordingSink();
        ring.start(Routes.start(second, SEED, PROMPT, committed, MAX_TOKENS, next));
        ring.settle();
        assertThat(problem().kind()).isEqualTo(Problem.Kind.CANCELLED);
        List<Integer> expected = Routes.expected(PROMPT, SEED, MAX_TOKENS);
        assertThat(next.tokens).isEqualTo(expected.subList(9, expected.size()));
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void aMalformedFrameFailsItsSessionWithAnErrorMessage() {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        ring.start(Routes.start(TICKET, SEED, PROMPT, MAX_TOKENS, sink));
        runUntil(ring, () -> sink.tokens.size() == 3);
        SessionId id = TICKET.ticket().session();
        ByteBuffer tooFew = ByteBuffer.allocate(3);
        Frame bad = new Frame(id, 1, 33, new int[] {1}, true, HiddenCodec.F32, tooFew);
        ring.worker("w1").core.accept(new Frames(List.of(bad)), 1);
        ring.settle();
        assertThat(problem().kind()).isEqualTo(Problem.Kind.PROTOCOL);
        assertThat(problem().message()).contains("3 bytes");
        assertThat(sink.culprit).isEqualTo("w0");
        GenerationRingTest.assertAllFree(ring);
    }

    @ParameterizedTest
    @EnumSource(names = {"F32", "F16"}) // the fake model is narrower than a block of Q8
    void nanHiddenStatesFailOnlyTheirSession(HiddenCodec codec) {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        ring.start(Routes.start(TICKET, SEED, PROMPT, MAX_TOKENS, sink));
        RecordingSink other = new RecordingSink();
        ring.start(Routes.start(Routes.ticket(2, 1, ROUTE, 120), SEED, PROMPT, MAX_TOKENS, other));
        runUntil(ring, () -> sink.tokens.size() == 3);
        byte[] bytes = new byte[FakeStage.WIDTH * codec.bytesPerValue()];
        Arrays.fill(bytes, (byte) 0xff);
        SessionId id = TICKET.ticket().session();
        int[] token = {1};
        Frame bad = new Frame(id, 1, 33, token, true, codec, ByteBuffer.wrap(bytes));
        ring.worker("w1").core.accept(new Frames(List.of(bad)), 1);
        ring.settle();
        assertThat(problem().kind()).isEqualTo(Problem.Kind.PROTOCOL);
        assertThat(problem()).matches(ComputeFaults::matches);
        assertThat(problem().message())
                .startsWith("Worker w0 produced NaN or infinite hidden states in layers 0 to ");
        assertThat(other.tokens).isEqualTo(Routes.expected(PROMPT, SEED, MAX_TOKENS));
    }

    @Test
    void aSamplingFailureFailsOnlyItsSession() {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        ring.start(Routes.start(TICKET, FakeStage.FAILING_SEED, PROMPT, MAX_TOKENS, sink));
        RecordingSink other = new RecordingSink();
        ring.start(Routes.start(Routes.ticket(2, 1, ROUTE, 120), SEED, PROMPT, MAX_TOKENS, other));
        ring.settle();
        assertThat(problem().kind()).isEqualTo(Problem.Kind.INTERNAL);
        assertThat(problem().message()).contains("w2").contains("no token can be sampled");
        assertThat(ComputeFaults.matches(problem())).as("the request's own fault").isFalse();
        assertThat(other.tokens).isEqualTo(Routes.expected(PROMPT, SEED, MAX_TOKENS));
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void aDrainingStageFinishesItsSessionsAndRejectsNewOnes() {
        RingSimulation ring = ring(LogStorage.MEMORY_BYTES);
        ring.start(Routes.start(TICKET, SEED, PROMPT, MAX_TOKENS, sink));
        runUntil(ring, () -> sink.tokens.size() == 3);
        ring.worker("w1").core.drain();
        RecordingSink late = new RecordingSink();
        ring.start(Routes.start(Routes.ticket(2, 1, ROUTE, 120), SEED, PROMPT, MAX_TOKENS, late));
        ring.settle();
        assertThat(sink.tokens).isEqualTo(Routes.expected(PROMPT, SEED, MAX_TOKENS));
        assertThat(late.problem).isNotNull();
        assertThat(late.problem.message()).contains("w1 is draining layers");
        GenerationRingTest.assertAllFree(ring);
    }

    private Problem problem() {
        assertThat(sink.problem).isNotNull();
        return sink.problem;
    }

    private static long resendRequestCount(RingSimulation ring) {
        return ring.sent.stream().filter(ResendRequest.class::isInstance).count();
    }

    private static Frame frame(int epoch, int first) {
        SessionId id = TICKET.ticket().session();
        ByteBuffer hidden = ByteBuffer.allocate(FakeStage.WIDTH * Float.BYTES);
        return new Frame(id, epoch, first, new int[] {1}, true, HiddenCodec.F32, hidden);
    }
}
