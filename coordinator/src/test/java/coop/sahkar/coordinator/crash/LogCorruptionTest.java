package coop.sahkar.coordinator.crash;

import static java.nio.file.StandardOpenOption.WRITE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.raft.RaftLogScenario;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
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

    @TempDir private Path scratch = Path.of("");
    private Path killed = Path.of("");

    /**
     * Captures the files of a log that is killed after a few commands, the first of them in a
     * snapshot.
     */
    @BeforeEach
    void kill() throws Exception {
        Path running = scratch.resolve("running");
        killed = scratch.resolve("killed");
        try (RatisLog log = RaftLogScenario.open(running)) {
            RaftLogScenario.register(log, 1);
        }
        try (RatisLog log = RaftLogScenario.open(running)) {
            for (int i = 2; i <= WORKERS; i++) {
                RaftLogScenario.register(log, i);
            }
            CrashRunner.copy(running, killed);
        }
    }

    @Test
    void tornLastSegmentRecoversItsCompleteEntries() throws Exception {
        int bytes = usedBytes(Files.readAllBytes(segment(killed)));
        List<Integer> kept =
                IntStream.rangeClosed(0, TRUNCATIONS)
                        .mapToObj(i -> (bytes - 1) * i / TRUNCATIONS)
                        .toList();
        assertAllPass(kept, this::assertOpensTruncated);
    }

    private void assertOpensTruncated(int kept) throws Exception {
        Path torn = scratch.resolve("torn-" + kept);
        CrashRunner.copy(killed, torn);
        try (FileChannel file = FileChannel.open(segment(torn), WRITE)) {
            file.truncate(kept);
        }
        try (RatisLog log = RaftLogScenario.open(torn)) {
            int known = log.state().workers().size();
            assertThat(known).isBetween(1, WORKERS);
            assertThat(SnapshotCodec.write(log.state()))
                    .isEqualTo(SnapshotCodec.write(RaftLogScenario.stateAfter(known)));
            RaftLogScenario.register(log, known + 1);
        }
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
        Path copy = scratch.resolve("damaged-" + file.getFileName());
        CrashRunner.copy(killed, copy);
        Path bad = copy.resolve(killed.relativize(file).toString());
        byte[] damaged = Files.readAllBytes(bad);
        damaged[usedBytes(damaged) / 2] ^= 0x20;
        Files.write(bad, damaged);
        assertThatThrownBy(() -> RaftLogScenario.open(copy).close())
                .isInstanceOf(LogUnavailableException.class)
                .hasMessageContaining(copy.toString())
                .hasMessageContaining("cannot be opened")
                .hasMessageContaining("restore a copy");
        assertThat(Files.readAllBytes(bad)).isEqualTo(damaged);
        Files.copy(file, bad, StandardCopyOption.REPLACE_EXISTING);
        try (RatisLog log = RaftLogScenario.open(copy)) {
            assertThat(log.state().workers()).hasSize(WORKERS);
        }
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
