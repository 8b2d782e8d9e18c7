package coop.sahkar.coordinator.crash;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.base.datafolder.DamagedDataException;
import coop.sahkar.base.files.FileTrees;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.raft.RaftLogScenario;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests that a log with a torn tail recovers its complete entries, and that a corrupt log is
 * reported and left untouched.
 */
@Order(1)
class LogCorruptionTest {
    private static final int WORKERS = 3;
    private static final int TRUNCATIONS = 12;
    private static final int SECTOR_BYTES = 512;

    /** Enough commands to fill more than a sector. */
    private static final int LATER_WORKERS = 10;

    @TempDir private static Path captured = Path.of("");
    @TempDir private Path scratch = Path.of("");
    private Path killed = Path.of("");

    /**
     * Captures the files of a log that is killed after a few commands, the first of them in a
     * snapshot.
     */
    @BeforeAll
    static void kill() throws Exception {
        Path running = captured.resolve("running");
        try (RatisLog log = RaftLogScenario.open(running)) {
            RaftLogScenario.register(log, 1);
        }
        try (RatisLog log = RaftLogScenario.open(running)) {
            for (int i = 2; i <= WORKERS; i++) {
                RaftLogScenario.register(log, i);
            }
            CrashRunner.copy(running, captured.resolve("killed"));
            for (int i = 1; i <= LATER_WORKERS; i++) {
                RaftLogScenario.register(log, WORKERS + i);
            }
        }
    }

    @BeforeEach
    void copyFiles() throws IOException {
        killed = scratch.resolve("killed");
        CrashRunner.copy(captured.resolve("killed"), killed);
    }

    /** Each tear is in entries that were being appended when the power failed. */
    @Test
    void aTornWriteIsRepairedAndACopyKept() throws Exception {
        byte[] before = Files.readAllBytes(segment(killed));
        byte[] after = Files.readAllBytes(segment(captured.resolve("running")));
        int start = Arrays.mismatch(before, after);
        int sectorEnd = (start / SECTOR_BYTES + 1) * SECTOR_BYTES;
        byte[] reordered = Arrays.copyOf(after, before.length);
        Arrays.fill(reordered, start, sectorEnd, (byte) 0);
        byte[] garbage = before.clone();
        Arrays.fill(garbage, start, sectorEnd, (byte) 0xA5);
        byte[] shortened = Arrays.copyOf(after, start + 5);
        Map<String, byte[]> tears =
                Map.of(
                        "shortened",
                        shortened,
                        "zeros",
                        Arrays.copyOf(shortened, before.length),
                        "reordered",
                        reordered,
                        "garbage",
                        garbage);
        assertAllPass(
                List.copyOf(tears.entrySet()),
                tear -> {
                    Path torn = copyOfKilled(tear.getKey());
                    Files.write(segment(torn), tear.getValue());
                    assertOpensWhole(torn);
                    assertThat(Files.readAllBytes(file(torn, "torn-segment")))
                            .isEqualTo(tear.getValue());
                });
    }

    @Test
    void lostAcknowledgedEntriesAreReported() throws Exception {
        byte[] whole = Files.readAllBytes(segment(killed));
        int lastCommand = new String(whole, StandardCharsets.ISO_8859_1).indexOf("w00" + WORKERS);
        for (int i = 0; i <= TRUNCATIONS; i++) {
            byte[] kept = Arrays.copyOf(whole, lastCommand * i / TRUNCATIONS);
            Files.write(segment(killed), i % 2 == 0 ? Arrays.copyOf(kept, whole.length) : kept);
            assertRejected(killed, "were acknowledged");
        }
    }

    /** Ratis shortens a closed segment before it renames it. */
    @Test
    void aKillBetweenATruncationAndItsRenameIsRepaired() throws Exception {
        Path closed = file(killed, "log_0-.*");
        int last = Integer.parseInt(closed.getFileName().toString().substring("log_0-".length()));
        Files.delete(segment(killed));
        Files.write(
                file(killed, "applied-index"),
                ByteBuffer.allocate(2 * Long.BYTES).putLong(0).putLong(~0L).array());
        Files.move(closed, closed.resolveSibling("log_0-" + (last + 5)));

        try (RatisLog log = RaftLogScenario.open(killed)) {
            assertThat(log.state().workers()).hasSize(1);
        }
    }

    @Test
    void missingFilesAreReported() throws Exception {
        for (String name : List.of("log_inprogress.*", "raft-meta", "current", ".*md5")) {
            Path copy = copyOfKilled("missing-" + name.hashCode());
            FileTrees.delete(file(copy, name));
            assertRejected(copy, "is damaged");
        }
        Files.delete(file(killed, "log_0-.*"));
        FileTrees.delete(file(killed, "sm"));
        assertRejected(killed, "the snapshot or segment before entry");
    }

    @Test
    void corruptionIsReportedInTheDataOfAnOlderRelease() throws Exception {
        Files.delete(file(killed, "applied-index"));
        assertRejectsCorrupt(segment(killed));
    }

    @Test
    void lostRenamesOfASnapshotAndAVoteAreRepeated() throws Exception {
        Path snapshots = file(killed, "sm");
        Files.move(
                snapshots,
                Files.createDirectory(snapshots.resolveSibling("tmp")).resolve("snapshot-1"));
        Files.delete(file(killed, "log_0-.*"));
        Path vote = file(killed, "raft-meta");
        Files.writeString(vote.resolveSibling("raft-meta.tmp"), "term=7000\nvotedFor=c2\n");

        assertOpensWhole(killed);

        assertThat(vote).content().containsPattern("term=7[0-9]{3}\\R");
    }

    private Path copyOfKilled(String name) throws IOException {
        CrashRunner.copy(killed, scratch.resolve(name));
        return scratch.resolve(name);
    }

    private static void assertOpensWhole(Path folder) throws IOException {
        try (RatisLog log = RaftLogScenario.open(folder)) {
            assertThat(SnapshotCodec.write(log.state()))
                    .isEqualTo(SnapshotCodec.write(RaftLogScenario.stateAfter(WORKERS)));
            RaftLogScenario.register(log, WORKERS + 1);
        }
    }

    private static void assertRejected(Path folder, String reason) {
        assertThatThrownBy(() -> RaftLogScenario.open(folder).close())
                .isInstanceOf(LogUnavailableException.class)
                .hasCauseInstanceOf(DamagedDataException.class)
                .hasMessageContainingAll(folder.toString(), "cannot be opened", reason);
    }

    @Test
    void corruptEntryOrSnapshotIsReportedAndLeftUntouched() throws Exception {
        Path snapshot = file(killed, "snapshot[._0-9]+");
        assertAllPass(List.of(snapshot, segment(killed)), this::assertRejectsCorrupt);
    }

    private static <T> void assertAllPass(List<T> all, ParallelChecks.Check<T> check)
            throws Exception {
        try (ParallelChecks starts = new ParallelChecks(ParallelChecks.CONCURRENT_STARTS)) {
            assertThat(ParallelChecks.failures(starts.submit(all, check))).isEmpty();
        }
    }

    /** Flips a bit in the middle of the file and expects the log to refuse to open. */
    private void assertRejectsCorrupt(Path file) throws Exception {
        Path copy = copyOfKilled("damaged-" + file.getFileName());
        Path bad = copy.resolve(killed.relativize(file).toString());
        byte[] damaged = Files.readAllBytes(bad);
        damaged[usedBytes(damaged) / 2] ^= 0x20;
        Files.write(bad, damaged);
        assertRejected(copy, bad + " is damaged");
        assertThat(Files.readAllBytes(bad)).isEqualTo(damaged);
        Files.copy(file, bad, StandardCopyOption.REPLACE_EXISTING);
        assertOpensWhole(copy);
    }

    /** The length of the data before a segment's preallocated zeros. */
    private static int usedBytes(byte[] file) {
        int usedBytes = file.length;
        while (file[usedBytes - 1] == 0) {
            usedBytes--;
        }
        return usedBytes;
    }

    private static Path segment(Path folder) throws IOException {
        return file(folder, "log_inprogress.*");
    }

    private static Path file(Path folder, String name) throws IOException {
        try (Stream<Path> files = Files.walk(folder)) {
            return files.filter(file -> file.getFileName().toString().matches(name))
                    .findFirst()
                    .orElseThrow();
        }
    }
}
