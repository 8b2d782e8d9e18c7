package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.InferenceException;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.TokenStream;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Kills or stops workers during a generation. Without spares, the client gets a clear error in
 * bounded time, and the pool recovers when the worker returns. With a spare for every span, the
 * client gets the whole completion, each token exactly once.
 */
@SystemStage
@StricterInCampaign
class WorkerLossIT {
    private static final int PIECES_BEFORE_FAULT = 10;

    /** Without a spare, the gateway looks for one for 10 s and then reports an error. */
    private static final Duration ERROR_BOUND = Duration.ofSeconds(20);

    /**
     * A stopped process keeps its connections open. The stall is detected after a multiple of the
     * inter-token time so far, and the worker then has 400 ms to respond; on a busy machine both
     * take longer. Detection must be faster than lease expiry, which notifies all nodes anyway.
     */
    private static final Duration STOPPED_PAUSE_BOUND = Duration.ofSeconds(6);

    @TempDir private Path scratch = Path.of("");
    @AutoClose private @Nullable TestPool running;
    private String baselineText = "";

    /** The result of a generation with an injected fault. */
    private record Outcome(
            String text,
            int tokens,
            @Nullable InferenceException failure,
            Duration took,
            Duration pause) {}

    private interface Fault {
        void inject(String worker) throws Exception;
    }

    /** Serves the model on three workers that have memory for one shard each. */
    private void serve(TestPool pool) throws Exception {
        running = TestPool.tight(pool, 3);
        baselineText = pool().client().complete(Questions.steady(pool().model())).text();
    }

    @Test
    void withoutASpareTheClientGetsAnErrorAndThePoolRecovers() throws Exception {
        serve(TestPool.start(scratch).withProxies());
        String victim = pool().chain().getFirst();

        pool().slowLinks();
        Outcome outcome = generate(_ -> victim, worker -> pool().node(worker).kill());
        pool().restoreLinks();

        report("killed the head without a spare", outcome);
        TimeLimit.check("time to the error", outcome.took(), ERROR_BOUND);
        assertThat(outcome.failure())
                .isInstanceOf(InferenceException.Lost.class)
                .hasMessageContaining(victim);
        assertThat(baselineText).startsWith(outcome.text());
        pool().startWorker(victim);
        pool().awaitPresent(3);
        pool().awaitServed();
        assertComplete(generate(_ -> victim, _ -> {}));
    }

    @Test
    @CampaignOnly
    void aWorkerThatRestartsInTimeFinishesTheGeneration() throws Exception {
        serve(TestPool.start(scratch));
        for (int stage = 1; stage < 3; stage++) {
            Outcome outcome = generateWithFault(stage, this::restart);
            report("killed stage " + stage + " and restarted it", outcome);
            TimeLimit.check("time to completion", outcome.took(), ERROR_BOUND);
            if (outcome.failure() == null) {
                assertComplete(outcome);
            } else {
                assertThat(outcome.failure()).isInstanceOf(InferenceException.Lost.class);
            }
            pool().awaitPresent(3);
            pool().awaitServed();
        }
    }

    @Test
    void withSparesTheGenerationContinues() throws Exception {
        serve(TestPool.start(scratch));
        addSpares();

        for (int stage = 0; stage < 3; stage++) {
            Outcome outcome = generateWithFault(stage, worker -> pool().node(worker).kill());
            report("killed stage " + stage + " with spares", outcome);
            assertComplete(outcome);
        }
    }

    @Test
    @CampaignOnly
    void aStoppedWorkerIsDetected() throws Exception {
        serve(TestPool.withDefaultTimeouts(scratch, Pool.LOOPBACK));
        addSpares();
        for (int stage = 2; stage >= 0; stage--) {
            List<String> stopped = new ArrayList<>();
            Outcome outcome =
                    generateWithFault(
                            stage,
                            worker -> {
                                stopped.add(worker);
                                pool().node(worker).signal("STOP");
                            });
            pool().node(stopped.getFirst()).signal("CONT");
            report("stopped stage " + stage + " with spares", outcome);
            assertComplete(outcome);
            TimeLimit.check("longest pause", outcome.pause(), STOPPED_PAUSE_BOUND);
            pool().awaitOneShardEach(6);
            await().until(() -> pool().idle());
        }
        assertComplete(generate(_ -> "", _ -> {}));
    }

    private void restart(String worker) throws Exception {
        pool().node(worker).kill();
        pool().startWorker(worker);
    }

    private void addSpares() throws Exception {
        for (int i = 4; i <= 6; i++) {
            pool().startWorker("worker-" + i);
        }
        pool().awaitOneShardEach(6);
    }

    private void assertComplete(Outcome outcome) {
        assertThat(outcome.failure()).isNull();
        assertThat(outcome.text()).isEqualTo(baselineText);
    }

    /** Injects the fault into the worker that serves the given stage of this generation's route. */
    private Outcome generateWithFault(int stage, Fault fault) throws Exception {
        return generate(
                stream -> stream.answering().orElseThrow().route().get(stage).workerId(), fault);
    }

    private interface VictimSelector {
        String victim(TokenStream stream);
    }

    private Outcome generate(VictimSelector selector, Fault fault) throws Exception {
        long faultNanos = System.nanoTime();
        StringBuilder text = new StringBuilder();
        List<Integer> positions = new ArrayList<>();
        InferenceException failure = null;
        int pieces = 0;
        long lastPieceNanos = 0;
        long longestPauseNanos = 0;
        try (TokenStream stream = pool().client().stream(Questions.steady(pool().model()))) {
            while (stream.hasNext()) {
                TextPiece piece = stream.next();
                long now = System.nanoTime();
                longestPauseNanos =
                        Math.max(longestPauseNanos, lastPieceNanos == 0 ? 0 : now - lastPieceNanos);
                lastPieceNanos = now;
                text.append(piece.text());
                for (int i = 0; i < piece.tokens(); i++) {
                    positions.add(piece.position() + i);
                }
                if (++pieces == PIECES_BEFORE_FAULT) {
                    fault.inject(selector.victim(stream));
                    faultNanos = System.nanoTime();
                    lastPieceNanos = faultNanos;
                }
            }
        } catch (InferenceException e) {
            failure = e;
        }
        assertThat(positions)
                .as("no duplicate or missing tokens")
                .isEqualTo(consecutive(positions));
        return new Outcome(
                text.toString(),
                positions.size(),
                failure,
                Duration.ofNanos(System.nanoTime() - faultNanos),
                Duration.ofNanos(longestPauseNanos));
    }

    private static List<Integer> consecutive(List<Integer> positions) {
        List<Integer> all = new ArrayList<>();
        for (int i = 0; i < positions.size(); i++) {
            all.add(positions.getFirst() + i);
        }
        return all;
    }

    private static void report(String label, Outcome outcome) {
        System.out.printf(
                "%s: %s after %d ms, longest pause %d ms, %d tokens%n",
                label,
                outcome.failure() == null ? "finished" : outcome.failure().getMessage(),
                outcome.took().toMillis(),
                outcome.pause().toMillis(),
                outcome.tokens());
    }

    private TestPool pool() {
        return Objects.requireNonNull(running);
    }
}
