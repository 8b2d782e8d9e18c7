package coop.sahkar.worker.engine.batch;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.testing.SeededTest;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.RingSimulation;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.FakeStage;
import coop.sahkar.worker.stage.Routes;
import coop.sahkar.worker.stage.StageTimes;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A stage with experts in RAM uploads them for each batch, so a prompt must take few batches. */
class WeightUploadTest {
    private static final List<RouteStage> ROUTE = Routes.even(3);
    private static final int CPU_ROWS = 128;
    private static final int MIN_UPLOAD_ROWS = 32;
    private static final long SEED = 2;

    private static RecordingSink start(
            RingSimulation ring, int session, int tokens, int maxTokens) {
        RecordingSink sink = new RecordingSink();
        ring.start(
                Routes.start(
                        Routes.ticket(session, 1, ROUTE, tokens + maxTokens),
                        SEED,
                        Routes.prompt(tokens, session),
                        maxTokens,
                        sink));
        return sink;
    }

    private static List<Integer> run(RingSimulation ring, int stage, int session, int tokens) {
        List<Integer> batches = new ArrayList<>();
        ring.setBatchMicros(
                ROUTE.get(stage).workerId(),
                rows -> {
                    batches.add(rows);
                    return 1_200_000 + 300L * rows;
                });
        RecordingSink sink = start(ring, session, tokens, 1);
        ring.settle();
        assertThat(sink.tokens)
                .containsExactly(FakeStage.completion(Routes.prompt(tokens, session), SEED, 1)[0]);
        return batches;
    }

    /** The other stages cut a chunk into small frames. */
    @ParameterizedTest
    @CsvSource({"0, 500", "0, 8000", "1, 2000", "1, 8000", "2, 500", "2, 8000"})
    void aPromptTakesNoMoreBatchesThanInLlamaServer(int stage, int tokens) {
        RingSimulation ring = new RingSimulation(1, EngineLimits.DEFAULT, BatchPolicy.DEFAULT);
        ring.uploadsWeights = ROUTE.get(stage)::equals;
        for (int index = 0; index < ROUTE.size(); index++) {
            ring.batchRows = index == stage ? StageTimes.MAX_ROWS : CPU_ROWS;
            ring.with(List.of(ROUTE.get(index)), 30_000, 8);
        }
        assertThat(run(ring, stage, 1, 40)).containsExactly(40);

        assertThat(run(ring, stage, 2, tokens)).hasSize(Math.ceilDiv(tokens, StageTimes.MAX_ROWS));
    }

    @Test
    void aDecodingChatDoesNotShrinkBatchesThatUpload() {
        RingSimulation ring = new RingSimulation(1, EngineLimits.DEFAULT, BatchPolicy.DEFAULT);
        ring.batchRows = ModelFootprint.GPU_ROWS;
        ring.uploadsWeights = candidate -> candidate.span().isHead();
        ring.with(ROUTE, 30_000, 8);
        List<Integer> uploads = new ArrayList<>();
        ring.setBatchMicros(
                ROUTE.getFirst().workerId(),
                rows -> {
                    if (rows < MIN_UPLOAD_ROWS) {
                        return 3_000L * rows;
                    }
                    uploads.add(rows);
                    return 100_000;
                });
        RecordingSink chat = start(ring, 1, 8, 1_000);
        while (chat.tokens.size() < 3) {
            assertThat(ring.step()).isTrue();
        }
        RecordingSink agent = start(ring, 2, 2000, 1);
        for (int session = 3; !agent.hasEnded(); session++) {
            while (!chat.hasEnded() && !agent.hasEnded()) {
                assertThat(ring.step()).isTrue();
            }
            chat = start(ring, session, 8, 1_000);
        }
        assertThat(agent.tokens).hasSize(1);
        assertThat(uploads).hasSizeBetween(1, 5);
    }

    /** Tight queues keep the rest of a chunk from arriving. */
    @SeededTest(fixed = 10, campaign = 300)
    void chunksAreDividedAndJoinedWithoutLosingARow(int seed) {
        SplittableRandom random = new SplittableRandom(seed);
        RingSimulation ring =
                new RingSimulation(
                        seed,
                        EngineLimits.builder().queueBytes(4_000L << random.nextInt(10)).build(),
                        BatchPolicy.DEFAULT);
        ring.uploadsWeights = _ -> random.nextBoolean();
        for (RouteStage stage : ROUTE) {
            ring.batchRows = CPU_ROWS << random.nextInt(6);
            ring.with(List.of(stage), 30_000, 8);
            long batchMicros = random.nextLong(50_000);
            ring.setBatchMicros(stage.workerId(), rows -> batchMicros + 10L * rows);
        }
        int tokens = random.nextInt(1, 3_000);
        List<RecordingSink> sinks =
                IntStream.range(0, 3)
                        .mapToObj(session -> start(ring, session, tokens, 10))
                        .toList();

        for (int second = 0;
                second < 600 && !sinks.stream().allMatch(RecordingSink::hasEnded);
                second++) {
            ring.advance(1_000);
        }

        for (int session = 0; session < sinks.size(); session++) {
            assertThat(sinks.get(session).tokens)
                    .isEqualTo(Routes.expected(Routes.prompt(tokens, session), SEED, 10));
        }
    }
}
