package coop.sahkar.worker.boundarylog;

import static coop.sahkar.worker.boundarylog.BoundaryLogTest.ROW_BYTES;
import static coop.sahkar.worker.boundarylog.BoundaryLogTest.assertFramesIntact;
import static coop.sahkar.worker.boundarylog.BoundaryLogTest.frame;
import static coop.sahkar.worker.boundarylog.BoundaryLogTest.spans;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.stage.StageMessage.Frame;
import java.util.Arrays;
import java.util.List;
import java.util.OptionalLong;
import java.util.Random;
import org.junit.jupiter.api.Test;

class LogOnDiskTest {
    private static final int PAGE_ROWS = 3;
    private static final long ALL = Long.MAX_VALUE;

    private final FakeDisk disk = new FakeDisk(4, PAGE_ROWS * ROW_BYTES);
    private final LogStorage storage = LogStorage.withDisk(5 * ROW_BYTES, disk.disk);
    private final LogBudget budget = new LogBudget(storage);
    private final BoundaryLog log = new BoundaryLog(budget);

    private static void append(BoundaryLog log, int from, int to) {
        for (int position = from; position < to; position++) {
            log.append(frame(position, position + 1, true));
        }
    }

    private void assertRetained(int start, int end) {
        assertThat(log.start()).isEqualTo(start);
        assertThat(log.end()).isEqualTo(end);
        List<Frame> replayed = log.replayFrom(start, 7, 4, ALL);
        assertFramesIntact(replayed);
        assertThat(replayed.getFirst().firstPosition()).isEqualTo(start);
        assertThat(replayed.getLast().endPosition()).isEqualTo(end);
        assertThat(replayed).extracting(Frame::epoch).containsOnly(7);
        assertThat(replayed.getLast().wantToken()).isTrue();
    }

    @Test
    void theOldestPositionsSpillToDiskAndAreReadBack() {
        append(log, 0, 12);
        disk.settle();
        assertThat(log.bytes()).isLessThanOrEqualTo(5L * ROW_BYTES);
        assertRetained(0, 12);
        assertThat(disk.reads).isEqualTo(3);
        assertThat(spans(log.replayFrom(5, 1, 4, ALL))).containsExactly("5-9", "9-12");
    }

    @Test
    void unwrittenPagesAreReplayedFromMemory() {
        append(log, 0, 12);
        assertRetained(0, 12);
        assertThat(disk.reads).isZero();
    }

    @Test
    void theOldestPageIsEvictedWhenTheDiskIsFull() {
        for (int position = 0; position < 60; position++) {
            append(log, position, position + 1);
            disk.settle();
            assertThat(disk.size()).isLessThanOrEqualTo(4 * PAGE_ROWS * ROW_BYTES);
            assertThat(log.end() - log.start()).isGreaterThan(Math.min(position, 4 * PAGE_ROWS));
        }
        assertRetained(log.start(), 60);
        assertThat(disk.disk.freePages()).isZero();
    }

    @Test
    void aFrameIsSplitAtPageBoundaries() {
        log.append(frame(0, 10, true));
        disk.settle();
        assertRetained(0, 10);
        assertThat(log.bytes()).isEqualTo(4L * ROW_BYTES);
    }

    @Test
    void aRewindReachesTheDisk() {
        append(log, 0, 12);
        disk.settle();
        log.truncate(4);
        assertRetained(0, 4);
        append(log, 4, 12);
        disk.settle();
        assertRetained(0, 12);
        log.truncate(0);
        assertThat(log.start()).isZero();
        assertThat(log.end()).isZero();
        assertThat(disk.disk.freePages()).isEqualTo(4);
    }

    @Test
    void aCorruptPageLosesOlderPositionsAndKeepsNewerOnes() {
        append(log, 0, 14);
        disk.settle();
        FakeDisk.FakeFile file = disk.files.getFirst();
        file.bytes[4 * ROW_BYTES] ^= 1;
        assertThat(spans(log.replayFrom(0, 1, 16, ALL)))
                .as("up to the damage")
                .containsExactly("0-3");
        assertThat(log.replayFrom(0, 1, 16, ALL)).isEmpty();
        assertRetained(6, 14);
        file.bytes = Arrays.copyOf(file.bytes, file.bytes.length - 1);
        assertThat(log.replayFrom(6, 1, 16, ALL)).isEmpty();
        assertRetained(log.start(), 14);
        assertThat(log.start()).isGreaterThan(6);
    }

    @Test
    void aFailingDiskIsNoLongerUsed() {
        append(log, 0, 9);
        disk.settle();
        disk.full = true;
        append(log, 9, 15);
        disk.settle();
        int start = log.start();
        assertThat(start)
                .as("the failed write and all earlier positions are dropped")
                .isGreaterThanOrEqualTo(9);
        assertRetained(start, 15);
        disk.settle();
        disk.full = false;
        append(log, 15, 40);
        assertThat(disk.tasks).isEmpty();
        assertThat(log.bytes()).isLessThanOrEqualTo(5L * ROW_BYTES);
        assertRetained(log.start(), 40);
        log.close();
        disk.settle();
        assertThat(disk.files).isEmpty();
        assertThat(disk.disk.freePages()).isEqualTo(4);
    }

    @Test
    void aSlowDiskBoundsPendingWritesAndLosesNoPage() {
        FakeDisk slow = new FakeDisk(1000, ROW_BYTES);
        BoundaryLog many = new BoundaryLog(new LogBudget(LogStorage.withDisk(0, slow.disk)));
        int rows = 5 * LogDisk.MAX_PENDING_WRITES;
        many.append(frame(0, rows, true));
        assertThat(slow.tasks).hasSize(LogDisk.MAX_PENDING_WRITES);
        slow.settle();
        List<Frame> replayed = many.replayFrom(0, 1, rows, ALL);
        assertThat(spans(replayed)).containsExactly("0-" + rows);
        assertFramesIntact(replayed);
    }

    /** Returns a log of its own stage with this many full pages. */
    private static BoundaryLog onDisk(LogStorage shared, int pages, boolean idle) {
        BoundaryLog created = new BoundaryLog(new LogBudget(shared));
        created.append(frame(0, pages * PAGE_ROWS, true));
        created.setIdle(idle);
        return created;
    }

    @Test
    void aFullDiskEvictsWholeIdleLogsShortestFirstAndThenOneRunningLog() {
        FakeDisk ten = new FakeDisk(10, PAGE_ROWS * ROW_BYTES);
        LogStorage shared = LogStorage.withDisk(0, ten.disk);
        BoundaryLog longIdle = onDisk(shared, 3, true);
        BoundaryLog shortIdle = onDisk(shared, 2, true);
        BoundaryLog shortRunning = onDisk(shared, 2, false);
        BoundaryLog growing = onDisk(shared, 4, false);
        List<BoundaryLog> logs = List.of(longIdle, shortIdle, shortRunning, growing);
        assertThat(logs).extracting(BoundaryLog::start).containsExactly(0, 6, 0, 0);
        ten.settle();
        assertThat(ten.files).hasSize(3);

        growing.append(frame(12, 24, true));
        assertThat(logs).extracting(BoundaryLog::start).containsExactly(9, 6, 0, 0);
        growing.append(frame(24, 27, true));
        assertThat(logs).extracting(BoundaryLog::start).containsExactly(9, 6, 3, 0);
        assertFramesIntact(growing.replayFrom(0, 1, 4, ALL));

        logs.forEach(BoundaryLog::close);
        ten.settle();
        assertThat(ten.files).isEmpty();
        assertThat(ten.disk.freePages()).isEqualTo(10);
    }

    @Test
    void aReplayInSmallStepsReadsEachPageOnce() {
        append(log, 0, 12);
        disk.settle();
        for (int position = 0; position < 12; position++) {
            List<Frame> step = log.replayFrom(position, 1, 1, 1);
            assertThat(spans(step)).containsExactly(position + "-" + (position + 1));
            assertFramesIntact(step);
        }
        assertThat(disk.reads).isEqualTo(3);
    }

    @Test
    void aRowWiderThanAPageIsNotKept() {
        FakeDisk narrow = new FakeDisk(10, ROW_BYTES - 1);
        BoundaryLog wide =
                new BoundaryLog(new LogBudget(LogStorage.withDisk(2 * ROW_BYTES, narrow.disk)));
        append(wide, 0, 9);
        assertThat(wide.start()).isEqualTo(7);
    }

    /** Replay is correct after any sequence of appends, rewinds and replays. */
    @Test
    void replayedFramesMatchTheAppendedOnes() {
        for (int seed = 0; seed < 300; seed++) {
            Random random = new Random(seed);
            FakeDisk randomDisk =
                    new FakeDisk(random.nextInt(8), ROW_BYTES * (1 + random.nextInt(5)));
            LogStorage tiny =
                    LogStorage.withDisk((long) random.nextInt(10) * ROW_BYTES, randomDisk.disk);
            BoundaryLog fuzzed = new BoundaryLog(new LogBudget(tiny));
            for (int i = 0; i < 200; i++) {
                applyRandomOperation(random, randomDisk, fuzzed);
                assertThat(tiny.usedBytes()).isLessThanOrEqualTo(9L * ROW_BYTES);
            }
            fuzzed.close();
            randomDisk.settle();
            assertThat(randomDisk.files).isEmpty();
            assertThat(randomDisk.disk.freePages()).isEqualTo(randomDisk.pages);
        }
    }

    private static void applyRandomOperation(Random random, FakeDisk disk, BoundaryLog log) {
        switch (random.nextInt(8)) {
            case 0 -> log.truncate(random.nextInt(log.end() + 1));
            case 1 -> disk.full = random.nextInt(50) == 0;
            case 2, 3 -> {
                if (!disk.tasks.isEmpty()) {
                    disk.step();
                }
            }
            case 4 -> {
                int from = random.nextInt(log.end() + 1);
                int start = log.start();
                List<Frame> replayed = log.replayFrom(from, 1, 1 + random.nextInt(6), ALL);
                assertFramesIntact(replayed);
                if (from >= start && from < log.end() && !disk.full) {
                    assertThat(replayed.getFirst().firstPosition()).isEqualTo(from);
                    assertThat(replayed.getLast().endPosition()).isEqualTo(log.end());
                }
            }
            default -> {
                int rows = 1 + random.nextInt(6);
                log.append(frame(log.end(), log.end() + rows, random.nextBoolean()));
            }
        }
    }

    @Test
    void theDiskIsGivenBackWhileItsOwnerNeedsIt() {
        append(log, 0, 12);
        disk.settle();
        disk.spareBytes = -1;
        storage.trim();
        append(log, 12, 24);
        disk.settle();
        assertThat(disk.size()).isZero();

        disk.spareBytes = 0;
        storage.trim();
        append(log, 24, 30);
        disk.settle();
        assertThat(disk.size()).isPositive();
    }

    @Test
    void nothingIsWrittenBeyondTheDaysLimit() {
        disk.writes.setLimit(OptionalLong.of(4L * PAGE_ROWS * ROW_BYTES));
        append(log, 0, 30);
        assertThat(disk.writes.written().cacheBytes()).isEqualTo(2L * PAGE_ROWS * ROW_BYTES);
        assertRetained(27, 30);
    }
}
