package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.testing.SeededTest;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.engine.session.GenerationRingTest;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.GenerationStartFixture;
import coop.sahkar.worker.head.PromptImages;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.FakeStage;
import coop.sahkar.worker.stage.ImageSpan;
import coop.sahkar.worker.stage.ImageSpans;
import coop.sahkar.worker.stage.ImageTile;
import coop.sahkar.worker.stage.Routes;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.TokenSampler;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Images cross a simulated ring, whose stages check every batch, under kills and lost frames. */
class ImageRingTest {
    private static final int SEEDS = 150;
    private static final int PLACEHOLDER = 5;
    private static final int LENGTH = 70;
    private static final int MAX_TOKENS = 12;
    private static final ImageSpans IMAGES =
            new ImageSpans(
                    List.of(
                            new ImageSpan(5, new ImageTile(14, 0, false)),
                            new ImageSpan(19, new ImageTile(20, 5, true)),
                            new ImageSpan(42, new ImageTile(11, 0, true))));

    /** Encodings that have been requested and that the test has not completed yet. */
    private final Queue<Runnable> encoderQueue = new ArrayDeque<>();

    private int encodedTiles;
    private int unreleased;

    /** A generation whose images are determined by {@code picture}. */
    private final class Request implements PromptImages.Source {
        final RecordingSink sink = new RecordingSink();
        final long seed;
        final int picture;
        final int length;

        Request(long seed, int picture, int length) {
            this.seed = seed;
            this.picture = picture;
            this.length = length;
        }

        private int[] prompt(IntUnaryOperator imageRow) {
            int[] prompt = Routes.prompt(length, 3);
            Arrays.setAll(prompt, i -> IMAGES.at(i) == null ? prompt[i] : imageRow.applyAsInt(i));
            return prompt;
        }

        private int content(int position) {
            return 1 + (position * 7 + picture) % 60;
        }

        Request start(RingSimulation ring, SealedTicket ticket, int turn) {
            int[] prompt = prompt(_ -> PLACEHOLDER);
            List<PromptImages.Tile> tiles =
                    IMAGES.spans().stream()
                            .map(span -> new PromptImages.Tile(span, "image " + picture, 0))
                            .toList();
            GenerationStart text = Routes.start(ticket, seed, prompt, MAX_TOKENS, sink);
            unreleased++;
            ring.start(
                    GenerationStartFixture.of(
                            ticket,
                            text.sampling(),
                            prompt,
                            new int[0],
                            0,
                            MAX_TOKENS,
                            text.assembler(),
                            sink,
                            turn,
                            20_000,
                            new Drafter(),
                            new PromptImages(tiles, PLACEHOLDER, this)));
            return this;
        }

        @Override
        public CompletableFuture<PromptImages.Rows> encode(PromptImages.Tile tile) {
            CompletableFuture<PromptImages.Rows> result = new CompletableFuture<>();
            encoderQueue.add(() -> {
                float[] rows = new float[tile.span().tile().rows()];
                IntStream.range(0, rows.length)
                        .forEach(i -> rows[i] = content(tile.span().first() + i));
                if (picture < 0) {
                    result.completeExceptionally(new StageException("The encoder has no memory."));
                } else if (result.complete(
                        new PromptImages.Rows(
                                MemorySegment.ofArray(rows),
                                () -> {
                                    unreleased--;
                                    Arrays.fill(rows, 0);
                                }))) {
                    encodedTiles++;
                    unreleased++;
                }
            });
            return result;
        }

        @Override
        public void close() {
            unreleased--;
        }

        void assertComplete() {
            assertThat(sink.problem).isNull();
            assertThat(sink.tokens).isEqualTo(expected());
        }

        /**
         * The unsplit model computes the images' content, and its sampler sees their placeholders.
         */
        private List<Integer> expected() {
            int[] input = Arrays.copyOf(prompt(this::content), length + MAX_TOKENS);
            int[] history = Arrays.copyOf(prompt(_ -> PLACEHOLDER), input.length);
            FakeStage whole = new FakeStage(Routes.even(1).getFirst().span(), input.length, 1);
            BatchInput rows = new BatchInput(Arena.ofAuto(), 1, FakeStage.WIDTH);
            List<Integer> tokens = new ArrayList<>();
            try (TokenSampler sampler = whole.newSampler(Routes.sampling(seed))) {
                for (int next = 1; next < input.length && !tokens.contains(0); next++) {
                    rows.clear();
                    rows.add(input[next - 1], next - 1, 0, true);
                    whole.compute(rows);
                    if (next >= length) {
                        tokens.add(sampler.sample(whole.logits(0), next, history));
                        input[next] = tokens.getLast();
                        history[next] = tokens.getLast();
                    }
                }
            } catch (StageException e) {
                throw new AssertionError(e);
            }
            return tokens;
        }
    }

    private static RingSimulation withImages(RingSimulation ring) {
        ring.workers.values().forEach(worker -> worker.stage.images = IMAGES);
        return ring;
    }

    private void encodeNext() {
        Optional.ofNullable(encoderQueue.poll()).ifPresent(Runnable::run);
    }

    private void run(RingSimulation ring, Request request) {
        for (int i = 0; i < 100 && request.sink.end == null && request.sink.problem == null; i++) {
            encodeNext();
            ring.advance(1);
        }
    }

    @Test
    @SystemStage
    void killsAndLostFramesInTheMiddleOfAnImageChangeNoToken() {
        int killsInAnImage = 0;
        for (int seed = 0; seed < SEEDS; seed++) {
            try {
                killsInAnImage += runScenario(seed) ? 1 : 0;
            } catch (AssertionError | RuntimeException e) {
                throw new AssertionError("seed " + seed, e);
            }
        }
        assertThat(killsInAnImage).isGreaterThan(SEEDS / 5);
    }

    @SeededTest(fixed = 20, campaign = 3_000)
    void anySeedPasses(int seed) {
        runScenario(seed);
    }

    /** Returns true if the killed stage held a part of an image. */
    private boolean runScenario(int seed) {
        Random random = new Random(seed);
        List<RouteStage> route = Routes.even(2 + random.nextInt(3));
        RingSimulation ring =
                new RingSimulation(seed).logs(random.nextBoolean() ? 400 : 100_000, 0, 160);
        ring.recurrent = seed % 4 == 3;
        ring.uploadsWeights = stage -> seed % 5 == 4 && !stage.span().isHead();
        ring.distant = seed % 3 == 1;
        withImages(ring.with(route, 600, 8).with(SpareRouting.spares(route, 3), 600, 8));
        ring.routing = new SpareRouting(ring, random);
        int[] faults = {seed % 2 == 0 ? 2 : 0};
        ring.unreliable =
                message ->
                        message instanceof StageMessage.Frames
                                && random.nextInt(20) == 0
                                && faults[0]-- > 0;
        List<Request> requests =
                IntStream.range(0, 3)
                        .mapToObj(i ->
                                new Request(2L * (10 * seed + i), i, LENGTH)
                                        .start(ring, Routes.ticket(i + 1, 1, route, 128), 1))
                        .toList();
        RingSimulation.Worker victim =
                ring.worker(route.get(1 + random.nextInt(route.size() - 1)).workerId());
        int killAtRows = random.nextInt(3 * LENGTH);
        boolean inAnImage = false;
        for (int step = 0;
                requests.stream()
                        .anyMatch(request ->
                                request.sink.end == null && request.sink.problem == null);
                step++) {
            assertThat(step).as("steps").isLessThan(100_000);
            if (random.nextInt(8) == 0) {
                encodeNext();
            }
            if (!ring.step() || step % 100 == 0) {
                ring.tick(50);
            }
            if (ring.isAlive(victim.routeStage.workerId())
                    && victim.stage.computedRows() >= killAtRows) {
                inAnImage =
                        victim.core.sessions().stream().anyMatch(session -> session.isAtImage());
                ring.kill(victim.routeStage.workerId());
            }
        }
        requests.forEach(Request::assertComplete);
        ring.workers.keySet().removeIf(id -> !ring.isAlive(id));
        ring.advance(90_000);
        GenerationRingTest.assertAllFree(ring);
        assertThat(unreleased).isZero();
        return inAnImage;
    }

    @Test
    void aNextTurnReusesItsImageAndNeverAnotherOfTheSameSize() {
        List<RouteStage> route = Routes.even(3);
        RingSimulation ring = withImages(new RingSimulation(1).with(route, 600, 8));
        run(ring, new Request(2, 1, LENGTH).start(ring, Routes.ticket(1, 1, route, 128, "a"), 1));

        Request nextTurn =
                new Request(2, 1, LENGTH + 9).start(ring, Routes.ticket(1, 2, route, 128, "a"), 2);
        run(ring, nextTurn);
        Request otherChat =
                new Request(4, 1, LENGTH).start(ring, Routes.ticket(2, 2, route, 128, "a"), 2);
        run(ring, otherChat);
        List.of(nextTurn, otherChat).forEach(Request::assertComplete);
        assertThat(encodedTiles).isEqualTo(3);

        Request edited =
                new Request(2, 2, LENGTH).start(ring, Routes.ticket(1, 3, route, 128, "a"), 3);
        run(ring, edited);
        Request otherImage =
                new Request(2, 3, LENGTH).start(ring, Routes.ticket(3, 2, route, 128, "a"), 2);
        run(ring, otherImage);
        List.of(edited, otherImage).forEach(Request::assertComplete);
        assertThat(encodedTiles).isEqualTo(9);
    }

    @Test
    void aSlowEncoderFailsNoStage() {
        List<RouteStage> route = Routes.even(3);
        RingSimulation ring = withImages(new RingSimulation(1).with(route, 600, 8));
        Request request = new Request(2, 1, LENGTH).start(ring, Routes.ticket(1, 1, route, 128), 1);
        ring.advance(600_000);

        run(ring, request);
        request.assertComplete();
        assertThat(request.sink.routes).isEmpty();
        assertThat(ring.worker("w2").stage.computedRows()).isLessThan(LENGTH + 3 * MAX_TOKENS);
    }

    @Test
    void anEncoderFailureEndsTheGenerationAndFreesEveryStage() {
        List<RouteStage> route = Routes.even(3);
        RingSimulation ring = withImages(new RingSimulation(1).with(route, 600, 8));
        Request request =
                new Request(2, -1, LENGTH).start(ring, Routes.ticket(1, 1, route, 128), 1);
        run(ring, request);
        ring.advance(1_000);

        assertThat(request.sink.problem)
                .extracting(Problem::message)
                .isEqualTo("The encoder has no memory.");
        ring.advance(20_000); // what was computed is cached for a retry
        GenerationRingTest.assertAllFree(ring);
        assertThat(unreleased).isZero();
    }
}
