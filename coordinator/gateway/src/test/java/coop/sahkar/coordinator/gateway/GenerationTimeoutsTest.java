package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.core.ModelResolver;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.coordinator.gateway.generation.GenerationRun;
import coop.sahkar.coordinator.gateway.generation.GenerationRunner;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.HeadMonitor;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.ProblemCode;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import java.net.InetAddress;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.ValueSource;

/** The timeouts of one generation, on both sides of each deadline, with and without a factor. */
@ParameterizedClass
@ValueSource(ints = {1, TestDefaults.TIMEOUT_FACTOR})
class GenerationTimeoutsTest {
    private static final GatewayTimeouts TIMEOUTS = GatewayTimeouts.DEFAULT;
    private static final int TICK = TIMEOUTS.tickMillis();

    private final ManualTime time;
    private final ScriptedPool pool;
    private final GenerationRunner runner;
    private final ScriptedHead head = new ScriptedHead((_, call) -> call.started());
    private final ScriptedHead spare = new ScriptedHead(ScriptedHead.replying("one ", "two"));
    private final Client client = new Client();

    GenerationTimeoutsTest(int factor) {
        time = new ManualTime(ManualTime.START, factor);
        pool = new ScriptedPool(time);
        runner =
                new GenerationRunner(
                        pool,
                        GatewayFixture.withDrain(Math.toIntExact(TestDefaults.HANG.toMillis())),
                        new ModelResolver(pool, Map.of()),
                        PageVisibility.POOL);
    }

    @BeforeEach
    void start() throws InterruptedException {
        pool.add("a", head.endpoint());
        pool.add("b", spare.endpoint());
        var entry =
                (ApiKeyAuthenticator.Result.Accepted)
                        pool.accessControl()
                                .authenticator()
                                .authenticate(
                                        "Bearer " + ScriptedPool.HOST_KEY,
                                        null,
                                        InetAddress.getLoopbackAddress());
        GenerateRequest request =
                GenerateRequest.newBuilder().setModel(ScriptedPool.NAME).setPrompt("x").build();
        runner.start(
                RequestRules.withSamplingDefaults(request, 1),
                entry.caller(),
                Workload.INTERACTIVE,
                null,
                client);
        assertThat(client.next().hasStarted()).isTrue();
    }

    @AfterEach
    void close() {
        client.run().cancel();
        runner.close();
        head.close();
        spare.close();
        time.close();
    }

    @Test
    void aHeadWithoutAFirstTokenIsReplacedAfterTheTimeout() throws InterruptedException {
        staySilent(time.stretch(TIMEOUTS.firstTokenMillis()));
        tick(TICK);
        assertSpareFinishes("one two");
    }

    @Test
    void aHeadWithoutANextTokenIsReplacedAfterTheTimeout() throws InterruptedException {
        firstToken();
        staySilent(time.stretch(TIMEOUTS.nextTokenMillis()));
        tick(TICK);
        assertSpareFinishes("two");
    }

    @Test
    void prefillProgressRestartsTheFirstTokenTimeout() throws InterruptedException {
        for (int chunk = 1; chunk <= 3; chunk++) {
            staySilent(time.stretch(TIMEOUTS.firstTokenMillis()));
            call().prefilled(chunk);
            assertThat(take(client.events).hasPrefilled()).isTrue();
        }
        firstToken();
        assertThat(spare.requests).isEmpty();
    }

    @Test
    void aSilentHeadThatThePoolHasLostIsReplacedLongBeforeTheTimeout() throws InterruptedException {
        firstToken();
        pool.gone.add("a");
        staySilent(TIMEOUTS.suspicionMillis());
        tick(TICK);
        assertSpareFinishes("two");
    }

    @Test
    void aHeadThatDoesNotAnswerAProbeIsReplaced() throws InterruptedException {
        head.frozen = true;
        tick(HeadMonitor.MIN_SILENCE_MILLIS - requestEvent());
        time.awaitScheduled(2); // the tick and the probe's timeout
        tick(time.stretch(HeadMonitor.PROBE_TIMEOUT_MILLIS) - 1);
        time.awaitScheduled(2);
        assertThat(pool.selections).hasSize(1);
        time.advance(Duration.ofMillis(1));
        assertSpareFinishes("one two");
    }

    @Test
    void aClientThatReadsNothingIsDisconnectedAfterTheTimeout() throws InterruptedException {
        call().token(0, "one ");
        time.jump(Duration.ofMillis(time.stretch(TIMEOUTS.slowClientMillis())));
        assertThat(client.events).isEmpty();
        assertThat(runner.admission().admittedCount()).isEqualTo(1);
        time.advance(GatewayFixture.TICK);
        assertThat(take(client.events).getFailed().getProblem().getCode())
                .isEqualTo(ProblemCode.PROBLEM_CODE_CANCELLED);
        await().until(() -> call().cancelled.getCount() == 0);
    }

    @Test
    void closingWaitsForARunningGenerationAndNoLonger() throws InterruptedException {
        Thread closing = Thread.ofPlatform().start(runner::close);
        await().until(() -> closing.getState() == Thread.State.TIMED_WAITING);
        firstToken();
        call().finished(FinishReason.FINISH_REASON_STOP, 1);
        assertThat(client.next().hasFinished()).isTrue();
        assertThat(closing.join(TestDefaults.HANG.dividedBy(2))).isTrue();
    }

    private ScriptedHead.Call call() {
        return head.calls.getFirst();
    }

    private void firstToken() throws InterruptedException {
        call().token(0, "one ");
        assertThat(client.next().getDelta().getText()).isEqualTo("one ");
    }

    /** Requests an event, and checks that the head is still in use after this much silence. */
    private void staySilent(long millis) throws InterruptedException {
        // The first tick after a long silence only sends a probe.
        tick(millis - requestEvent() - TICK);
        assertThat(tick(TICK)).isEqualTo(millis);
        assertThat(pool.selections).hasSize(1);
    }

    /** Requests an event and returns for how long the generation has waited for it. */
    private long requestEvent() throws InterruptedException {
        client.run().requestNext();
        return tick(TICK);
    }

    /** Moves the clock and waits for the generation's tick; returns how long it has waited. */
    private long tick(long millis) throws InterruptedException {
        time.jump(Duration.ofMillis(millis));
        return take(client.waits);
    }

    private void assertSpareFinishes(String rest) throws InterruptedException {
        assertThat(take(client.events).hasRerouted()).isTrue();
        StringBuilder text = new StringBuilder();
        for (GenerationEvent event = client.next(); !event.hasFinished(); event = client.next()) {
            assertThat(event.hasFailed()).isFalse();
            text.append(event.getDelta().getText());
        }
        assertThat(text).hasToString(rest);
        await().until(() -> call().cancelled.getCount() == 0);
    }

    private static <T> T take(BlockingQueue<T> queue) throws InterruptedException {
        return Objects.requireNonNull(
                queue.poll(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS), "timed out");
    }

    private static final class Client implements GenerationListener {
        final BlockingQueue<GenerationEvent> events = new LinkedBlockingQueue<>();
        final BlockingQueue<Long> waits = new LinkedBlockingQueue<>();
        private final CompletableFuture<GenerationRun> run = new CompletableFuture<>();

        GenerationRun run() {
            return Caller.result(run);
        }

        GenerationEvent next() throws InterruptedException {
            run().requestNext();
            return take(events);
        }

        @Override
        public void onBegin(GenerationRun begun) {
            run.complete(begun);
        }

        @Override
        public void onEvent(GenerationEvent event) {
            events.add(event);
        }

        @Override
        public void onWaiting(long millis, String reason) {
            waits.add(millis);
        }
    }
}
