package coop.sahkar.coordinator;

import coop.sahkar.coordinator.common.AtomicFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * A directory of daily backups of the replicated state; the last seven are retained. Other files in
 * it are left alone.
 */
public final class BackupStore {
    public static final long INTERVAL_MILLIS = TimeUnit.DAYS.toMillis(1);

    static final int MAX_BACKUPS = 7;

    private static final String FILE_PREFIX = "pool-";
    private static final String FILE_SUFFIX = ".backup";
    private static final DateTimeFormatter TIMESTAMP_FORMAT =
            DateTimeFormatter.ofPattern("yyyyMMdd'T'HHmmss'Z'").withZone(ZoneOffset.UTC);

    private final Path directory;

    /** Creates the store; the directory is created with the first backup. */
    public BackupStore(Path directory) {
        this.directory = directory;
    }

    /** Returns the creation time of the newest backup; empty if there is none. */
    public Optional<Instant> newest() throws IOException {
        List<Path> backups = list();
        return backups.isEmpty() ? Optional.empty() : createdAt(backups.getLast());
    }

    /**
     * Returns whether a backup is due. A backup dated in the future, from before a clock
     * correction, does not count.
     */
    boolean isDue(long nowMillis) throws IOException {
        long newest = newest().map(Instant::toEpochMilli).orElse(Long.MIN_VALUE);
        return newest > nowMillis || nowMillis - INTERVAL_MILLIS >= newest;
    }

    /** Writes a backup and deletes the oldest ones beyond the retention limit. */
    Path save(byte[] content, long nowMillis) throws IOException {
        Files.createDirectories(directory);
        Path file =
                directory.resolve(
                        FILE_PREFIX
                                + TIMESTAMP_FORMAT.format(Instant.ofEpochMilli(nowMillis))
                                + FILE_SUFFIX);
        AtomicFiles.write(file, content);
        List<Path> backups = list().stream().filter(other -> !other.equals(file)).toList();
        for (Path old : backups.subList(0, Math.max(0, backups.size() - MAX_BACKUPS + 1))) {
            Files.deleteIfExists(old);
        }
        return file;
    }

    /** Lists the backups, oldest first. */
    private List<Path> list() throws IOException {
        if (!Files.isDirectory(directory)) {
            return List.of();
        }
        try (Stream<Path> files = Files.list(directory)) {
            return files.filter(file -> createdAt(file).isPresent()).sorted().toList();
        }
    }

    private static Optional<Instant> createdAt(Path file) {
        String name = file.getFileName().toString();
        if (!name.startsWith(FILE_PREFIX) || !name.endsWith(FILE_SUFFIX)) {
            return Optional.empty();
        }
        String time = name.substring(FILE_PREFIX.length(), name.length() - FILE_SUFFIX.length());
        try {
            return Optional.of(Instant.from(TIMESTAMP_FORMAT.parse(time)));
        } catch (DateTimeException e) {
            return Optional.empty();
        }
    }
}
