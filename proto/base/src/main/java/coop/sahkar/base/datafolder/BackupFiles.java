package coop.sahkar.base.datafolder;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** The names of a coordinator's daily backups, which contain their creation times. */
public final class BackupFiles {
    private static final DateTimeFormatter NAME =
            DateTimeFormatter.ofPattern("'pool-'yyyyMMdd'T'HHmmss'Z.backup'")
                    .withZone(ZoneOffset.UTC);

    private BackupFiles() {}

    public static String name(Instant createdAt) {
        return NAME.format(createdAt);
    }

    /** Lists the backups in a directory, oldest first. */
    public static List<Path> list(Path directory) throws IOException {
        if (!Files.isDirectory(directory)) {
            return List.of();
        }
        try (Stream<Path> files = Files.list(directory)) {
            return files.filter(file -> createdAt(file).isPresent()).sorted().toList();
        }
    }

    /** Returns the creation time of the newest backup; empty if there is none. */
    public static Optional<Instant> newest(Path directory) throws IOException {
        List<Path> backups = list(directory);
        return backups.isEmpty() ? Optional.empty() : createdAt(backups.getLast());
    }

    private static Optional<Instant> createdAt(Path file) {
        try {
            return Optional.of(Instant.from(NAME.parse(file.getFileName().toString())));
        } catch (DateTimeException _) {
            return Optional.empty();
        }
    }
}
