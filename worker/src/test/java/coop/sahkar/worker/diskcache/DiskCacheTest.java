package coop.sahkar.worker.diskcache;

import static coop.sahkar.worker.boundarylog.PrivateFile.PAGE_BYTES;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.store.disk.WriteBudget;
import coop.sahkar.worker.boundarylog.FakeDisk;
import coop.sahkar.worker.boundarylog.PrivateFile;
import coop.sahkar.worker.stage.KvDisk.KvFile;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DiskCacheTest {
    private final FakeDisk disk = new FakeDisk(0, 1);

    private static KvFile write(DiskCache cache, int pages) {
        KvFile file = Objects.requireNonNull(cache.create((long) pages * PAGE_BYTES, () -> {}));
        assertThat(file.append(MemorySegment.ofArray(new byte[pages * PAGE_BYTES]))).isTrue();
        return file;
    }

    @Test
    void partsAreReadBackAndEveryPageIsProgress(@TempDir Path folder) {
        DiskCache cache =
                new DiskCache(
                        () -> PrivateFile.create(folder),
                        () -> 1L << 40,
                        1L << 30,
                        new WriteBudget());
        cache.setEnabled(true);
        AtomicInteger progress = new AtomicInteger();
        List<byte[]> parts = List.of(new byte[2 * PAGE_BYTES + 1], new byte[7]);
        parts.forEach(new Random(1)::nextBytes);
        try (KvFile file = Objects.requireNonNull(cache.create(1, progress::incrementAndGet))) {
            parts.forEach(part -> assertThat(file.append(MemorySegment.ofArray(part))).isTrue());
            for (int i = 0; i < parts.size(); i++) {
                byte[] read = new byte[parts.get(i).length];
                assertThat(file.read(i, MemorySegment.ofArray(read))).isTrue();
                assertThat(read).isEqualTo(parts.get(i));
            }
        }
        assertThat(progress).hasValue(2 * 4);
        long bytes = 2L * PAGE_BYTES + 8;
        assertThat(cache.stats()).isEqualTo(new DiskCache.Stats(0, 1L << 30, bytes, bytes, 0, 0));
    }

    @Test
    void aFullBudgetEvictsTheOldestFileButNotForOneThatCannotFit() {
        DiskCache cache = disk.cache(4L * PAGE_BYTES);
        List<KvFile> files = List.of(write(cache, 2), write(cache, 2), write(cache, 1));
        assertThat(cache.create(4L * PAGE_BYTES + 1, () -> {})).isNull();
        assertThat(files).extracting(KvFile::isDeleted).containsExactly(true, false, false);
        assertThat(cache.stats().usedBytes()).isEqualTo(3L * PAGE_BYTES);
        assertThat(cache.stats().evictions()).isEqualTo(1);
    }

    @Test
    void theCacheLeavesFreeSpace() {
        long size = DiskCache.MIN_FREE_BYTES + 2L * PAGE_BYTES;
        DiskCache cache =
                new DiskCache(
                        disk::createFile, () -> size - disk.size(), 1L << 30, new WriteBudget());
        cache.setEnabled(true);
        List<KvFile> files = List.of(write(cache, 1), write(cache, 1), write(cache, 1));
        assertThat(files).extracting(KvFile::isDeleted).containsExactly(true, false, false);
    }

    @Test
    void nothingIsWrittenWithoutThePolicyOrABudget(@TempDir Path folder) throws IOException {
        Path leftover = Files.writeString(folder.resolve("rows-1"), "left by a crash");
        assertThat(DiskCache.open(folder, 1L << 30, new WriteBudget()).create(1, () -> {}))
                .isNull();
        assertThat(leftover).doesNotExist();
        assertThat(disk.cache(0).create(0, () -> {})).isNull();
    }

    @Test
    void theSpaceThatAnotherProgramTakesIsGivenBackRedundantFilesFirst() {
        AtomicLong size = new AtomicLong(DiskCache.MIN_FREE_BYTES + 3L * PAGE_BYTES);
        DiskCache cache =
                new DiskCache(
                        disk::createFile, () -> size.get() - disk.size(), 1L << 30, disk.writes);
        cache.setEnabled(true);
        List<KvFile> files = List.of(write(cache, 1), write(cache, 1), write(cache, 1));
        files.getLast().markRedundant();
        size.addAndGet(-2L * PAGE_BYTES);
        cache.trim();
        assertThat(files).extracting(KvFile::isDeleted).containsExactly(true, false, true);
    }

    @Test
    void aFreedPartsPagesAreUsedAgainUntilTheDaysWritesAreUsedUp() {
        disk.writes.setLimit(OptionalLong.of(8L * PAGE_BYTES));
        DiskCache cache = disk.cache(1L << 30);
        KvFile file = write(cache, 2);
        file.free(0);
        assertThat(file.extend(2L * PAGE_BYTES)).isTrue();
        assertThat(file.append(MemorySegment.ofArray(new byte[2 * PAGE_BYTES]))).isTrue();
        assertThat(disk.size()).isEqualTo(2 * PAGE_BYTES);

        assertThat(file.extend(1)).isFalse();
        assertThat(cache.create(1, () -> {})).isNull();
        assertThat(file.isDeleted()).isFalse();
    }
}
