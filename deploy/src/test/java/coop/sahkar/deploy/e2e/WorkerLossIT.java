package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.InferenceException;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;

/**
 * Kills or stops workers during a generation. Without spares, the client gets a clear error in
 * bounded time, and the pool recovers when the worker returns. With a spare for every span, the
 * client gets the whole completion, each token exactly once.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@SystemStage
@StricterInCampaign
class WorkerLossIT {
    private static final int STAGES = 3;
    private static final Layout WITH_SPARES = Layout.chains(2, STAGES);

    /** Without a spare, the gateway waits 30 s for a restart, and looks for one for 10 s more. */
    private static final Duration ERROR_BOUND = Duration.ofSeconds(50);

    /**
     * A stopped process keeps its connections open. The stall is detected after a multiple of the
     * inter-token time so far, and the worker then has 400 ms to respond; on a busy machine both
     * take longer. Detection must be faster than lease expiry, which notifies all nodes anyway.
     */
    private static final Duration STOPPED_PAUSE_BOUND = Duration.ofSeconds(6);

    private TestPool pool;
    private String baseline;

    /**
     * Serves the model on workers that have memory for one shard each. The planner runs until the
     * spares join, since it decides whether a client waits for lost layers.
     */
    @BeforeAll
    void start(@TempDir Path scratch) throws Exception {
        pool = TestPool.tight(TestPool.withEmbeddedCoordinator(scratch).withProxies(), STAGES);
        baseline = Questions.steadyText(scratch);
    }

    @AfterAll
    void closePool() {
        if (pool != null) {
            pool.close();
        }
    }

    @Test
    @Order(1)
    void withoutASpareTheClientGetsAnErrorAndThePoolRecovers() throws Exception {
        FaultedGeneration generation =
                FaultedGeneration.runOnSlowLinks(pool, route -> pool.node(route.getFirst()).kill());

        String head = generation.route().getFirst();
        report("killed the head without a spare", generation);
        TimeLimit.check("time to the error", generation.timeAfterFault(), ERROR_BOUND);
        assertThat(generation.failure())
                .isInstanceOf(InferenceException.Lost.class)
                .hasMessageContaining(head);
        assertThat(baseline).startsWith(generation.received());
        pool.startWorker(head);
        pool.awaitPresent(STAGES);
        pool.assertServes(baseline);
    }

    @Test
    @Order(2)
    @CampaignOnly
    void aWorkerThatRestartsInTimeFinishesTheGeneration() throws Exception {
        for (int stage : List.of(1, 2)) {
            FaultedGeneration generation =
                    FaultedGeneration.runOnSlowLinks(pool, route -> restart(route.get(stage)));
            report("killed stage " + stage + " and restarted it", generation);
            TimeLimit.check("time to completion", generation.timeAfterFault(), ERROR_BOUND);
            if (generation.failure() == null) {
                assertRepaired(generation, stage);
            } else {
                assertThat(generation.failure()).isInstanceOf(InferenceException.Lost.class);
            }
            pool.awaitPresent(STAGES);
            pool.awaitServed();
        }
    }

    @Test
    @Order(3)
    void withSparesTheGenerationContinues() throws Exception {
        pool.serve(WITH_SPARES);
        for (int stage : List.of(0, 1, 2)) {
            FaultedGeneration generation =
                    FaultedGeneration.runOnSlowLinks(
                            pool, route -> pool.node(route.get(stage)).kill());
            report("killed stage " + stage + " with spares", generation);
            assertRepaired(generation, stage);
        }
    }

    /** Needs a pool of its own, with the production timeouts. */
    @Test
    @Order(4)
    @CampaignOnly
    void aStoppedWorkerIsDetected(@TempDir Path scratch) throws Exception {
        try (TestPool own =
                TestPool.embeddedWithDefaultTimeouts(scratch, Pool.LOOPBACK).withProxies()) {
            own.serve(WITH_SPARES);
            for (int stage : List.of(2, 1, 0)) {
                FaultedGeneration generation =
                        FaultedGeneration.runOnSlowLinks(
                                own, route -> own.node(route.get(stage)).signal("STOP"));
                own.node(generation.route().get(stage)).signal("CONT");
                report("stopped stage " + stage + " with spares", generation);
                assertRepaired(generation, stage);
                TimeLimit.check("longest pause", generation.longestPause(), STOPPED_PAUSE_BOUND);
                own.place(WITH_SPARES);
                await().until(own::idle);
            }
            own.assertServes(baseline);
        }
    }

    private void restart(String worker) throws Exception {
        pool.node(worker).kill();
        pool.startWorker(worker);
    }

    private void assertRepaired(FaultedGeneration generation, int stage) {
        assertThat(generation.text()).isEqualTo(baseline);
        generation.assertRepairedWithout(generation.route().get(stage));
    }

    private static void report(String label, FaultedGeneration generation) {
        InferenceException failure = generation.failure();
        System.out.printf(
                "%s: %s after %d ms, longest pause %d ms%n",
                label,
                failure == null ? "finished" : failure.getMessage(),
                generation.timeAfterFault().toMillis(),
                generation.longestPause().toMillis());
    }
}
