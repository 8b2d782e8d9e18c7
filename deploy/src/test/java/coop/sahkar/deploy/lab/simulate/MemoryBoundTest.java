package coop.sahkar.deploy.lab.simulate;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.testing.FootprintFixture;
import java.util.Collections;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class MemoryBoundTest {
    private static final long GB = 1_000_000_000;

    /**
     * Four layers of 10 GB, with 1 GB of KV cache per 1,000 positions each, and an embedding of 5
     * GB.
     */
    private static final ModelFootprint MODEL =
            FootprintFixture.of(
                    Collections.nCopies(4, 10 * GB),
                    5 * GB,
                    0,
                    false,
                    0,
                    1_000_000,
                    ShardBuffers.of(1, 1, 1));

    @Test
    void theDonorsAreTriedInEveryOrder() {
        assertThat(fits(List.of(need(1_000)), 12, 23, 17)).isTrue();
    }

    @Test
    void enoughMemoryInAllDoesNotSufficeIfLayersDoNotFit() {
        assertThat(fits(List.of(need(1_000)), 21, 21, 21)).isFalse();
    }

    @Test
    void theKvCacheCounts() {
        assertThat(fits(List.of(need(1_000)), 50)).isTrue();
        assertThat(fits(List.of(need(2_000)), 50)).isFalse();
    }

    @Test
    void twoModelsShareADonor() {
        assertThat(fits(List.of(need(1_000), need(1_000)), 77, 23)).isTrue();
        assertThat(fits(List.of(need(1_000), need(1_000)), 70, 23)).isFalse();
    }

    private static MemoryBound.Need need(int positions) {
        return new MemoryBound.Need(MODEL, new Cuts(4, 1), positions);
    }

    private static boolean fits(List<MemoryBound.Need> needs, long... gigabytes) {
        return MemoryBound.fits(
                needs, LongStream.of(gigabytes).mapToObj(size -> size * GB).toList());
    }
}
