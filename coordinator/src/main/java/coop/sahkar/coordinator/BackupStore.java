package coop.sahkar.coordinator;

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
 * Copies of what the coordinators share in a folder, one a day, of which the last seven stay. Other
 * files there are left alone.
 */
public final class BackupStore {
    /** So often one is made. */
    public static final long EVERY_MILLIS = TimeUnit.DAYS.toMillis(1);

    static final int KEPT = 7;

    private static final String BEGIN = "pool-";
    private static final String END = ".backup";
    private static final DateTimeFormatter TIME =
            DateTimeFormatter.ofPattern("yyyyMMdd'T'HHmmss'Z'").withZone(ZoneOffset.UTC);

    private final Path folder;

    /** Those in a folder, which is made with the first. */
    public BackupStore(Path folder) {
        this.folder = folder;
    }

    /** When the newest was made, in Unix time; empty if there is none. */
    public Optional<Instant> newest() throws IOException {
        List<Path> all = all();
        return all.isEmpty() ? Optional.empty() : made(all.getLast());
    }

    /** Whether it is time for the next. One from the future, before a clock was set, counts not. */
    boolean due(long nowMillis) throws IOException {
        long newest = newest().map(Instant::toEpochMilli).orElse(Long.MIN_VALUE);
        return newest > nowMillis || nowMillis - EVERY_MILLIS >= newest;
    }

    /** Keeps one more, and then as many as are kept. */
    Path keep(byte[] content, long nowMillis) throws IOException {
        Files.createDirectories(folder);
        Path file = folder.resolve(BEGIN + TIME.format(Instant.ofEpochMilli(nowMillis)) + END);
        AtomicFiles.write(file, content);
        List<Path> all = all().stream().filter(one -> !one.equals(file)).toList();
        for (Path old : all.subList(0, Math.max(0, all.size() - KEPT + 1))) {
            Files.deleteIfExists(old);
        }
        return file;
    }

    /** By age, the oldest first. */
    private List<Path> all() throws IOException {
        if (!Files.isDirectory(folder)) {
            return List.of();
        }
        try (Stream<Path> files = Files.list(folder)) {
            return files.filter(file -> made(file).isPresent()).sorted().toList();
        }
    }

    private static Optional<Instant> made(Path file) {
        String name = file.getFileName().toString();
        if (!name.startsWith(BEGIN) || !name.endsWith(END)) {
            return Optional.empty();
        }
        String time = name.substring(BEGIN.length(), name.length() - END.length());
        try {
            return Optional.of(Instant.from(TIME.parse(time)));
        } catch (DateTimeException e) {
            return Optional.empty();
        }
    }
}
