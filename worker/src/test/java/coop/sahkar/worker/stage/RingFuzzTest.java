package coop.sahkar.worker.stage;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.testing.SeededTest;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.RingSimulation;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.session.GenerationRingTest;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Simulates hundreds of rings with random splits, sessions, log sizes and event orders, in which
 * stages lose their KV cache, sessions are cancelled and routes are renewed at random. Committed
 * tokens must match the unsharded model, and no resources may leak.
 */
public class RingFuzzTest {
    private static final int SEEDS = 100;
    private static final int MAX_TOKENS = 40;
    private static final long TICK_MILLIS = 250;

    /** A generation, across all of its routes. */
    private static final class Generation {
        final long session;
        final int[] prompt;
        final List<Integer> committed = new ArrayList<>();
        final Set<Integer> restarted = new TreeSet<>();

        /** The restarted stages whose upstream stage had a full credit window at the last tick. */
        List<Integer> owingCredit = List.of();

        SealedTicket ticket;
        RecordingSink sink = new RecordingSink();
        boolean cancelled;
        int startEpoch;

        Generation(long session, int[] prompt, SealedTicket ticket) {
            this.session = session;
            this.prompt = prompt;
            this.ticket = ticket;
        }

        boolean isRunning() {
            return !cancelled && !sink.hasEnded();
        }

        void recordCreditWindows(RingSimulation ring) {
            SessionId id = ticket.ticket().session();
            owingCredit =
                    restarted.stream()
                            .filter(stage -> ring.worker("w" + (stage - 1)).awaitsCredit(id))
                            .toList();
        }

        /** Whether the head asked to replace a stage that lost a full credit window. */
        boolean blamesAStageThatOwesCredit() {
            Problem problem = sink.problem;
            return problem != null
                    && owingCredit.stream()
                            .map(stage -> "w" + stage + " was lost: receives nothing")
                            .anyMatch(problem.message()::contains);
        }
    }

    private record Outcome(int diskReads, int blames) {}

    @Test
    void committedTokensAreAlwaysThoseOfTheWholeModel() {
        int diskReads = 0;
        for (int seed = 0; seed < SEEDS; seed++) {
            try {
                diskReads += runScenario(seed).diskReads();
            } catch (AssertionError | RuntimeException e) {
                throw new AssertionError("seed " + seed, e);
            }
        }
        assertThat(diskReads).as("pages resent from disk").isPositive();
    }

    @SeededTest(campaign = 4_000)
    void anySeedPasses(int seed) {
        runScenario(seed);
    }

    /** In these seeds, a stage loses the rows whose credit its upstream stage waits for. */
    @ParameterizedTest
    @ValueSource(ints = {102, 319, 668})
    void aStageWhoseCreditNeverReturnsIsBlamedAndTheGenerationResumes(int seed) {
        assertThat(runScenario(seed).blames()).isPositive();
    }

    /** In these seeds, a repeated or stale position report must not suppress the missing rows. */
    @ParameterizedTest
    @ValueSource(ints = {3062, 3935, 49_759_289, 849_176_874})
    void rowsThatCanBeResentCauseNoBlame(int seed) {
        assertThat(runScenario(seed).blames()).isZero();
    }

    private static Outcome runScenario(int seed) {
        Random random = new Random(seed);
        List<RouteStage> route = Routes.even(1 + random.nextInt(6));
        RingSimulation ring = ring(seed, random);
        ring.recurrent = seed % 4 == 3;
        ring.distant = seed % 3 == 1;
        ring.logs(oneOf(random, 0, 100, 400, 100_000), (int) oneOf(random, 0, 0, 2, 1000), 160);
        ring.with(route, 2000, 10);
        List<Generation> generations = new ArrayList<>();
        int sessions = 1 + random.nextInt(8);
        for (int i = 0; i < sessions; i++) {
            int[] prompt = Routes.prompt(1 + random.nextInt(50), i);
            generations.add(new Generation(i, prompt, Routes.ticket(i, 1, route, 120)));
        }
        for (Generation generation : generations) {
            begin(ring, generation);
            runSteps(ring, random.nextInt(30));
        }
        int faults = random.nextInt(6);
        for (int i = 0; i < faults; i++) {
            runSteps(ring, random.nextInt(200));
            injectFault(ring, random, route, generations);
        }
        ring.settle();
        // Queued rows that a stage lost are resent after half of the stall timeout.
        for (long millis = 0;
                millis < EngineLimits.DEFAULT.stallMillis() * 3 / 4;
                millis += TICK_MILLIS) {
            generations.stream()
                    .filter(Generation::isRunning)
                    .forEach(generation -> generation.recordCreditWindows(ring));
            ring.advance(TICK_MILLIS);
        }
        // If they filled the credit window, the head asks for a new route instead.
        int blames = 0;
        for (Generation generation : generations) {
            if (generation.blamesAStageThatOwesCredit()) {
                blames++;
                renewRoute(ring, route, generation);
                ring.advance(EngineLimits.DEFAULT.stallMillis() / 4);
            }
        }
        generations.forEach(RingFuzzTest::check);
        // A restarted stage cannot forward a session's close, so downstream stages time it out.
        ring.advance(EngineLimits.DEFAULT.stallMillis() * 2);
        GenerationRingTest.assertAllFree(ring);
        return new Outcome(
                ring.workers.values().stream().mapToInt(w -> w.disk.reads).sum(), blames);
    }

    private static RingSimulation ring(int seed, Random random) {
        long queueBytes = oneOf(random, 200, 100_000);
        EngineLimits limits =
                EngineLimits.builder()
                        .mailboxMessages(100)
                        .queueBytes(queueBytes)
                        .idleMillis(30_000)
                        .resendRetryMillis(200)
                        .retryAfterMillis(1)
                        .closeTimeoutMillis(1)
                        .build();
        return new RingSimulation(seed, limits, policy(1 + random.nextInt(9)));
    }

    public static long oneOf(Random random, long... values) {
        return values[random.nextInt(values.length)];
    }

    private static BatchPolicy policy(int rows) {
        return new BatchPolicy(rows, rows / 2);
    }

    private static void runSteps(RingSimulation ring, int steps) {
        for (int i = 0; i < steps && ring.step(); i++) {
            // step() does the work
        }
    }

    private static void injectFault(
            RingSimulation ring,
            Random random,
            List<RouteStage> route,
            List<Generation> generations) {
        Generation generation = generations.get(random.nextInt(generations.size()));
        switch (random.nextInt(4)) {
            case 0 -> {
                if (generation.isRunning()) {
                    generation.cancelled = true;
                    ring.worker("w0")
                            .core
                            .cancel(generation.ticket.ticket().session(), generation.startEpoch);
                }
            }
            case 1 -> {
                if (generation.isRunning()) {
                    renewRoute(ring, route, generation);
                }
            }
            default -> restartStage(ring, 1 + random.nextInt(6), generations);
        }
    }

    /** Resumes the session from its committed tokens on a route with a newer epoch. */
    private static void renewRoute(
            RingSimulation ring, List<RouteStage> route, Generation generation) {
        generation.committed.addAll(generation.sink.tokens);
        int epoch = generation.ticket.ticket().epoch() + 1;
        generation.ticket = Routes.ticket(generation.session, epoch, route, 120);
        generation.sink = new RecordingSink();
        begin(ring, generation);
    }

    /** Restarts a stage with empty state and reopens its sessions. */
    private static void restartStage(RingSimulation ring, int index, List<Generation> generations) {
        RingSimulation.Worker worker = ring.workers.get("w" + index);
        if (worker != null) {
            worker.restart();
            for (Generation generation : generations) {
                if (generation.isRunning()) {
                    Sampling sampling = Routes.sampling(generation.session);
                    ring.reopen(generation.ticket, index, sampling);
                    generation.restarted.add(index);
                }
            }
        }
    }

    private static void begin(RingSimulation ring, Generation generation) {
        generation.startEpoch = generation.ticket.ticket().epoch();
        int[] committed = generation.committed.stream().mapToInt(Integer::intValue).toArray();
        ring.start(
                Routes.start(
                        generation.ticket,
                        generation.session,
                        generation.prompt,
                        committed,
                        MAX_TOKENS,
                        generation.sink));
    }

    private static void check(Generation generation) {
        List<Integer> expected = Routes.expected(generation.prompt, generation.session, MAX_TOKENS);
        List<Integer> all = new ArrayList<>(generation.committed);
        all.addAll(generation.sink.tokens);
        if (generation.cancelled) {
            assertThat(all).isEqualTo(expected.subList(0, all.size()));
        } else {
            assertThat(generation.sink.problem).isNull();
            assertThat(generation.sink.end).isNotNull();
            assertThat(all).isEqualTo(expected);
        }
    }
}
