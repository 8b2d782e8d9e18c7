package coop.sahkar.worker.stage;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.RingSimulation;
import coop.sahkar.worker.engine.SpareRouting;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.session.GenerationRingTest;
import coop.sahkar.worker.head.RerouteResult;
import coop.sahkar.worker.head.RouteProvider;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests route repair after a stage is lost: the output is unchanged, and only the lost work is
 * recomputed.
 */
class RingRepairTest {
    private static final int[] PROMPT = Routes.prompt(30, 5);
    private static final int MAX_TOKENS = 60;
    private static final long SEED = 10;
    private static final List<RouteStage> ROUTE = Routes.even(3);
    private static final SealedTicket TICKET = Routes.ticket(1, 1, ROUTE, 120);

    /** After a repair, the last row is fed again so that its token is sampled. */
    private static final int REFED_ROWS = 1;

    private final RecordingSink sink = new RecordingSink();
    private RingSimulation ring = ring(LogStorage.MEMORY_BYTES, 0);
    private SpareRouting routing = new SpareRouting(ring, new Random(4));

    private static RingSimulation ring(long logBytes, int diskPages) {
        return new RingSimulation(11, EngineLimits.DEFAULT, new BatchPolicy(8, 3))
                .logs(logBytes, diskPages, 160)
                .with(ROUTE, 300, 4)
                .with(SpareRouting.spares(ROUTE, 2), 300, 4);
    }

    private void start() {
        ring.routing = routing;
        ring.start(Routes.start(TICKET, SEED, PROMPT, MAX_TOKENS, sink));
    }

    private void runUntil(BooleanSupplier reached) {
        while (!reached.getAsBoolean()) {
            assertThat(ring.step()).as("the ring has work left").isTrue();
        }
    }

    private void assertCompleteOutput() {
        assertThat(sink.problem).isNull();
        assertThat(sink.tokens).isEqualTo(Routes.expected(PROMPT, SEED, MAX_TOKENS));
    }

    private void assertAllFreeBut(String... killed) {
        for (String id : killed) {
            ring.workers.remove(id);
        }
        GenerationRingTest.assertAllFree(ring);
    }

    private Map<String, Integer> computed() {
        Map<String, Integer> rows = new LinkedHashMap<>();
        ring.workers.forEach((id, worker) -> rows.put(id, worker.stage.computedRows()));
        return rows;
    }

    private void stretchTimeouts() {
        EngineLimits limits = EngineLimits.DEFAULT.withTimeoutFactor(TestDefaults.TIMEOUT_FACTOR);
        ring =
                new RingSimulation(11, limits, new BatchPolicy(8, 3))
                        .with(ROUTE, 300, 4)
                        .with(SpareRouting.spares(ROUTE, 1), 300, 4);
        routing = new SpareRouting(ring, new Random(4));
    }

    @ParameterizedTest
    @ValueSource(strings = {"w1", "w2"})
    void theFactorDoesNotDelayTheRepairOfABrokenLink(String killed) {
        stretchTimeouts();
        start();
        runUntil(() -> sink.tokens.size() == 8);
        ring.kill(killed);
        ring.settle();
        assertCompleteOutput();
    }

    @Test
    void aLeavingStageKeepsServingUntilItIsReplaced() {
        start();
        runUntil(() -> sink.tokens.size() == 8);
        ring.routing =
                (request, answer) -> {
                    if (sink.tokens.size() < 20) {
                        answer.accept(new RerouteResult.Unavailable(request.cause()));
                    } else {
                        routing.requestRoute(request, answer);
                    }
                };
        ring.worker("w1").core.leave();
        runUntil(() -> sink.tokens.size() == 25);
        assertThat(sink.routes).isEmpty();
        ring.worker("w1").core.leave();
        ring.settle();
        assertThat(sink.routes).hasSize(1);
        assertThat(sink.routes.getLast().stages()).doesNotContain(ROUTE.get(1));
        assertCompleteOutput();
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void withoutASpareTheGenerationFinishesOnTheLeavingStage() {
        start();
        runUntil(() -> sink.tokens.size() == 8);
        ring.routing = RouteProvider.NONE;
        ring.worker("w2").core.leave();
        ring.settle();
        assertThat(sink.routes).isEmpty();
        assertCompleteOutput();
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void aLeavingHeadNotifiesItsClientAndContinues() {
        start();
        runUntil(() -> sink.tokens.size() == 8);
        ring.worker("w0").core.leave();
        assertThat(sink.leaving).isTrue();
        ring.settle();
        assertCompleteOutput();
        GenerationRingTest.assertAllFree(ring);
    }

    @ParameterizedTest
    @CsvSource({"w1, 8", "w2, 8", "w1, 0", "w2, 0", "w1, 30", "w2, 30"})
    void onlyTheLostStageIsRecomputed(String lost, int tokensBefore) {
        start();
        runUntil(() -> sink.tokens.size() == tokensBefore && !sink.prefilled.isEmpty());
        ring.kill(lost);
        Map<String, Integer> before = computed();
        ring.settle();
        assertCompleteOutput();
        int rows = PROMPT.length + Routes.expected(PROMPT, SEED, MAX_TOKENS).size() - 1;
        int again = 0;
        for (RouteStage stage : sink.routes.getLast().stages()) {
            int all = ring.worker(stage.workerId()).stage.computedRows();
            boolean survivor = ROUTE.contains(stage);
            assertThat(all).as(stage.workerId()).isBetween(rows, rows + REFED_ROWS + 8);
            again += survivor ? all - rows : 0;
            long counted = ring.worker(stage.workerId()).stats().rowsRecomputed();
            assertThat(counted)
                    .as("rows counted as recomputed by %s", stage.workerId())
                    .isBetween((long) (survivor ? all - rows : tokensBefore), (long) all);
            assertThat(before.getOrDefault(stage.workerId(), 0) > 0).isEqualTo(survivor);
        }
        assertThat(again).as("rows that survivors computed twice").isLessThanOrEqualTo(2 * 8);
        if (tokensBefore > 0) {
            assertThat(again).isLessThanOrEqualTo(2 * REFED_ROWS);
        }
        assertThat(sink.routes).hasSize(1);
        assertThat(ring.worker("w0").stats().repairs()).isEqualTo(1);
        assertAllFreeBut(lost);
    }

    @Test
    void onlyTheNewHeadRecomputesAfterAHeadIsLost() {
        start();
        runUntil(() -> sink.tokens.size() == 20);
        ring.kill("w0");
        ring.settle();
        Map<String, Integer> before = computed();
        RecordingSink next = resume(Set.of("w0"));
        ring.settle();
        List<Integer> expected = Routes.expected(PROMPT, SEED, MAX_TOKENS);
        assertThat(next.tokens).isEqualTo(expected.subList(20, expected.size()));
        int left = expected.size() - 20;
        assertThat(ring.worker("w1").stage.computedRows() - before.getOrDefault("w1", 0))
                .isEqualTo(left);
        assertThat(ring.worker("w2").stage.computedRows() - before.getOrDefault("w2", 0))
                .isEqualTo(left);
        assertThat(ring.worker("w1").stats().reopened()).isEqualTo(1);
        assertAllFreeBut("w0");
    }

    /** Resumes the generation on a new head, as the gateway does when the head is lost. */
    private RecordingSink resume(Set<String> lost) {
        SealedTicket second = routing.next(TICKET.ticket(), lost, 17).orElseThrow();
        int[] committed = sink.tokens.stream().mapToInt(Integer::intValue).toArray();
        RecordingSink next = new RecordingSink();
        ring.start(Routes.start(second, SEED, PROMPT, committed, MAX_TOKENS, next));
        return next;
    }

    @ParameterizedTest
    @ValueSource(strings = {"w1", "w2"})
    void aStoppedStageIsFoundByAProbeAndReplaced(String stopped) {
        start();
        runUntil(() -> sink.tokens.size() == 20);
        ring.freeze(stopped);
        ring.settle();
        assertThat(sink.tokens.size()).isLessThan(40);
        ring.advance(1_000);
        assertCompleteOutput();
        assertThat(sink.routes).hasSize(1);
        ring.thaw(stopped);
        ring.settle();
        assertAllFreeBut();
    }

    @ParameterizedTest
    @CsvSource({"w0, w1", "w1, w2", "w2, w0"})
    void aLinkThatIsCutOneWayIsRepaired(String from, String to) {
        start();
        runUntil(() -> sink.tokens.size() == 20);
        ring.cut(from, to);
        ring.advance(3_000);
        assertCompleteOutput();
        assertThat(sink.routes).hasSize(1);
        assertThat(ring.worker("w0").stats().repairs()).isEqualTo(1);
    }

    @Test
    void twoStagesLostAtOnceAreReplacedTogetherOrOneAfterTheOther() {
        start();
        runUntil(() -> sink.tokens.size() == 20);
        ring.kill("w1");
        ring.kill("w2");
        ring.settle();
        assertCompleteOutput();
        assertAllFreeBut("w1", "w2");
    }

    @Test
    void aSpareThatIsLostDuringTheRepairIsReplacedToo() {
        start();
        runUntil(() -> sink.tokens.size() == 20);
        ring.kill("w1");
        runUntil(() -> !sink.routes.isEmpty());
        String spare = sink.routes.getFirst().stages().get(1).workerId();
        ring.kill(spare);
        ring.settle();
        assertCompleteOutput();
        assertThat(sink.routes).hasSize(2);
        assertAllFreeBut("w1", spare);
    }

    @Test
    void aPausedSpareIsSkipped() {
        ring.freeze("w1a");
        start();
        runUntil(() -> sink.tokens.size() == 20);
        ring.kill("w1");
        ring.settle();
        ring.advance(1_000);
        assertCompleteOutput();
        assertThat(sink.routes.getLast().stages().get(1).workerId()).isEqualTo("w1b");
    }

    @Test
    void repairsFollowEachOther() {
        start();
        for (int i = 1; i <= 2; i++) {
            int tokens = 10 * i;
            runUntil(() -> sink.tokens.size() == tokens);
            ring.kill(sink.routes.isEmpty() ? "w1" : workerAt(1));
            runUntil(() -> sink.tokens.size() == tokens + 2);
            ring.kill(sink.routes.getLast().stages().get(2).workerId());
        }
        ring.settle();
        assertCompleteOutput();
        assertThat(sink.routes).hasSize(4);
    }

    private String workerAt(int index) {
        return sink.routes.getLast().stages().get(index).workerId();
    }

    @Test
    void cancellingDuringARepairFreesEverything() {
        start();
        runUntil(() -> sink.tokens.size() == 20);
        ring.kill("w1");
        runUntil(() -> !sink.routes.isEmpty());
        ring.worker("w0").core.cancel(TICKET.ticket().session(), 1);
        ring.settle();
        assertThat(sink.hasEnded()).isFalse();
        assertAllFreeBut("w1");
    }

    @Test
    void withoutASpareTheHeadRetriesAndThenFails() {
        start();
        runUntil(() -> sink.tokens.size() == 20);
        List.of("w1", "w1a", "w1b").forEach(ring::kill);
        ring.settle();
        ring.advance(9_000);
        assertThat(sink.hasEnded()).isFalse();
        ring.advance(2_500);
        assertThat(sink.problem).isNotNull();
        assertThat(sink.problem.kind()).isEqualTo(Problem.Kind.WORKER_LOST);
        assertThat(sink.problem.message()).contains("No other route was found");
        assertThat(sink.noSpare).isTrue();
        assertThat(routing.requestCount).isBetween(8, 30);
        assertAllFreeBut("w1", "w1a", "w1b");
    }

    @Test
    void anUnrepairableRouteFailsAndReleasesItsKvReservationOnce() {
        start();
        runUntil(() -> sink.tokens.size() == 20);
        List.of("w1", "w1a", "w1b").forEach(ring::freeze);
        for (int i = 0; i < 120 && !sink.hasEnded(); i++) {
            ring.settle();
            ring.advance(500);
        }
        assertThat(sink.problem).isNotNull();
        assertThat(sink.noSpare).isFalse();
        assertThat(ring.worker("w0").stats().kvReserved()).isZero();
        assertThat(ring.worker("w0").stats().sessions()).isZero();
    }

    @ParameterizedTest
    @CsvSource({"w1, 0", "w2, 0", "w1, 200", "w2, 200"})
    void logsSpilledToDiskLimitRecomputationToTheReplacement(String lost, long logBytes) {
        ring = ring(logBytes, 1000);
        routing = new SpareRouting(ring, new Random(4));
        onlyTheLostStageIsRecomputed(lost, 30);
        String before = lost.equals("w1") ? "w0" : "w1";
        assertThat(ring.worker(before).disk.reads).isPositive();
    }

    @ParameterizedTest
    @ValueSource(longs = {0, 160, 1000})
    void rowsEvictedFromTheLogsAreRecomputedUpstream(long logBytes) {
        for (String lost : List.of("w1", "w2")) {
            RingSimulation small = ring(logBytes, 0);
            RecordingSink smallSink = new RecordingSink();
            small.routing = new SpareRouting(small, new Random(1));
            small.start(Routes.start(TICKET, SEED, PROMPT, MAX_TOKENS, smallSink));
            while (smallSink.tokens.size() < 20) {
                assertThat(small.step()).isTrue();
            }
            small.kill(lost);
            small.settle();
            assertThat(smallSink.tokens).isEqualTo(Routes.expected(PROMPT, SEED, MAX_TOKENS));
        }
    }
}
