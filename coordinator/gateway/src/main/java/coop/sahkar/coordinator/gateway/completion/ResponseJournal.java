package coop.sahkar.coordinator.gateway.completion;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import com.google.common.base.Splitter;
import com.google.common.primitives.Longs;
import java.io.IOException;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps {@link RecentResponses} across a restart, with a line for each. The responses of an hour
 * replace those of the hour before the last, in one of two files. Lines are not synced, so a power
 * cut loses the newest. Not thread-safe.
 */
final class ResponseJournal {
    private static final Logger LOG = LoggerFactory.getLogger(ResponseJournal.class);
    private static final long HOUR_MILLIS = Duration.ofHours(1).toMillis();

    /** Later responses of the same hour are not written. */
    private static final long MAX_FILE_BYTES = 32 << 20;

    /** A response, by hashes of its caller and of its id. */
    record Entry(long atMillis, String caller, String response, List<String> donors) {
        private static final String END = ".";

        String line() {
            String encoded =
                    donors.stream()
                            .map(donor -> URLEncoder.encode(donor, StandardCharsets.UTF_8))
                            .collect(Collectors.joining(","));
            return "\n" + String.join(" ", Long.toString(atMillis), caller, response, encoded, END);
        }

        /** Empty for a line that a crash has cut off. */
        static Optional<Entry> parse(String line) {
            List<String> fields = Splitter.on(' ').splitToList(line);
            return Optional.ofNullable(Longs.tryParse(fields.getFirst()))
                    .filter(_ -> fields.size() == 5 && fields.getLast().equals(END))
                    .map(atMillis ->
                            new Entry(
                                    atMillis,
                                    fields.get(1),
                                    fields.get(2),
                                    Splitter.on(',')
                                            .splitToStream(fields.get(3))
                                            .map(one ->
                                                    URLDecoder.decode(one, StandardCharsets.UTF_8))
                                            .toList()));
        }
    }

    private final Path base;

    /** The hour whose responses each file has. */
    private final long[] hours = new long[2];

    /** The files' names are {@code base} with a number. */
    ResponseJournal(Path base) {
        this.base = base;
    }

    private Path file(long hour) {
        return base.resolveSibling(base.getFileName() + "." + hour % 2);
    }

    /** Returns the entries of the last hour, oldest first, and deletes a file that has none. */
    List<Entry> read(long nowMillis) {
        List<Entry> recent = new ArrayList<>();
        for (long hour = nowMillis / HOUR_MILLIS - 1; hour <= nowMillis / HOUR_MILLIS; hour++) {
            try {
                List<Entry> entries =
                        Files.readAllLines(file(hour), ISO_8859_1).stream()
                                .flatMap(line -> Entry.parse(line).stream())
                                .filter(entry -> nowMillis - entry.atMillis < HOUR_MILLIS)
                                .toList();
                recent.addAll(entries);
                hours[(int) (hour % 2)] = hour;
                if (entries.isEmpty()) {
                    Files.delete(file(hour));
                }
            } catch (NoSuchFileException _) {
                // There was no response.
            } catch (IOException | IllegalArgumentException e) {
                LOG.info("Responses from before this start cannot be reported: {}", e.toString());
            }
        }
        return recent;
    }

    void append(Entry entry) {
        long hour = entry.atMillis / HOUR_MILLIS;
        Path file = file(hour);
        try {
            if (hours[(int) (hour % 2)] != hour) {
                hours[(int) (hour % 2)] = hour;
                Files.deleteIfExists(file);
            }
            if (file.toFile().length() < MAX_FILE_BYTES) {
                Files.writeString(file, entry.line(), ISO_8859_1, CREATE, APPEND);
            }
        } catch (IOException e) {
            LOG.debug("a response's donors are not saved: {}", e.toString());
        }
    }
}
