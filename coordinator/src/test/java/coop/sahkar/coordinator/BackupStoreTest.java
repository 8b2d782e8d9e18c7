package coop.sahkar.coordinator;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.time.Time;
import coop.sahkar.testing.ManualTime;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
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
        assertThat(Files.readAllBytes(copy)).containsExactly(1, 2, 3);
        assertThat(Path.of(Files.readString(name).strip())).hasBinaryContent(new byte[] {1, 2, 3});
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

    private Path folder() {
        return directory.resolve("backups");
    }

    private BackupLoop loop(String command, List<Integer> written, Time time) {
        return new BackupLoop(
                new BackupStore(folder()),
                command,
                () -> {
                    written.add(written.size());
                    return new byte[] {1, 2, 3};
                },
                time);
    }

    private List<String> names() throws IOException {
        try (Stream<Path> files = Files.list(folder())) {
            return files.map(file -> file.getFileName().toString()).toList();
        }
    }
}
