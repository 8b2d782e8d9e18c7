package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageStats;
import coop.sahkar.worker.head.GenerationStartFixture;
import coop.sahkar.worker.head.RouteProvider;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.FakeStage;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.Routes;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageLostException;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Open;
import coop.sahkar.worker.stage.StageMessage.Probe;
import coop.sahkar.worker.stage.StageMessage.ProbeResponse;
import coop.sahkar.worker.warmup.LetterVocabulary;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/**
 * Tests engines on real threads, connected by links that retry while a mailbox is full. The clock
 * is paused unless a test advances it.
 */
class StageEngineTest {
    private static final int[] PROMPT = Routes.prompt(30, 5);

    private final ManualTime time = new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR);
    private final Map<String, StageEngine> engines = new ConcurrentHashMap<>();
    private final Map<String, FakeStage> stages = new ConcurrentHashMap<>();
    private final Map<String, ExecutorService> wires = new ConcurrentHashMap<>();
    private final List<String> states = new CopyOnWriteArrayList<>();
    private final List<ProbeResponse> probeReplies = new CopyOnWriteArrayList<>();

    private final Set<StageMetrics> workerStages = ConcurrentHashMap.newKeySet();

    @AfterEach
    void closeAll() {
        engines.values().forEach(StageEngine::close);
        wires.values().forEach(ExecutorService::shutdownNow);
        time.close();
    }

    private StageEngine engine(RouteStage routeStage, EngineLimits limits) {
        String id = routeStage.workerId();
        FakeStage stage = new FakeStage(routeStage.span(), 2000, 20);
        Links links = (to, message) -> wire(id, to.workerId(), message);
        StageEngine engine =
                new StageEngine(
                        id,
                        () -> new LoadedStage(stage, new LetterVocabulary()),
                        links,
                        limits,
                        LogStorage.inMemory(1 << 20),
                        new BatchPolicy(8, 3),
                        (state, reason) -> states.add(id + " " + state + reason),
                        RouteProvider.NONE,
                        time);
        stages.put(id, stage);
        engines.put(id, engine);
        engine.shareComputeWith(workerStages);
        engine.launch();
        return engine;
    }

    private void wire(String from, String to, StageMessage message) {
        if (message instanceof ProbeResponse reply) {
            probeReplies.add(reply);
        }
        ExecutorService wire =
                wires.computeIfAbsent(
                        from + ">" + to, _ -> Executors.newSingleThreadExecutor(daemon()));
        wire.execute(() -> push(to, message));
    }

    private void push(String to, StageMessage message) {
        StageEngine engine = engines.get(to);
        while (engine != null && !engine.offer(message) && !Thread.interrupted()) {
            LockSupport.parkNanos(50_000);
        }
    }

    private static ThreadFactory daemon() {
        return Thread.ofPlatform().daemon(true).factory();
    }

    private static EngineLimits smallMailboxLimits() {
        return EngineLimits.builder()
                .mailboxMessages(4)
                .queueBytes(10L * FakeStage.WIDTH * Float.BYTES)
                .retryAfterMillis(1)
                .closeTimeoutMillis(5000)
                .build();
    }

    private StageEngine ring(int count, EngineLimits limits) {
        List<RouteStage> route = Routes.even(count);
        route.forEach(routeStage -> engine(routeStage, limits));
        return Objects.requireNonNull(engines.get("w0"));
    }

    private static ConditionFactory soon() {
        return await().pollInterval(Duration.ofMillis(2));
    }

    private FakeStage stage() {
        return Objects.requireNonNull(stages.get("w0"));
    }

    private static void awaitEnd(RecordingSink sink) {
        soon().until(sink::hasEnded);
    }

    @Test
    void sixteenSessionsThroughThreeEnginesWithSmallMailboxes() {
        StageEngine head = ring(3, smallMailboxLimits());
        List<RecordingSink> sinks = new ArrayList<>();
        for (int i = 0; i < 16; i++) {
            RecordingSink sink = new RecordingSink();
            sinks.add(sink);
            int[] prompt = Routes.prompt(5 + i * 4, i);
            var start = Routes.start(Routes.ticket(i, 1, Routes.even(3), 120), i, prompt, 30, sink);
            soon().until(() -> head.start(start));
        }
        for (int i = 0; i < 16; i++) {
            awaitEnd(sinks.get(i));
            int[] prompt = Routes.prompt(5 + i * 4, i);
            assertThat(sinks.get(i).tokens).isEqualTo(Routes.expected(prompt, i, 30));
        }
        soon().until(() -> engines.values().stream().allMatch(e -> e.stats().sessions() == 0));
        StageStats stats = head.stats();
        assertThat(stats.rowsComputed()).isPositive();
        assertThat(stats.hops()).isPositive();
        assertThat(stats.kvCells()).isEqualTo(2000);
        assertThat(stats.kvReserved()).isZero();
    }

    @Test
    void aSessionOnOneStageOfAWorkerPausesFlexOnTheOthers() {
        List<RouteStage> route = Routes.even(1);
        List<RouteStage> spare = SpareRouting.spares(route, 1);
        StageEngine busy = ring(1, EngineLimits.DEFAULT);
        StageEngine other = engine(spare.getFirst(), EngineLimits.DEFAULT);
        Semaphore batches = new Semaphore(0);
        stage().beforeCompute = batches::acquireUninterruptibly;
        RecordingSink job = new RecordingSink();
        var flex = Routes.withKv(Routes.ticket(2, 1, spare, 120), new KvTerms(1, 1, 0, true));
        try {
            assertThat(
                            busy.start(
                                    Routes.start(
                                            Routes.ticket(1, 1, route, 120),
                                            1,
                                            Routes.prompt(5, 1),
                                            30,
                                            new RecordingSink())))
                    .isTrue();
            soon().until(batches::hasQueuedThreads);

            assertThat(other.start(Routes.start(flex, 2, Routes.prompt(5, 2), 30, job))).isTrue();

            awaitEnd(job);
            assertThat(job.tokens).isEmpty();
            assertThat(other.stats().preemptions()).isOne();
        } finally {
            batches.release(Integer.MAX_VALUE);
        }
    }

    @Test
    void aShardThatCannotBeLoadedIsReported() {
        StageEngine engine =
                new StageEngine(
                        "w9",
                        () -> {
                            throw new StageException("the file is cut off");
                        },
                        (_, _) -> {},
                        EngineLimits.DEFAULT,
                        LogStorage.inMemory(1 << 20),
                        BatchPolicy.DEFAULT,
                        (state, reason) -> states.add(state + " " + reason),
                        RouteProvider.NONE,
                        time);
        engine.launch();
        soon().until(() -> engine.state() == EngineState.FAILED);
        soon().until(() -> states.contains("FAILED the file is cut off"));
        assertThat(engine.shape())
                .failsWithin(TestDefaults.HANG)
                .withThrowableThat()
                .havingRootCause()
                .isInstanceOf(StageException.class);
        assertThat(engine.stats().kvCells()).isZero();
        engine.close();
    }

    @Test
    void anInternalErrorFailsTheSessionsAndStopsTheEngine() {
        StageEngine head = ring(1, EngineLimits.DEFAULT);
        stage().beforeCompute =
                () -> {
                    throw new IllegalStateException("a bug");
                };
        RecordingSink sink = new RecordingSink();
        head.start(Routes.start(Routes.ticket(1, 1, Routes.even(1), 120), 1, PROMPT, 30, sink));
        awaitEnd(sink);
        assertThat(sink.problem).isNotNull();
        assertThat(sink.culprit).isEqualTo("w0");
        soon().until(() -> head.state() == EngineState.FAILED);
        soon().until(() ->
                states.getLast().contains("FAILED") && states.getLast().contains("a bug"));
        RecordingSink late = new RecordingSink();
        soon().until(() ->
                !head.start(
                        Routes.start(
                                Routes.ticket(2, 1, Routes.even(1), 120), 1, PROMPT, 30, late)));
        assertThat(stage().closedBy).isNotNull();
    }

    @Test
    void aLostStageStopsTheEngineAndReportsTheReason() {
        StageEngine head = ring(1, EngineLimits.DEFAULT);
        stage().beforeCompute =
                () -> {
                    throw new StageLostException("the GPU is gone");
                };
        RecordingSink sink = new RecordingSink();
        head.start(Routes.start(Routes.ticket(1, 1, Routes.even(1), 120), 1, PROMPT, 30, sink));
        awaitEnd(sink);
        assertThat(sink.problem).isNotNull();
        soon().until(() -> states.getLast().equals("w0 FAILEDthe GPU is gone"));
    }

    @Test
    void closeFailsRunningGenerationsAndFreesTheShardOnTheEngineThread()
            throws InterruptedException {
        StageEngine head = ring(1, EngineLimits.DEFAULT);
        CountDownLatch computing = new CountDownLatch(1);
        CountDownLatch release = new CountDownLatch(1);
        holdStage(computing, release);
        RecordingSink running = new RecordingSink();
        RecordingSink waiting = new RecordingSink();
        head.start(Routes.start(Routes.ticket(1, 1, Routes.even(1), 120), 1, PROMPT, 90, running));
        assertThat(computing.await(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)).isTrue();
        Thread closing = Thread.ofPlatform().start(head::close);
        soon().until(() -> closing.getState() == Thread.State.TIMED_WAITING);
        head.start(Routes.start(Routes.ticket(2, 1, Routes.even(1), 120), 1, PROMPT, 90, waiting));
        release.countDown();
        assertThat(closing.join(TestDefaults.HANG)).isTrue();
        assertThat(running.problem).isNotNull();
        assertThat(running.problem.kind()).isEqualTo(Problem.Kind.WORKER_LOST);
        assertThat(waiting.problem).isNotNull();
        assertThat(head.state()).isEqualTo(EngineState.STOPPED);
        Thread closedBy = stage().closedBy;
        assertThat(closedBy).isNotNull();
        assertThat(closedBy.getName()).isEqualTo("stage-w0");
        assertThat(states).containsExactly("w0 LOADING", "w0 SERVING", "w0 STOPPED");
    }

    /** The full reply follows the batch; the early one keeps the stage from being declared lost. */
    @Test
    void aComputingStageRepliesToAProbeImmediately() throws InterruptedException {
        StageEngine head = ring(1, EngineLimits.DEFAULT);
        CountDownLatch computing = new CountDownLatch(1);
        CountDownLatch release = new CountDownLatch(1);
        holdStage(computing, release);
        RecordingSink sink = new RecordingSink();
        var ticket = Routes.ticket(1, 1, Routes.even(1), 120);
        head.start(Routes.start(ticket, 3, PROMPT, 5, sink));
        assertThat(computing.await(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)).isTrue();
        assertThat(head.offer(new Probe(ticket, 0, 7))).isTrue();
        assertThat(probeReplies)
                .singleElement()
                .satisfies(reply ->
                        assertThat(reply.activity()).isEqualTo(StageMessage.Activity.COMPUTING))
                .satisfies(reply -> assertThat(reply.round()).isEqualTo(7));
        release.countDown();
        soon().until(() -> probeReplies.size() == 2);
        assertThat(probeReplies.getLast().activity()).isNotEqualTo(StageMessage.Activity.COMPUTING);
        assertThat(probeReplies.getLast().cachedPositions()).isPositive();
        awaitEnd(sink);
    }

    @Test
    void aFullMailboxRejectsMessagesUntilItDrains() throws InterruptedException {
        StageEngine head = ring(1, smallMailboxLimits());
        CountDownLatch computing = new CountDownLatch(1);
        CountDownLatch release = new CountDownLatch(1);
        holdStage(computing, release);
        RecordingSink sink = new RecordingSink();
        var ticket = Routes.ticket(1, 1, Routes.even(1), 120);
        head.start(Routes.start(ticket, 3, PROMPT, 5, sink));
        assertThat(computing.await(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)).isTrue();
        Open some = new Open(ticket, 0, Routes.sampling(1));
        for (int i = 0; i < 4; i++) {
            assertThat(head.offer(some)).isTrue();
        }
        assertThat(head.offer(some)).isFalse();
        head.cancel(Routes.ticket(9, 1, Routes.even(1), 120).ticket().session(), 1);
        release.countDown();
        soon().until(() -> head.offer(some));
        awaitEnd(sink);
        assertThat(sink.tokens).isEqualTo(Routes.expected(PROMPT, 3, 5));
    }

    @Test
    void aSinkThatThrowsEndsItsOwnGenerationOnly() {
        StageEngine head = ring(2, EngineLimits.DEFAULT);
        RecordingSink bad =
                new RecordingSink() {
                    @Override
                    public void onDelta(int position, int[] committed, String deltaText) {
                        throw new IllegalStateException("the client is gone");
                    }
                };
        RecordingSink good = new RecordingSink();
        head.start(Routes.start(Routes.ticket(1, 1, Routes.even(2), 120), 1, PROMPT, 30, bad));
        head.start(Routes.start(Routes.ticket(2, 1, Routes.even(2), 120), 2, PROMPT, 30, good));
        awaitEnd(good);
        assertThat(good.tokens).isEqualTo(Routes.expected(PROMPT, 2, 30));
        soon().until(() -> engines.values().stream().allMatch(e -> e.stats().sessions() == 0));
        assertThat(head.state()).isEqualTo(EngineState.SERVING);
    }

    @Test
    void aCachedPrefixExpiresOnTheInjectedClock() {
        StageEngine head = ring(1, EngineLimits.DEFAULT);
        RecordingSink sink = new RecordingSink();
        var ticket = Routes.ticket(1, 1, Routes.even(1), 120);
        var text = new TextAssembler(new LetterVocabulary(), List.of(), 0);
        head.start(
                GenerationStartFixture.of(
                        ticket, Routes.sampling(3), PROMPT, new int[0], 5, text, sink, 1, 60_000));
        soon().until(() -> head.stats().cachedSessions() == 1);

        time.jump(Duration.ofMinutes(1));
        soon().until(() -> head.stats().cachedSessions() == 0);
    }

    /**
     * Makes the stage signal {@code computing} when a batch starts, and then block on the other
     * latch.
     */
    private void holdStage(CountDownLatch computing, CountDownLatch release) {
        stage().beforeCompute =
                () -> {
                    computing.countDown();
                    awaitLatch(release);
                };
    }

    private static void awaitLatch(CountDownLatch latch) {
        try {
            assertThat(latch.await(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)).isTrue();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
