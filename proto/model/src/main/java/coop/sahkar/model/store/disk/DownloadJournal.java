package coop.sahkar.model.store.disk;

import java.io.BufferedWriter;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * An append-only log of how many bytes of each piece of a partial file have been downloaded. The
 * data is hashed again on resume, so the journal needs no fsync.
 */
final class DownloadJournal implements AutoCloseable {
    private final BufferedWriter writer;

    private DownloadJournal(BufferedWriter writer) {
        this.writer = writer;
    }

    /** Returns the recorded byte count of each piece, by piece index. */
    static SortedMap<Integer, Long> read(Path path) throws IOException {
        SortedMap<Integer, Long> recorded = new TreeMap<>();
        try {
            for (String line : Files.readAllLines(path, StandardCharsets.ISO_8859_1)) {
                String[] fields = line.split(" ", 3);
                if (fields.length == 2) {
                    recorded.put(Integer.parseInt(fields[0]), Long.parseLong(fields[1]));
                }
            }
        } catch (NoSuchFileException | NumberFormatException e) {
            return recorded;
        }
        return recorded;
    }

    /** Replaces the journal with one that holds the verified byte counts. */
    static DownloadJournal create(Path path, SortedMap<Integer, Long> verified) throws IOException {
        DownloadJournal journal =
                new DownloadJournal(
                        Files.newBufferedWriter(
                                path,
                                StandardCharsets.ISO_8859_1,
                                StandardOpenOption.CREATE,
                                StandardOpenOption.TRUNCATE_EXISTING,
                                StandardOpenOption.WRITE));
        for (var entry : verified.entrySet()) {
            journal.append(entry.getKey(), entry.getValue());
        }
        return journal;
    }

    /** Records that {@code bytes} bytes of piece {@code index} are downloaded. */
    synchronized void append(int index, long bytes) throws IOException {
        writer.write(index + " " + bytes + "\n");
        writer.flush();
    }

    @Override
    public synchronized void close() throws IOException {
        writer.close();
    }
}
