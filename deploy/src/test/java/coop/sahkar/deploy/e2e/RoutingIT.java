package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.InferenceException;
import coop.sahkar.proto.v1.PeerLatency;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/** Latency measurement between real workers, and admission control under overload. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SystemStage
class RoutingIT {
    /** More than the workers' capacity plus the queue limit for one caller. */
    private static final int REQUESTS = 160;

    private static final int WORKERS = 3;

    private @Nullable TestPool running;

    @BeforeAll
    void start(@TempDir Path scratch) throws Exception {
        running = TestPool.withEmbeddedCoordinator(scratch);
        pool().serve(Layout.twoShardsEach(WORKERS));
    }

    @AfterAll
    void closePool() {
        pool().close();
    }

    @Test
    void statusShowsLatenciesToDownstreamStages() {
        await().untilAsserted(() -> {
            PoolStatus status = pool().status();
            for (WorkerStatus worker : status.getWorkersList()) {
                assertThat(worker.getLatenciesList())
                        .extracting(PeerLatency::getWorkerId)
                        .containsExactlyElementsOf(downstream(status, worker));
                assertThat(worker.getLatenciesList())
                        .allSatisfy(
                                latency -> assertThat(latency.getMicros()).isBetween(1, 1_000_000));
            }
        });
        for (WorkerStatus worker : pool().status().getWorkersList()) {
            String from = worker.getHello().getWorkerId();
            worker.getLatenciesList()
                    .forEach(latency ->
                            System.out.printf(
                                    "%s to %s: %d µs%n",
                                    from, latency.getWorkerId(), latency.getMicros()));
        }
    }

    /**
     * The other workers that serve the stage after one of this worker's shards; the head follows
     * the tail.
     */
    private static SortedSet<String> downstream(PoolStatus status, WorkerStatus worker) {
        int blocks = status.getModels(0).getBlockCount();
        Set<Integer> ends =
                worker.getShardsList().stream()
                        .map(shard -> shard.getSpan().getEnd() % blocks)
                        .collect(Collectors.toSet());
        SortedSet<String> downstream = new TreeSet<>();
        for (WorkerStatus other : status.getWorkersList()) {
            if (!other.equals(worker)
                    && other.getShardsList().stream()
                            .anyMatch(shard -> ends.contains(shard.getSpan().getFirst()))) {
                downstream.add(other.getHello().getWorkerId());
            }
        }
        return downstream;
    }

    @Test
    void admittedAndQueuedRequestsCompleteAndTheRestGetRetryAfter() throws Exception {
        List<Object> outcomes = overload();
        List<String> texts =
                outcomes.stream().filter(String.class::isInstance).map(String.class::cast).toList();
        List<InferenceException.Overloaded> refusals =
                outcomes.stream()
                        .filter(InferenceException.Overloaded.class::isInstance)
                        .map(InferenceException.Overloaded.class::cast)
                        .toList();
        System.out.printf(
                "%d of %d answered, %d refused%n", texts.size(), REQUESTS, refusals.size());
        assertThat(texts.size() + refusals.size()).isEqualTo(REQUESTS);
        assertThat(texts)
                .as("as many as the workers have capacity for")
                .hasSizeGreaterThanOrEqualTo(32);
        assertThat(texts).allSatisfy(text -> assertThat(text).isNotBlank());
        assertThat(refusals)
                .isNotEmpty()
                .allSatisfy(refused -> assertThat(refused.retryAfter()).isPresent());
        await().until(() -> pool().idle());
        assertThat(pool().status().getWaiting()).isZero();
    }

    private void signalWorkers(String signal) throws Exception {
        for (int i = 1; i <= WORKERS; i++) {
            pool().node("worker-" + i).signal(signal);
        }
    }

    /** The workers are stopped until the queue has overflowed: no request can end before that. */
    private List<Object> overload() throws Exception {
        signalWorkers("STOP");
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            List<Future<Object>> futures = new ArrayList<>();
            for (int i = 0; i < REQUESTS; i++) {
                int number = i;
                futures.add(threads.submit(() -> completeOrRefusal(number)));
            }
            try {
                await("a waiting request").until(() -> pool().status().getWaiting() > 0);
                await("a refused request").until(() -> futures.stream().anyMatch(Future::isDone));
            } finally {
                signalWorkers("CONT");
            }
            List<Object> outcomes = new ArrayList<>();
            for (Future<Object> one : futures) {
                outcomes.add(one.get(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS));
            }
            return outcomes;
        }
    }

    private Object completeOrRefusal(int number) {
        try {
            var request = Questions.sampled(pool().model(), Questions.different(number), number);
            return pool().client().complete(request).text();
        } catch (InferenceException.Overloaded refused) {
            return refused;
        }
    }

    private TestPool pool() {
        return Objects.requireNonNull(running);
    }
}
