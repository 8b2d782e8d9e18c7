package coop.sahkar.worker.engine.batch;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Limits;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class BatchPolicyTest {
    private final BatchPolicy policy = BatchPolicy.DEFAULT;

    @ParameterizedTest
    @CsvSource({
        "0, 3, 1",
        "1, 3, 1",
        "3, 3, 1",
        "4, 3, 2",
        "10, 3, 4",
        "3, 1, 3",
        "15, 1, 15",
        "7, 2, 4"
    })
    void decodeRowsAreSplitSoThatEveryStageHasABatch(int decoding, int stages, int rows) {
        assertThat(policy.decodeShare(decoding, stages)).isEqualTo(rows);
    }

    @ParameterizedTest
    @CsvSource({"5, 2, 4", "8, 3, 4", "16, 3, 4", "19, 3, 8", "22, 3, 8", "64, 3, 20", "11, 2, 4"})
    void sharesAboveTwoAreAlignedForTheKernels(int decoding, int stages, int rows) {
        assertThat(policy.decodeShare(decoding, stages)).isEqualTo(rows);
    }

    @ParameterizedTest
    @CsvSource({"3, 3, 1", "8, 3, 4", "16, 3, 8", "22, 3, 12", "16, 2, 8", "16, 1, 16", "30, 5, 8"})
    void widerSharesStillMakeTwoBatchesOrMore(int decoding, int stages, int rows) {
        assertThat(policy.wideShare(decoding, stages)).isEqualTo(rows);
    }

    @ParameterizedTest
    @CsvSource({"1, 128", "2, 16", "3, 16"})
    void promptsAreBatchedOnlyIfNoOtherStageWaits(int stages, int rows) {
        assertThat(policy.enoughPrefillRows(stages)).isEqualTo(rows);
    }

    @ParameterizedTest
    @CsvSource({"512, false, 512", "512, true, 448", "64, true, 48", "2, true, 1", "1, true, 1"})
    void decodeRowsLeaveRoomForPromptsThatWait(int maxRows, boolean prefill, int rows) {
        assertThat(policy.decodeRows(maxRows, prefill)).isEqualTo(rows);
    }

    @ParameterizedTest
    @CsvSource({"512, 0, 128", "512, 1, 64", "512, 500, 12", "64, 10, 54", "16, 16, 0"})
    void prefillTakesAtMostOneChunkEvenInAnEmptyBatch(int maxRows, int decodes, int rows) {
        assertThat(policy.prefillRows(maxRows, decodes)).isEqualTo(rows);
    }

    @ParameterizedTest
    @CsvSource({
        "512, 0, 1, 128",
        "10, 0, 3, 16",
        "65, 0, 3, 16",
        "390, 0, 2, 32",
        "5000, 0, 3, 128"
    })
    void aPromptIsChunkedToFillThePipeline(int prompt, int held, int stages, int rows) {
        assertThat(policy.chunkRows(prompt, held, stages)).isEqualTo(rows);
    }

    @ParameterizedTest
    @CsvSource({"900, 0, 3, 64", "100, 2000, 3, 64", "2000, 0, 3, 64", "900, 0, 20, 64"})
    void atLongContextNoChunkIsTooShortForAttention(int prompt, int held, int stages, int rows) {
        assertThat(policy.chunkRows(prompt, held, stages)).isEqualTo(rows);
    }

    @Test
    void aFewNewTokensAtLongContextAreStillAShortChunk() {
        assertThat(policy.chunkRows(20, 2000, 3)).isEqualTo(16);
    }

    @Test
    void aChunkFitsAFrameAtEveryWidth() {
        long bytes = (long) policy.maxChunkRows() * Limits.MAX_WIDTH * Float.BYTES;
        assertThat(bytes).isLessThanOrEqualTo(Limits.MAX_FRAME_BYTES);
        assertThat(policy.maxChunkRows()).isLessThanOrEqualTo(Limits.MAX_FRAME_POSITIONS);
    }
}
