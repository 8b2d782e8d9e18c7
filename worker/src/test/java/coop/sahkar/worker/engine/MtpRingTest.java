package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.testing.SeededTest;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.head.GenerationEnd;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.GenerationStartFixture;
import coop.sahkar.worker.stage.FakeStage;
import coop.sahkar.worker.stage.MtpDrafts;
import coop.sahkar.worker.stage.Routes;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/** The tail's predictions in a simulated ring: they save round trips, and never change a token. */
class MtpRingTest {
    private static final int SEEDS = 120;
    private static final int[] PROMPT = Routes.prompt(20, 1);
    private static final int MAX_TOKENS = 200;

    private int predictions;

    /**
     * Gives every tail a block that is right with this probability, and sometimes outside the
     * vocabulary.
     */
    private void installBlocks(RingSimulation ring, long seed, double accuracy) {
        int[] text = FakeStage.completion(PROMPT, seed, MAX_TOKENS + 2 * Limits.MAX_DRAFTS);
        Random random = new Random(seed);
        for (RingSimulation.Worker worker : ring.workers.values()) {
            worker.stage.mtp =
                    (position, count) -> {
                        predictions++;
                        ring.elapse(TimeUnit.MICROSECONDS.toNanos(50));
                        List<Integer> tokens =
                                IntStream.range(position, position + count)
                                        .mapToObj(at ->
                                                random.nextDouble() < accuracy
                                                        ? text[at - PROMPT.length]
                                                        : random.nextInt(
                                                                FakeStage.VOCABULARY_SIZE + 5))
                                        .toList();
                        return new MtpDrafts(tokens, Collections.nCopies(tokens.size(), 90));
                    };
        }
    }

    @Test
    void draftsChangeNoTokenEvenIfAStageIsKilled() {
        int accepted = 0;
        int tokens = 0;
        for (int seed = 0; seed < SEEDS; seed++) {
            RecordingSink sink = runScenario(seed);
            accepted += Objects.requireNonNull(sink.end).draftsAccepted();
            tokens += sink.tokens.size();
        }
        assertThat(accepted).isGreaterThan(tokens / 3);
    }

    @SeededTest(campaign = 3_000)
    void anySeedPasses(int seed) {
        runScenario(seed);
    }

    private RecordingSink runScenario(int seed) {
        Random random = new Random(seed);
        List<RouteStage> route = Routes.even(1 + random.nextInt(4));
        RingSimulation ring = new RingSimulation(seed);
        ring.recurrent = seed % 4 == 3;
        ring.distant = seed % 3 == 1;
        ring.with(route, 600, 8).with(SpareRouting.spares(route, 1), 600, 8);
        ring.routing = new SpareRouting(ring, random);
        installBlocks(ring, 2L * seed, 0.85);
        RecordingSink sink = new RecordingSink();
        // Through the core, since the ring would add a draft model.
        ring.worker("w0")
                .core
                .start(
                        Routes.start(
                                Routes.ticket(1, 1, route, 256),
                                2L * seed,
                                PROMPT,
                                MAX_TOKENS,
                                sink));
        int killStep = route.size() == 1 ? -1 : random.nextInt(400);
        for (int step = 0; sink.end == null; step++) {
            assertThat(sink.problem).as("seed %d", seed).isNull();
            if (step == killStep) {
                ring.kill(route.get(1 + random.nextInt(route.size() - 1)).workerId());
            }
            if (!ring.step()) {
                ring.tick(50);
            }
        }
        assertThat(sink.tokens)
                .as("seed %d", seed)
                .isEqualTo(Routes.expected(PROMPT, 2L * seed, MAX_TOKENS));
        return sink;
    }

    @Test
    void aBlockThatIsAlwaysWrongSwitchesItselfOff() {
        GenerationEnd end = generate(0, new Drafter());

        assertThat(predictions).isBetween(MAX_TOKENS / 20, MAX_TOKENS / 5);
        assertThat(end.drafts()).isLessThan(MAX_TOKENS / 5);
    }

    @Test
    void aRequestWithoutDraftsNeverRunsTheBlock() {
        generate(1, new Drafter(PROMPT, new int[0], true));

        assertThat(predictions).isZero();
    }

    private GenerationEnd generate(double accuracy, Drafter drafter) {
        long seed =
                LongStream.iterate(2, even -> even + 2)
                        .filter(even ->
                                Routes.expected(PROMPT, even, MAX_TOKENS).size() == MAX_TOKENS)
                        .findFirst()
                        .orElseThrow();
        List<RouteStage> route = Routes.even(3);
        RingSimulation ring = new RingSimulation(1).with(route, 600, 8);
        installBlocks(ring, seed, accuracy);
        RecordingSink sink = new RecordingSink();
        GenerationStart start =
                Routes.start(Routes.ticket(1, 1, route, 256), seed, PROMPT, MAX_TOKENS, sink);
        ring.start(
                GenerationStartFixture.of(
                        start.ticket(),
                        start.sampling(),
                        PROMPT,
                        new int[0],
                        0,
                        MAX_TOKENS,
                        start.assembler(),
                        sink,
                        1,
                        0,
                        drafter));
        ring.settle();
        assertThat(sink.tokens).isEqualTo(Routes.expected(PROMPT, seed, MAX_TOKENS));
        return Objects.requireNonNull(sink.end);
    }
}
