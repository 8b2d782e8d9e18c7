package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Workers with a single replica miscompute, and are found by witnesses or by their own self-tests.
 */
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs LD_PRELOAD and /proc/PID/mem")
@SystemStage
class AuditIT {
    private static final int STAGES = 3;
    private static final String FAST_CHECKS = "pool.audit_interval_millis=100";

    /** Holds a third of the bundled model with 8,192 positions, and not half of it. */
    private static final String TINY_MEMORY = "35M";

    /** Holds the tail's third of SmolLM2-135M. */
    private static final String REAL_MEMORY = "158M";

    @TempDir private Path scratch = Path.of("");

    enum Fault {
        WRONG_VALUES,
        NAN,
        SKIPPED_LAYER
    }

    @Test
    void aFaultyWorkerIsQuarantinedAndReturnsOnceRepaired() throws Exception {
        try (TestPool pool =
                start(
                        TestPool.start(scratch).withWorkers(TINY_MEMORY, Map.of()),
                        Distribution.bundledModel(),
                        STAGES,
                        "pool.min_kv_positions=8192")) {
            assertThat(pool.run("status"))
                    .contains("layers checked by a witness: none; never: 0-5");
            pool.run("policy", "set", FAST_CHECKS, "ledger.usage_interval_millis=100");
            String right = Questions.steadyText(scratch);
            assertThat(steady(pool)).isEqualTo(right);
            awaitChecksOfEveryLayer(pool);
            assertThat(pool.asOperator("doctor").out())
                    .contains("layers checked by a witness: 0-5; never: none");
            String faulty = pool.chain().get(1);

            pool.run(
                    "policy",
                    "set",
                    "pool.audit_interval_millis=0"); // so that two requests get through
            setMath(faulty, 'W');
            var _ = count(pool);
            assertThat(count(pool).usage().cachedTokens())
                    .as("the tail has cached wrong rows")
                    .isPositive();
            pool.run("policy", "set", FAST_CHECKS);
            awaitQuarantine(pool, faulty);
            assertQuarantineIsShown(pool, faulty);

            pool.startWorker("free");
            pool.awaitServed();
            assertThat(count(pool).usage().cachedTokens()).isZero();
            assertThat(steady(pool)).isEqualTo(right);
            assertThat(pool.status().getWorkersList())
                    .filteredOn(WorkerStatus::getQuarantined)
                    .hasSize(1);

            setMath(faulty, '-');
            pool.node(faulty).awaitOutput("The quarantine has ended");
            pool.awaitOneShardEach(STAGES + 1);
        }
    }

    /**
     * Only shards in use are checked. The requests are tiny, because a busy shard tests itself
     * every 30 seconds, and could find the fault before wrong rows are cached.
     */
    private static void awaitChecksOfEveryLayer(TestPool pool) {
        InferenceRequest oneToken =
                InferenceRequest.prompt(pool.model(), "1")
                        .with(GenerationOptions.builder().maxTokens(1).build());
        await("checks of every layer")
                .pollInterval(Duration.ofSeconds(1))
                .until(() -> {
                    var _ = pool.client().complete(oneToken);
                    return pool.status().getModels(0).getUncheckedCount() == 0;
                });
    }

    private static void assertQuarantineIsShown(TestPool pool, String faulty) throws Exception {
        assertThat(pool.statusOf(faulty).getExcluded())
                .matches("quarantined after .* found a difference of \\d+ % in layer [23] of .*");
        assertThat(pool.run("ledger", "statement", "commons"))
                .containsPattern("worker/" + faulty + " +exclusion");
        await("the cause")
                .until(() ->
                        pool.status().getModels(0).getState()
                                == ModelState.MODEL_STATE_UNAVAILABLE);
        assertThat(pool.status().getModels(0).getExplanation())
                .contains("Worker " + faulty + " is quarantined after");
        assertThat(pool.fails("doctor"))
                .contains("Worker " + faulty + " is quarantined after", "test the memory");
        pool.node(faulty).awaitOutput("This worker is quarantined after");
    }

    @Test
    void twoWorkersThatDisagreeAreShownAndNanDecidesBetweenThem() throws Exception {
        try (TestPool pool = start(TestPool.start(scratch), Distribution.bundledModel(), 2)) {
            setMath("worker-2", 'W');
            pool.run("policy", "set", FAST_CHECKS);
            await("a dispute")
                    .until(() -> !pool.statusOf("worker-2").getChecks().getDispute().isEmpty());
            assertThat(pool.fails("doctor"))
                    .contains("Worker worker-2 may compute wrong results", "too few other workers");
            assertThat(new Http(pool.address()).get("/metrics").body())
                    .containsPattern("sahkar_workers_disputed [12]");
            assertThat(pool.status().getWorkersList()).noneMatch(WorkerStatus::getQuarantined);

            setMath("worker-2", 'N');
            await("a quarantine").until(() -> pool.statusOf("worker-2").getQuarantined());
            pool.awaitServed();
            assertThat(steady(pool)).isEqualTo(Questions.steadyText(scratch));
        }
    }

    static Stream<Arguments> faultsInEachStage() {
        return Stream.of(Fault.values())
                .flatMap(fault ->
                        IntStream.range(0, STAGES).mapToObj(stage -> Arguments.of(fault, stage)));
    }

    @ParameterizedTest
    @MethodSource("faultsInEachStage")
    @CampaignOnly
    @Execution(ExecutionMode.CONCURRENT)
    void withRealWeightsAndDefaultSettingsACpuThatTurnsFaultyIsNamed(Fault fault, int stage)
            throws Exception {
        Path model = RealModel.orSkip("faulty donors");
        try (TestPool pool =
                start(
                        TestPool.start(scratch).withDonorCopy().withWorkers(REAL_MEMORY, Map.of()),
                        model,
                        STAGES)) {
            String right = count(pool).text();
            RouteStage chosen =
                    pool.client()
                            .complete(Questions.steady(pool.model(), 1))
                            .answering()
                            .route()
                            .get(stage);
            String faulty = chosen.workerId();
            if (fault == Fault.SKIPPED_LAYER) {
                int layer = chosen.span().first() + 2;
                assertThat(BadMemory.skipLayer(pool.node(faulty).pid(), model, layer))
                        .isGreaterThanOrEqualTo(2);
            } else {
                setMath(faulty, fault == Fault.NAN ? 'N' : 'W');
            }
            long startNanos = System.nanoTime();
            awaitQuarantine(pool, faulty);
            System.out.printf(
                    "%s in stage %d, %d s: %s%n",
                    fault,
                    stage,
                    (System.nanoTime() - startNanos) / 1_000_000_000,
                    pool.statusOf(faulty).getExcluded());
            pool.startWorker("free");
            pool.awaitServed();
            assertThat(count(pool).text()).isEqualTo(right).startsWith(" 41, 42");
            assertThat(pool.status().getWorkersList())
                    .filteredOn(worker -> !worker.getHello().getWorkerId().equals(faulty))
                    .noneMatch(WorkerStatus::getQuarantined);
        }
    }

    /**
     * Serves a model with one stage per worker, each with a math library that can be made faulty.
     *
     * @param settings those that affect placement; set later, they would move shards under the test
     */
    private TestPool start(TestPool pool, Path model, int workers, String... settings)
            throws Exception {
        try {
            for (String setting : settings) {
                pool.run("policy", "set", setting);
            }
            Path library =
                    Preload.compile("cards/faulty_math.c", scratch.resolve("faulty_math.so"));
            for (int i = 1; i <= workers; i++) {
                Path file = Files.writeString(scratch.resolve("worker-" + i + ".fault"), "-");
                pool.startWorkerIn(
                        command ->
                                Stream.concat(
                                                Stream.of(
                                                        "env",
                                                        "LD_PRELOAD=" + library,
                                                        "MATH_FAULT_FILE=" + file),
                                                command.stream())
                                        .toList(),
                        "worker-" + i);
            }
            pool.awaitPresent(workers);
            pool.publish(model, workers);
            return pool;
        } catch (Exception | Error e) {
            pool.close();
            throw e;
        }
    }

    private void setMath(String worker, char fault) throws IOException {
        Files.write(
                scratch.resolve(worker + ".fault"),
                new byte[] {(byte) fault},
                StandardOpenOption.WRITE);
    }

    /** Keeps the pool in use, since an idle one computes nothing. */
    private static void awaitQuarantine(TestPool pool, String worker) {
        await("the quarantine of " + worker)
                .pollInterval(Duration.ofSeconds(1))
                .until(() -> {
                    boolean quarantined = pool.statusOf(worker).getQuarantined();
                    try {
                        var _ = quarantined ? null : count(pool);
                    } catch (InferenceException unanswered) {
                        System.out.println("unanswered: " + unanswered.getMessage());
                    }
                    return quarantined;
                });
    }

    private static String steady(TestPool pool) {
        return pool.client().complete(Questions.steady(pool.model())).text();
    }

    /** The prompt is long enough for its prefix to be cached. */
    private static Completion count(TestPool pool) {
        String prompt =
                IntStream.rangeClosed(1, 40)
                        .mapToObj(n -> n + ",")
                        .collect(Collectors.joining(" "));
        return pool.client()
                .complete(
                        InferenceRequest.prompt(pool.model(), prompt)
                                .with(
                                        GenerationOptions.builder()
                                                .temperature(0)
                                                .maxTokens(12)
                                                .build()));
    }
}
