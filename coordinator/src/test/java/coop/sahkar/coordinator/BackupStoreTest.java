package coop.sahkar.coordinator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.log.SegmentStore;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.governance.record.SegmentSource;
import coop.sahkar.proto.time.Time;
import coop.sahkar.testing.ManualTime;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BackupStoreTest {
    @TempDir private Path directory = Path.of("");
    private final ManualTime time = new ManualTime(Instant.parse("2026-03-01T12:00:00Z"), 1);

    @Test
    void writesDailyAndKeepsTheLastSeven() throws IOException {
        Files.writeString(Files.createDirectories(folder()).resolve("pool-notes.backup"), "mine");
        List<Integer> written = new ArrayList<>();
        try (BackupLoop loop = loop("", written, time)) {
            for (int hour = 0; hour < 10 * 24; hour++) {
                loop.tick();
                time.jump(Duration.ofHours(1));
            }
        }
        assertThat(written).hasSize(10);
        assertThat(names())
                .hasSize(BackupStore.MAX_BACKUPS + 1)
                .contains("pool-notes.backup", "pool-20260310T120000Z.backup")
                .doesNotContain("pool-20260303T120000Z.backup");
        assertThat(new BackupStore(folder()).newest())
                .contains(Instant.parse("2026-03-10T12:00:00Z"));
    }

    @Test
    void backupsArePrivateAlsoThoseOfEarlierReleases() throws IOException {
        try (BackupLoop loop = loop("", new ArrayList<>(), time)) {
            loop.tick();
        }
        Path backup = folder().resolve(names().getFirst());
        assertThat(mode(folder())).isEqualTo("rwx------");
        assertThat(mode(backup)).isEqualTo("rw-------");

        Files.setPosixFilePermissions(backup, PosixFilePermissions.fromString("rw-r--r--"));
        loop("", new ArrayList<>(), time).start().close();

        assertThat(mode(backup)).isEqualTo("rw-------");
    }

    private static String mode(Path path) throws IOException {
        return PosixFilePermissions.toString(Files.getPosixFilePermissions(path));
    }

    @Test
    void clockSetBackDoesNotSuppressBackups() throws IOException {
        List<Integer> written = new ArrayList<>();
        try (BackupLoop loop = loop("", written, time)) {
            loop.tick();
        }
        Time setBack = new ManualTime(time.now().minus(Duration.ofHours(1_000)), 1);
        try (BackupLoop loop = loop("", written, setBack)) {
            loop.tick();
            assertThat(written).hasSize(2);
        }
    }

    @Test
    void aCommandIsGivenTheFile() throws IOException {
        Path copy = directory.resolve("copy");
        Path name = directory.resolve("name");
        String command = "cat > %s; echo \"$SAHKAR_BACKUP\" > %s".formatted(copy, name);
        try (BackupLoop loop = loop(command, new ArrayList<>(), time)) {
            loop.tick();
        }
        assertThat(PoolBackup.read(Files.readAllBytes(copy))).isEqualTo(PoolState.EMPTY);
        assertThat(Path.of(Files.readString(name).strip())).hasSameBinaryContentAs(copy);
    }

    @Test
    void retriesAFailedWrite() throws IOException {
        Files.writeString(folder(), "in the way");
        List<Integer> written = new ArrayList<>();
        try (BackupLoop loop = loop("", written, time)) {
            loop.tick();
            Files.delete(folder());
            loop.tick();
            assertThat(names()).hasSize(1);
        }
    }

    @Test
    void deletesOldBackupsInsteadOfFillingTheDisk() throws IOException {
        AtomicInteger maxFiles = new AtomicInteger(3);
        BackupStore store =
                new BackupStore(
                        folder(),
                        () ->
                                Objects.requireNonNull(folder().toFile().list()).length
                                                < maxFiles.get()
                                        ? Long.MAX_VALUE
                                        : SegmentStore.RESERVED_BYTES);
        for (int second = 1; second <= 5; second++) {
            store.save(new PoolBackup(PoolState.EMPTY, second * 1_000L), SegmentSource.NONE);
        }
        assertThat(names()).hasSize(3);

        maxFiles.set(1);
        assertThatThrownBy(() -> store.save(new PoolBackup(PoolState.EMPTY, 0), SegmentSource.NONE))
                .hasMessageContaining("choose another disk with --backup");
        assertThat(names()).containsExactly("pool-19700101T000005Z.backup");
    }

    @Test
    void anIncompleteBackupReplacesNoCompleteOne() throws IOException {
        FakeLog log = new FakeLog();
        log.raiseFeatureLevel();
        Path ran = directory.resolve("ran");
        try (BackupLoop loop =
                new BackupLoop(
                        new BackupStore(folder()),
                        "echo >> " + ran,
                        log,
                        SegmentSource.NONE,
                        time)) {
            loop.tick();
            log.propose(new Command.SealRecord(0, 1));
            for (int day = 0; day <= BackupStore.MAX_BACKUPS; day++) {
                time.jump(Duration.ofDays(1));
                loop.tick();
            }
        }
        assertThat(names())
                .containsExactlyInAnyOrder("pool-20260301T120000Z.backup", "incomplete.backup");
        assertThat(Files.readAllLines(ran)).hasSize(1);
    }

    private Path folder() {
        return directory.resolve("backups");
    }

    private BackupLoop loop(String command, List<Integer> written, Time time) {
        return new BackupLoop(
                new BackupStore(folder()),
                command,
                () -> {
                    written.add(written.size());
                    return PoolState.EMPTY;
                },
                SegmentSource.NONE,
                time);
    }

    private List<String> names() throws IOException {
        try (Stream<Path> files = Files.list(folder())) {
            return files.map(file -> file.getFileName().toString()).toList();
        }
    }
}
