package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.memory.WindowProfile;
import coop.sahkar.testing.SeededTest;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.session.GenerationRingTest;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.RingFuzzTest;
import coop.sahkar.worker.stage.Routes;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;

/**
 * Simulates hundreds of rings with spares, in which workers, including heads, are killed, paused or
 * drained at random. Each committed token must match the unsharded model and arrive once, every
 * generation must end, and no resources may leak.
 */
class RepairFuzzTest {
    private static final int SEEDS = 150;
    private static final int MAX_TOKENS = 40;
    private static final int SPARES = 2;

    /** A generation, with the committed tokens that its gateway holds. */
    private static final class Generation {
        final long session;
        final int[] prompt;
        final List<Integer> committed = new ArrayList<>();
        SealedTicket first;
        RecordingSink sink = new RecordingSink();

        Generation(long session, int[] prompt, SealedTicket first) {
            this.session = session;
            this.prompt = prompt;
            this.first = first;
        }

        String head() {
            return first.ticket().head().workerId();
        }
    }

    private final List<Generation> generations = new ArrayList<>();
    private RingSimulation ring = new RingSimulation(0);
    private SpareRouting routing = new SpareRouting(ring, new Random(0));
    private Random random = new Random(0);
    private List<RouteStage> route = List.of();
    private int diskReads;
    private int draftWaits;
    private final Set<String> faultedWorkers = new LinkedHashSet<>();

    @Test
    @SystemStage
    void committedTokensAreAlwaysThoseOfTheWholeModel() {
        for (int seed = 0; seed < SEEDS; seed++) {
            try {
                runScenario(seed);
            } catch (AssertionError | RuntimeException e) {
                throw new AssertionError("seed " + seed, e);
            }
            draftWaits += ring.draftWaits;
            diskReads += ring.workers.values().stream().mapToInt(w -> w.disk.reads).sum();
        }
        assertThat(diskReads).as("pages resent from disk").isPositive();
        assertThat(draftWaits).as("waits for draft tokens").isPositive();
    }

    @SeededTest(fixed = 20, campaign = 6_000)
    void anySeedPasses(int seed) {
        runScenario(seed);
    }

    private void runScenario(int seed) {
        random = new Random(seed);
        route = Routes.even(2 + random.nextInt(4));
        long queueBytes = RingFuzzTest.oneOf(random, 500, 100_000);
        EngineLimits limits =
                EngineLimits.builder()
                        .mailboxMessages(100)
                        .queueBytes(queueBytes)
                        .retryAfterMillis(1)
                        .closeTimeoutMillis(1)
                        .build();
        int rows = 1 + random.nextInt(9);
        BatchPolicy policy = new BatchPolicy(rows, rows / 2);
        ring = new RingSimulation(seed, limits, policy);
        ring.drafting = true;
        ring.recurrent = seed % 4 == 3;
        ring.prunes = seed % 8 == 5;
        ring.uploadsWeights = stage -> seed % 5 == 4 && !stage.span().isHead();
        ring.separateCaches = seed % 7 == 6 || seed % 8 == 7;
        ring.distant = seed % 3 == 1;
        long logBytes = RingFuzzTest.oneOf(random, 0, 100, 400, 100_000);
        ring.logs(logBytes, (int) RingFuzzTest.oneOf(random, 0, 0, 2, 1000), 160);
        ring.with(route, 2000, 10).with(SpareRouting.spares(route, SPARES), 2000, 10);
        routing = new SpareRouting(ring, random);
        routing.lacksTailKey = worker -> seed % 5 < 2 && worker.endsWith("a");

        ring.routing = routing;
        faultedWorkers.clear();
        generations.clear();
        int sessions = 1 + random.nextInt(4);
        for (int i = 0; i < sessions; i++) {
            int pruned = ring.prunes ? WindowProfile.ROLLBACK_POSITIONS : 0;
            int[] prompt = Routes.prompt(pruned + 1 + random.nextInt(50), i);
            generations.add(new Generation(i, prompt, Routes.ticket(i, 1, route, pruned + 120)));
        }
        generations.forEach(this::begin);
        int faults = 1 + random.nextInt(4);
        for (int i = 0; i < faults; i++) {
            runSteps(random.nextInt(ring.prunes ? 1500 : 300));
            injectFault();
            resumeAtGateways();
            if (random.nextBoolean()) {
                ring.advance(random.nextInt(1500));
                resumeAtGateways();
            }
        }
        for (int i = 0; i < 20; i++) {
            ring.settle();
            ring.advance(1_000);
            resumeAtGateways();
        }
        generations.forEach(this::check);
        recoverAndAssertAllFree();
    }

    private void runSteps(int steps) {
        for (int i = 0; i < steps && ring.step(); i++) {
            // step() does the work
        }
    }

    /** Injects a random fault, but spares one worker of each span. */
    private void injectFault() {
        List<String> all = new ArrayList<>(ring.workers.keySet());
        String victim = all.get(random.nextInt(all.size()));
        String span = victim.substring(0, 2);
        if (faultedWorkers.contains(victim)
                || faultedWorkers.stream().filter(v -> v.startsWith(span)).count() >= SPARES) {
            return;
        }
        faultedWorkers.add(victim);
        switch (random.nextInt(5)) {
            case 0, 1 -> ring.kill(victim);
            case 2, 3 -> leave(victim);
            default -> ring.freeze(victim);
        }
    }

    /** Makes a worker leave; it keeps running until its last session has moved. */
    private void leave(String victim) {
        routing.leaving.add(victim);
        ring.worker(victim).core.leave();
        if (random.nextBoolean()) {
            ring.worker(victim).core.drain();
        }
    }

    /**
     * Acts as the gateways: resumes each generation whose head is lost or leaving on a new head.
     */
    private void resumeAtGateways() {
        for (Generation generation : generations) {
            boolean moves = generation.sink.leaving || !ring.isRunning(generation.head());
            if (wasRejected(generation) || (!generation.sink.hasEnded() && moves)) {
                generation.committed.addAll(generation.sink.tokens);
                int newest =
                        generation.sink.routes.isEmpty()
                                ? generation.first.ticket().epoch()
                                : generation.sink.routes.getLast().epoch();
                var current =
                        generation.sink.routes.isEmpty()
                                ? generation.first.ticket()
                                : generation.sink.routes.getLast();
                generation.first =
                        routing.next(current, Set.of(workerToExclude(generation)), newest + 16)
                                .orElseThrow();
                generation.sink = new RecordingSink();
                begin(generation);
            }
        }
    }

    /** True if the route was chosen just before one of its workers stopped accepting sessions. */
    private static boolean wasRejected(Generation generation) {
        Problem problem = generation.sink.problem;
        return problem != null && problem.kind() == Problem.Kind.OVERLOADED;
    }

    private static String workerToExclude(Generation generation) {
        boolean downstream = wasRejected(generation) && !generation.sink.culprit.isEmpty();
        return downstream ? generation.sink.culprit : generation.head();
    }

    private void begin(Generation generation) {
        int[] committed = generation.committed.stream().mapToInt(Integer::intValue).toArray();
        ring.start(
                Routes.start(
                        generation.first,
                        generation.session,
                        generation.prompt,
                        committed,
                        MAX_TOKENS,
                        generation.sink));
    }

    private void check(Generation generation) {
        List<Integer> all = new ArrayList<>(generation.committed);
        all.addAll(generation.sink.tokens);
        assertThat(generation.sink.problem).isNull();
        assertThat(generation.sink.end).as("session %d ends", generation.session).isNotNull();
        assertThat(all)
                .isEqualTo(Routes.expected(generation.prompt, generation.session, MAX_TOKENS));
    }

    private void recoverAndAssertAllFree() {
        for (String id : faultedWorkers) {
            ring.thaw(id);
            if (!ring.isAlive(id)) {
                ring.workers.remove(id);
            }
        }
        // A head that was paused notices that its client has disconnected.
        for (Generation generation : generations) {
            for (RingSimulation.Worker worker : ring.workers.values()) {
                for (int epoch = 1; epoch < generation.first.ticket().epoch(); epoch++) {
                    worker.core.cancel(generation.first.ticket().session(), epoch);
                }
            }
        }
        ring.settle();
        ring.advance(EngineLimits.DEFAULT.idleMillis() + 10_000);
        GenerationRingTest.assertAllFree(ring);
    }
}
