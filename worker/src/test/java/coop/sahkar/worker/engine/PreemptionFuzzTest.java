package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.testing.SeededTest;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.engine.session.GenerationRingTest;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.GenerationStartFixture;
import coop.sahkar.worker.stage.Routes;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/**
 * Runs responses that together outgrow the KV caches, with drafts and kills. Each must finish with
 * the tokens of the unsharded model, and no resources may leak.
 */
class PreemptionFuzzTest {
    private static final int SEEDS = 24;
    private static final int MAX_TOKENS = 150;
    private static final int CACHE_MILLIS = 20_000;
    private static final int STEPS_PER_TICK = 200;
    private static final int MAX_TICKS = 5_000;

    /** A response and its gateway, which resumes it after a preemption. */
    private static final class Response {
        final RingSimulation ring;
        final long seed;
        final int[] prompt;
        final List<Integer> tokens = new ArrayList<>();
        RecordingSink sink = new RecordingSink();
        SealedTicket ticket;
        int cacheMillis = CACHE_MILLIS;
        int pauses;

        Response(
                RingSimulation ring,
                List<RouteStage> route,
                long seed,
                int promptTokens,
                int maxPositions,
                int running) {
            this.ring = ring;
            this.seed = seed;
            this.prompt = Routes.prompt(promptTokens, seed);
            this.ticket =
                    Routes.withKv(
                            Routes.ticket(seed, 1, route, maxPositions, "a" + seed),
                            new KvTerms(1, running, 0));
        }

        Response flex() {
            ticket = Routes.withKv(ticket, new KvTerms(1, 1, 0, true));
            return this;
        }

        Response start() {
            int[] committed = tokens.stream().mapToInt(Integer::intValue).toArray();
            GenerationStart start = Routes.start(ticket, seed, prompt, committed, MAX_TOKENS, sink);
            ring.start(
                    GenerationStartFixture.of(
                            ticket,
                            start.sampling(),
                            prompt,
                            committed,
                            MAX_TOKENS,
                            start.assembler(),
                            sink,
                            1,
                            cacheMillis));
            return this;
        }

        void resumeIfPaused(SpareRouting routing) {
            Problem problem = sink.problem;
            if (problem == null) {
                return;
            }
            assertThat(problem.kind()).as(problem.message()).isEqualTo(Problem.Kind.OVERLOADED);
            pauses += sink.tokens.isEmpty() ? 0 : 1;
            tokens.addAll(sink.tokens);
            var last = sink.routes.isEmpty() ? ticket.ticket() : sink.routes.getLast();
            ticket = routing.next(last, Set.of(), last.epoch() + 16).orElseThrow();
            sink = new RecordingSink();
            start();
        }

        void assertComplete() {
            tokens.addAll(sink.tokens);
            assertThat(tokens).isEqualTo(Routes.expected(prompt, seed, MAX_TOKENS));
        }
    }

    @Test
    @SystemStage
    void everyResponseFinishesWithTheTokensOfTheWholeModel() {
        int pauses = 0;
        for (int seed = 0; seed < SEEDS; seed++) {
            try {
                pauses += runScenario(seed);
            } catch (AssertionError | RuntimeException e) {
                throw new AssertionError("seed " + seed, e);
            }
        }
        assertThat(pauses).isGreaterThan(SEEDS);
    }

    @SeededTest(fixed = 4, campaign = 1_000)
    void anySeedPasses(int seed) {
        runScenario(seed);
    }

    @Test
    void sessionsThatEachMayFillTheCacheRunAtOnce() {
        List<RouteStage> route = Routes.even(3);
        RingSimulation ring = new RingSimulation(1).with(route, 4_000, 8);
        List<Response> responses =
                LongStream.rangeClosed(1, 5)
                        .mapToObj(seed -> new Response(ring, route, seed, 300, 4_000, 1).start())
                        .toList();

        assertThat(ring.worker("w0").stats().sessions()).isEqualTo(5);
        ring.settle();
        responses.forEach(Response::assertComplete);
    }

    @Test
    void anyOtherSessionPausesFlexWhichResumesFromItsCache() {
        List<RouteStage> route = Routes.even(3);
        RingSimulation ring = new RingSimulation(1).with(route, 4_000, 8);
        SpareRouting routing = new SpareRouting(ring, new Random(1));
        Response job = new Response(ring, route, 2, 60, 300, 1).flex().start();
        while (job.sink.tokens.isEmpty()) {
            assertThat(ring.step()).isTrue();
        }
        assertThat(ring.worker("w1").stats().flex().sessions()).isOne();

        Response chat = new Response(ring, route, 4, 60, 300, 1).start();
        assertThat(job.sink.problem).isNotNull();
        job.resumeIfPaused(routing);
        assertThat(job.sink.problem).as("refused while the chat runs").isNotNull();
        ring.settle();
        chat.assertComplete();
        job.resumeIfPaused(routing);
        ring.settle();

        job.assertComplete();
        assertThat(ring.worker("w2").stats().rowsReused()).isGreaterThanOrEqualTo(60);
    }

    @Test
    void theAccountThatUsesTheMostIsPausedAndResumesFromItsCache() {
        List<RouteStage> route = Routes.even(3);
        RingSimulation ring =
                new RingSimulation(1)
                        .with(route.subList(0, 1), 1_000, 8)
                        .with(route.subList(1, 3), 330, 8);
        SpareRouting routing = new SpareRouting(ring, new Random(1));
        long[] seeds =
                LongStream.iterate(2, seed -> seed + 2) // no drafts, and no early end
                        .filter(seed ->
                                Routes.expected(Routes.prompt(60, seed), seed, MAX_TOKENS).size()
                                        == MAX_TOKENS)
                        .limit(2)
                        .toArray();
        Response modest = new Response(ring, route, seeds[0], 60, 300, 1).start();
        Response busy = new Response(ring, route, seeds[1], 60, 300, 3).start();

        ring.settle();
        modest.assertComplete();
        assertThat(busy.sink.problem).isNotNull();
        busy.resumeIfPaused(routing);
        ring.settle();

        busy.assertComplete();
        assertThat(ring.worker("w1").stats().preemptions()).isOne();
        assertThat(ring.worker("w2").stage.computedRows()).isBetween(2 * 209, 2 * 209 + 20);
    }

    /** Returns the number of preemptions that interrupted a response. */
    private static int runScenario(int seed) {
        Random random = new Random(seed);
        List<RouteStage> route = Routes.even(1 + random.nextInt(4));
        RingSimulation ring =
                new RingSimulation(seed).logs(random.nextBoolean() ? 400 : 100_000, 0, 160);
        ring.recurrent = seed % 4 == 3;
        ring.uploadsWeights = stage -> seed % 5 == 4 && !stage.span().isHead();
        ring.distant = seed % 3 == 1;
        ring.drafting = seed % 2 == 0;
        ring.withOffloadBytes(random.nextBoolean() ? 8 : 1 << 20);
        for (RouteStage stage : route) {
            ring.with(List.of(stage), 260 + random.nextInt(200), 8)
                    .with(SpareRouting.spares(List.of(stage), 1), 260 + random.nextInt(200), 8);
        }
        SpareRouting routing = new SpareRouting(ring, random);
        ring.routing = routing;
        List<Response> responses = new ArrayList<>();
        for (int i = 0; i < 6; i++) {
            Response response =
                    new Response(
                            ring,
                            route,
                            10L * seed + i,
                            1 + random.nextInt(100),
                            256,
                            1 + random.nextInt(3));
            response.cacheMillis = random.nextInt(4) == 0 ? 0 : CACHE_MILLIS;
            responses.add((seed % 3 == 2 && i % 2 == 0 ? response.flex() : response).start());
        }
        int victim = random.nextInt(route.size());
        int killTick = victim == 0 ? -1 : random.nextInt(10);
        for (int tick = 0;
                responses.stream().anyMatch(response -> response.sink.end == null);
                tick++) {
            assertThat(tick).as("ticks").isLessThan(MAX_TICKS);
            for (int i = 0; i < STEPS_PER_TICK && ring.step(); i++) {}
            if (tick == killTick) {
                ring.kill(route.get(victim).workerId());
            }
            ring.tick(50);
            responses.get(random.nextInt(responses.size())).resumeIfPaused(routing);
        }
        responses.forEach(Response::assertComplete);
        ring.settle();
        ring.workers.keySet().removeIf(id -> !ring.isAlive(id));
        ring.advance(90_000);
        GenerationRingTest.assertAllFree(ring);
        return responses.stream().mapToInt(response -> response.pauses).sum();
    }
}
