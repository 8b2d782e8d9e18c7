package coop.sahkar.model.store.disk;

import coop.sahkar.base.files.AtomicFiles;
import java.io.BufferedWriter;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * An append-only log of how many bytes of each piece of a partial file have been downloaded. The
 * data is hashed again on resume, so appends need no fsync, and damaged lines are skipped.
 */
final class DownloadJournal implements AutoCloseable {
    private static final Pattern LINE =
            Pattern.compile("^(\\d{1,9}) (\\d{1,18})\n", Pattern.MULTILINE);

    private final BufferedWriter writer;

    private DownloadJournal(BufferedWriter writer) {
        this.writer = writer;
    }

    /** Returns the recorded byte count of each piece, by piece index. */
    static SortedMap<Integer, Long> read(Path path) throws IOException {
        SortedMap<Integer, Long> recorded = new TreeMap<>();
        try {
            Matcher line = LINE.matcher(Files.readString(path, StandardCharsets.ISO_8859_1));
            while (line.find()) {
                recorded.put(Integer.parseInt(line.group(1)), Long.parseLong(line.group(2)));
            }
        } catch (NoSuchFileException e) {
            return recorded;
        }
        return recorded;
    }

    /** Replaces the journal with one that holds the verified byte counts. */
    static DownloadJournal create(Path path, SortedMap<Integer, Long> verified) throws IOException {
        StringBuilder lines = new StringBuilder();
        verified.forEach((index, bytes) -> lines.append(line(index, bytes)));
        AtomicFiles.writeString(path, lines.toString());
        return new DownloadJournal(Files.newBufferedWriter(path, StandardOpenOption.APPEND));
    }

    private static String line(int index, long bytes) {
        return index + " " + bytes + "\n";
    }

    /** Records that {@code bytes} bytes of piece {@code index} are downloaded. */
    synchronized void append(int index, long bytes) throws IOException {
        writer.write(line(index, bytes));
        writer.flush();
    }

    @Override
    public synchronized void close() throws IOException {
        writer.close();
    }
}
