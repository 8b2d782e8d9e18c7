package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Span;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.engine.session.GenerationRingTest;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.PromptImages;
import coop.sahkar.worker.head.RerouteResult;
import coop.sahkar.worker.head.RouteProvider;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.stage.HandoverMessage.StandbyRows;
import coop.sahkar.worker.stage.Routes;
import coop.sahkar.worker.warmup.LetterVocabulary;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that a leaving stage's successor replays a chat while the old route keeps generating. */
class HandoverTest {
    private static final List<RouteStage> ROUTE = Routes.even(3);
    private static final int CELLS = 4000;
    private static final int CACHE_MILLIS = 600_000;
    private static final int PROMPT_TOKENS = 400;

    /** After a switch, the rows since the last round and the last row are computed. */
    private static final int FEW_ROWS = 24;

    private RingSimulation ring =
            new RingSimulation(3)
                    .with(ROUTE, CELLS, 4)
                    .with(SpareRouting.spares(ROUTE, 2), CELLS, 4);
    private int[] chat = Routes.prompt(PROMPT_TOKENS, 5);
    private int epoch;
    private long seed;
    private List<Integer> expected = List.of();
    private RecordingSink sink = new RecordingSink();

    HandoverTest() {
        ring.routing = new SpareRouting(ring, new Random(4));
    }

    /** Starts a turn with a seed for which the model does not stop early. */
    private void startTurn(List<RouteStage> route, int maxTokens, boolean standby) {
        do {
            expected = Routes.expected(chat, ++seed, maxTokens);
        } while (expected.size() < maxTokens || expected.contains(0));
        sink = new RecordingSink();
        epoch++;
        TextAssembler text = new TextAssembler(new LetterVocabulary(), List.of(), 0);
        ring.start(
                new GenerationStart(
                        Routes.ticket(1, epoch, route, CELLS / 2),
                        Routes.sampling(seed),
                        chat,
                        new int[0],
                        0,
                        maxTokens,
                        text,
                        sink,
                        epoch,
                        CACHE_MILLIS,
                        new Drafter(),
                        PromptImages.none(),
                        standby));
    }

    private void finishTurn() {
        for (int ticks = 0; !sink.hasEnded(); ticks += ring.step() ? 0 : 1) {
            assertThat(ticks).isLessThan(100);
            ring.tick(0);
        }
        assertThat(sink.problem).isNull();
        assertThat(sink.tokens).isEqualTo(expected);
        epoch += sink.routes.size();
        chat =
                IntStream.concat(
                                Arrays.stream(chat),
                                sink.tokens.stream().mapToInt(Integer::intValue))
                        .toArray();
    }

    private void runUntil(BooleanSupplier reached) {
        while (!reached.getAsBoolean()) {
            assertThat(ring.step()).as("the ring has work left").isTrue();
        }
    }

    /** Runs the first turn on stages that take 10 ms per row, so that the chat is worth moving. */
    private void cacheACostlyChat() {
        ROUTE.forEach(stage -> ring.setBatchMicros(stage.workerId(), 80_000));
        startTurn(ROUTE, 4, false);
        finishTurn();
        ring.settle();
        ROUTE.forEach(stage -> ring.setBatchMicros(stage.workerId(), 0));
    }

    private int rows(String worker) {
        return ring.worker(worker).stage.computedRows();
    }

    /** Returns the spare of a worker that has computed the most. */
    private String successorOf(String worker) {
        return rows(worker + "a") > rows(worker + "b") ? worker + "a" : worker + "b";
    }

    private List<RouteStage> routeWithSuccessorOf(String worker) {
        return ROUTE.stream()
                .map(s ->
                        s.workerId().equals(worker)
                                ? ring.worker(successorOf(worker)).routeStage
                                : s)
                .toList();
    }

    @ParameterizedTest
    @ValueSource(strings = {"w1", "w2"})
    void theRouteSwitchesOnlyWhenTheSuccessorHasCaughtUp(String leaving) {
        startTurn(ROUTE, 200, false);
        runUntil(() -> sink.tokens.size() == 5);
        ring.worker(leaving).core.leave();
        runUntil(() -> !sink.routes.isEmpty());

        assertThat(sink.tokens).as("tokens during the replay").hasSizeGreaterThan(15);
        String successor = sink.routes.getFirst().stages().get(leaving.charAt(1) - '0').workerId();
        assertThat(rows(successor)).isGreaterThanOrEqualTo(PROMPT_TOKENS);
        finishTurn();
        ring.settle();
        assertThat(rows(leaving + "a") + rows(leaving + "b"))
                .as("one successor computes the chat once")
                .isLessThan(chat.length + FEW_ROWS);
        assertThat(rows("w0")).isLessThan(chat.length + FEW_ROWS);
        assertThat(ring.worker(successor).stats().handovers()).isEqualTo(1);
        assertThat(ring.worker(successor).stats().rowsHandedOver()).isGreaterThan(PROMPT_TOKENS);
        assertThat(ring.worker(leaving).stats().sessions()).isZero();
        ring.advance(CACHE_MILLIS + 1000);
        GenerationRingTest.assertAllFree(ring);
    }

    @ParameterizedTest
    @ValueSource(strings = {"w1", "w2"})
    void aReplayContinuesAcrossTurnsThatAreShorterThanIt(String leaving) {
        cacheACostlyChat();
        ring.worker(leaving).core.leave();
        ring.worker(leaving).core.drain();
        int turns = 0;
        for (; sink.routes.isEmpty() && turns < 100; turns++) {
            startTurn(ROUTE, 3, false);
            runUntil(() -> !sink.tokens.isEmpty());
            ring.worker(leaving).core.leave(); // its next notice is due
            finishTurn();
        }

        assertThat(turns).isBetween(3, 99);
        assertThat(rows(leaving + "a") + rows(leaving + "b"))
                .isBetween(PROMPT_TOKENS, chat.length + FEW_ROWS);
        assertThat(rows("w0")).isLessThan(chat.length + FEW_ROWS);
    }

    @ParameterizedTest
    @ValueSource(strings = {"w1", "w2"})
    void aLeavingStageWaitsUntilAChatBetweenTurnsIsHandedOver(String leaving) {
        cacheACostlyChat();
        ring.worker(leaving).core.leave();
        runUntil(() -> rows(successorOf(leaving)) > 100);
        ring.tick(600);
        assertThat(ring.worker(leaving).stats().sessions()).isEqualTo(1);
        ring.advance(30_000);
        assertThat(ring.worker(leaving).stats().sessions()).isZero();

        ring.kill(leaving);
        int before = rows("w0") + rows(successorOf(leaving));
        startTurn(routeWithSuccessorOf(leaving), 3, false);
        finishTurn();
        assertThat(rows("w0") + rows(successorOf(leaving)) - before).isLessThan(FEW_ROWS);
    }

    @Test
    void aChatWithoutASuccessorDoesNotDelayTheDeparture() {
        cacheACostlyChat();
        ring.routing = RouteProvider.NONE;
        ring.worker("w1").core.leave();
        ring.advance(500);
        assertThat(ring.worker("w1").stats().sessions()).isZero();
    }

    @Test
    void twoSuccessorsShareTheLayersOfOneStage() {
        Span span = ROUTE.get(1).span();
        RouteStage first = new RouteStage("x", "x:1", new Span(span.first(), span.first() + 1));
        RouteStage second = new RouteStage("y", "y:1", new Span(span.first() + 1, span.end()));
        List<RouteStage> next = List.of(ROUTE.get(0), first, second, ROUTE.get(2));
        ring.with(List.of(first, second), CELLS, 4);
        ring.routing =
                (request, answer) ->
                        answer.accept(
                                new RerouteResult.Found(
                                        Routes.ticket(
                                                1,
                                                request.newest().ticket().epoch() + 1,
                                                next,
                                                CELLS / 2)));
        cacheACostlyChat();
        ring.worker("w1").core.leave();
        ring.advance(30_000);
        assertThat(List.of(rows("x"), rows("y"))).containsOnly(chat.length - 1);

        startTurn(next, 3, false);
        finishTurn();
        assertThat(List.of(rows("x"), rows("y"), rows("w2")))
                .allMatch(rows -> rows < chat.length + FEW_ROWS);
    }

    @Test
    void anotherSuccessorTakesOverFromOneThatDies() {
        cacheACostlyChat();
        ring.worker("w1").core.leave();
        runUntil(() -> rows(successorOf("w1")) > 100);
        ring.kill(successorOf("w1"));
        ring.advance(30_000);
        assertThat(rows(successorOf("w1"))).isEqualTo(chat.length - 1);
    }

    @Test
    void aStageThatDiesDuringItsHandoverIsReplacedByItsSuccessor() {
        startTurn(ROUTE, 200, false);
        runUntil(() -> sink.tokens.size() == 5);
        ring.worker("w1").core.leave();
        runUntil(() -> rows(successorOf("w1")) > 200);
        ring.kill("w1");
        finishTurn();
        assertThat(rows("w1a") + rows("w1b")).isLessThan(chat.length + FEW_ROWS);
    }

    @Test
    void withoutALogTheRouteSwitchesAtOnce() {
        ring =
                new RingSimulation(3)
                        .logs(0, 0, 1)
                        .with(ROUTE, CELLS, 4)
                        .with(SpareRouting.spares(ROUTE, 2), CELLS, 4);
        ring.routing = new SpareRouting(ring, new Random(4));

        startTurn(ROUTE, 200, false);
        runUntil(() -> sink.tokens.size() == 5);
        ring.worker("w1").core.leave();
        runUntil(() -> sink.tokens.size() == 20);
        ring.worker("w1").core.leave();
        finishTurn();

        assertThat(sink.routes).hasSize(1);
        assertThat(ring.sent).noneMatch(StandbyRows.class::isInstance);
        assertThat(ring.worker("w0").stats().handoverFailures()).isEqualTo(1);
    }

    @Test
    void aMiddleSuccessorReceivesNoPlainTokens() {
        cacheACostlyChat();
        ring.worker("w1").core.leave();
        ring.settle();
        int[] received =
                ring.sent.stream()
                        .filter(StandbyRows.class::isInstance)
                        .flatMapToInt(rows -> Arrays.stream(((StandbyRows) rows).frame().tokens()))
                        .toArray();
        assertThat(received).hasSize(chat.length - 1);
        assertThat(IntStream.range(0, received.length).filter(i -> received[i] == chat[i]).count())
                .isLessThan(received.length / 10);
    }

    @Test
    void aStandbyHeadComputesOnlyItsOwnLayersAndKeepsThemForTheNextTurn() {
        List<RouteStage> next = List.of(ring.worker("w0a").routeStage, ROUTE.get(1), ROUTE.get(2));
        startTurn(next, 3, true);
        ring.settle();
        assertThat(sink.end).isNotNull();
        assertThat(sink.tokens).isEmpty();
        assertThat(ring.sent).isEmpty();
        assertThat(rows("w0a")).isEqualTo(PROMPT_TOKENS);

        startTurn(next, 3, false);
        finishTurn();
        assertThat(rows("w0a")).isLessThan(PROMPT_TOKENS + FEW_ROWS);
    }

    @Test
    void aLeavingHeadWaitsAWhileForAChatsNextTurn() {
        cacheACostlyChat();
        ring.worker("w0").core.leave();
        ring.advance(20_000);
        assertThat(ring.worker("w0").stats().sessions()).isEqualTo(1);
        ring.advance(11_000);
        assertThat(ring.worker("w0").stats().sessions()).isZero();
    }

    /** The route fails for want of a spare; the tail returns after five minutes. */
    @ParameterizedTest
    @ValueSource(strings = {"w1", "w2"})
    void everyStageKeepsItsCacheThroughAnOutage(String frozen) {
        cacheACostlyChat();
        ring.routing =
                (request, answer) -> answer.accept(new RerouteResult.Unavailable(request.cause()));
        startTurn(ROUTE, 40, false);
        runUntil(() -> sink.tokens.size() == 5);
        ring.freeze(frozen);
        ring.advance(300_000);
        assertThat(sink.noSpare).isTrue();
        ring.thaw(frozen);
        ring.advance(1_000);

        int before = rows("w0") + rows("w1") + rows("w2");
        startTurn(ROUTE, 3, false);
        finishTurn();
        assertThat(rows("w0") + rows("w1") + rows("w2") - before).isLessThan(FEW_ROWS);
    }
}
