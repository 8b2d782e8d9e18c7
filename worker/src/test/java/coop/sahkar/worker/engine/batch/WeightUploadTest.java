package coop.sahkar.worker.engine.batch;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.RingSimulation;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.FakeStage;
import coop.sahkar.worker.stage.Routes;
import java.util.ArrayList;
import java.util.List;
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

    /** Returns the batches of one prompt at the slowest stage, which has a GPU. */
    private static List<Integer> batches(int stage, boolean uploads, int otherRows, int tokens) {
        RingSimulation ring = new RingSimulation(1, EngineLimits.DEFAULT, BatchPolicy.DEFAULT);
        ring.uploadsWeights = candidate -> uploads && candidate.equals(ROUTE.get(stage));
        for (int index = 0; index < ROUTE.size(); index++) {
            ring.batchRows = index == stage ? ModelFootprint.GPU_ROWS : otherRows;
            ring.with(List.of(ROUTE.get(index)), 30_000, 8);
        }
        RecordingSink sink = start(ring, 1, tokens, 1);

        List<Integer> batches = ring.settleWithSlowWorker(ROUTE.get(stage).workerId());

        assertThat(sink.tokens)
                .containsExactly(FakeStage.completion(Routes.prompt(tokens, 1), SEED, 1)[0]);
        return batches;
    }

    /** A head widens its window after the first merged batches, unless a tail splits them again. */
    @ParameterizedTest
    @CsvSource({
        "0, 128, 2000, 0",
        "1, 128, 500, 3",
        "1, 128, 2000, 3",
        "1, 512, 2000, 3",
        "2, 128, 2000, 3",
        "1, 128, 8000, 16",
        "1, 512, 8000, 0",
        "2, 128, 8000, 2",
        "2, 512, 8000, 0"
    })
    void aPromptTakesFewMoreBatchesThanInLlamaServer(
            int stage, int otherRows, int tokens, int extraBatches) {
        int serverBatches = Math.ceilDiv(tokens, ModelFootprint.GPU_ROWS);
        assertThat(batches(stage, true, otherRows, tokens))
                .hasSizeLessThanOrEqualTo(serverBatches + extraBatches);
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
                        return 1_000;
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
        assertThat(uploads).hasSizeBetween(1, 4);
    }

    @Test
    void otherStagesKeepChunksApartToFillThePipeline() {
        assertThat(batches(1, false, CPU_ROWS, 2000)).hasSizeGreaterThan(30);
    }
}
