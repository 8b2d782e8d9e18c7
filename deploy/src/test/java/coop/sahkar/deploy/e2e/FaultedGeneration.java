package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.client.Completion;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.TokenStream;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.v1.RepairStatus;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A streamed generation with a fault injected after its first tokens. Asserts that each token
 * arrives exactly once.
 *
 * <p>A generation does not wait for its client, so on fast links it can end before the fault takes
 * effect. Slow the links first, and call {@link #assertRepairedWithout}.
 */
final class FaultedGeneration {
    private static final int TOKENS_BEFORE_FAULT = 10;

    private final Pool pool;
    private final long startNanos = System.nanoTime();
    private final List<Duration> gapsAfterFault = new ArrayList<>();
    private List<String> route = List.of();
    private String received = "";
    private long faultNanos;
    private long endNanos;
    private @Nullable Completion completion;
    private @Nullable InferenceException failure;

    interface Fault {
        /** Injects the fault, given the ids of the generation's workers from head to tail. */
        void inject(List<String> route) throws Exception;
    }

    private FaultedGeneration(Pool pool) {
        this.pool = pool;
    }

    /** Runs {@link Questions#steady} until it completes or fails. */
    static FaultedGeneration run(Pool pool, Fault fault) throws Exception {
        return run(pool, Questions.steady(pool.model()), fault);
    }

    /**
     * Runs {@link Questions#steady} with {@link TestPool#slowLinks} until the fault is injected.
     */
    static FaultedGeneration runOnSlowLinks(TestPool pool, Fault fault) throws Exception {
        return runOnSlowLinks(pool, Questions.steady(pool.model()), fault);
    }

    /** Runs a request with {@link TestPool#slowLinks} until the fault is injected. */
    static FaultedGeneration runOnSlowLinks(TestPool pool, InferenceRequest request, Fault fault)
            throws Exception {
        pool.slowLinks();
        return run(
                pool,
                request,
                route -> {
                    fault.inject(route);
                    pool.restoreLinks();
                });
    }

    private static FaultedGeneration run(Pool pool, InferenceRequest request, Fault fault)
            throws Exception {
        FaultedGeneration generation = new FaultedGeneration(pool);
        try (TokenStream stream = pool.client().stream(request)) {
            generation.read(stream, fault);
        }
        return generation;
    }

    private void read(TokenStream stream, Fault fault) throws Exception {
        int tokens = 0;
        int nextPosition = -1;
        long lastNanos = 0;
        try {
            while (stream.hasNext()) {
                TextPiece piece = stream.next();
                if (piece.tokens() > 0) {
                    assertThat(nextPosition).as("each token once").isIn(-1, piece.position());
                    nextPosition = piece.position() + piece.tokens();
                    tokens += piece.tokens();
                }
                long now = System.nanoTime();
                if (!route.isEmpty()) {
                    gapsAfterFault.add(Duration.ofNanos(now - lastNanos));
                } else if (tokens >= TOKENS_BEFORE_FAULT) {
                    List<RouteStage> stages = stream.answering().orElseThrow().route();
                    route = stages.stream().map(RouteStage::workerId).toList();
                    faultNanos = now;
                    fault.inject(route);
                }
                lastNanos = now;
            }
            completion = stream.completion();
        } catch (InferenceException e) {
            failure = e;
        }
        endNanos = System.nanoTime();
        received = stream.textSoFar();
        if (route.isEmpty()) {
            throw new AssertionError("the generation ended before the fault: " + received, failure);
        }
    }

    /** The ids of the workers that the generation started on, from head to tail. */
    List<String> route() {
        return route;
    }

    /** The completion; throws if the generation failed. */
    Completion completion() {
        if (failure != null) {
            throw new AssertionError("the generation failed after: " + received, failure);
        }
        return Objects.requireNonNull(completion);
    }

    /** The completion's text; throws if the generation failed. */
    String text() {
        return completion().text();
    }

    /** The text that arrived, even if the generation failed. */
    String received() {
        return received;
    }

    @Nullable InferenceException failure() {
        return failure;
    }

    /** The time from the fault to the end of the stream. */
    Duration timeAfterFault() {
        return Duration.ofNanos(endNanos - faultNanos);
    }

    /** The time that the client waited for each piece after the fault. */
    List<Duration> gapsAfterFault() {
        return List.copyOf(gapsAfterFault);
    }

    Duration longestPause() {
        return gapsAfterFault.stream().max(Duration::compareTo).orElse(Duration.ZERO);
    }

    /** The repairs that the pool has started since this generation did, oldest first. */
    List<RepairStatus> repairs() {
        List<RepairStatus> recent = pool.status().getRepairs().getLastList();
        long ageMillis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNanos);
        return recent.reversed().stream()
                .filter(repair -> repair.getAgoMillis() <= ageMillis)
                .toList();
    }

    /** Asserts that the generation completed, after a repair that reported the worker as lost. */
    void assertRepairedWithout(String worker) {
        var _ = completion();
        assertThat(repairs())
                .as("a repair without %s", worker)
                .anyMatch(repair -> repair.getLostWorkersList().contains(worker));
    }
}
