package coop.sahkar.deploy.lab.simulate;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.testing.FootprintFixture;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class DonorDiskTest {
    private static final long GB = 1_000_000_000;
    private static final ModelFootprint MODEL =
            FootprintFixture.of(
                    Collections.nCopies(20, GB), 0, 0, false, 0, 1, ShardBuffers.of(1, 1, 1));

    private final DonorDisk disk = new DonorDisk(10 * GB, GB);

    @Test
    void aMovedBoundaryDownloadsOnlyTheMovedLayers() {
        store(0, 6);
        store(1, 8);
        assertThat(disk.downloadedBytes()).isEqualTo(8 * GB);
        assertThat(spans()).containsExactly(new Span(1, 8));
    }

    @Test
    void theLeastRecentlyUsedShardIsEvictedWhenItsSpaceIsNeeded() {
        store(0, 5);
        store(5, 10);
        store(0, 5);
        assertThat(spans()).hasSize(2);
        store(10, 12);
        assertThat(spans()).containsExactly(new Span(0, 5), new Span(10, 12));
        assertThat(disk.downloadedBytes()).isEqualTo(12 * GB);
    }

    @Test
    void aShardThatDoesNotFitBesidePinnedOnesEvictsNothing() {
        store(0, 5);
        store(5, 7);
        assertThat(disk.reserve(key(10, 16), MODEL, Set.of(key(0, 5)), List.of())).isFalse();
        assertThat(spans()).hasSize(2);
    }

    private void store(int first, int end) {
        assertThat(disk.reserve(key(first, end), MODEL, Set.of(), List.of())).isTrue();
        disk.fetch(key(first, end), MODEL, 60);
    }

    private List<Span> spans() {
        return disk.completeShards().stream().map(HeldShard::span).toList();
    }

    private static ShardKey key(int first, int end) {
        return new ShardKey("model@" + "0".repeat(64), new Span(first, end));
    }
}
