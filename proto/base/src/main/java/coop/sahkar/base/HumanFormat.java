package coop.sahkar.base;

import coop.sahkar.proto.Span;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.stream.Collectors;

/** Formats layer ranges and times for the terminal. */
public final class HumanFormat {
    private HumanFormat() {}

    /** Inclusive layer ranges, for example {@code 0-3, 6}; "none" for an empty list. */
    public static String blocks(List<Span> spans) {
        return spans.isEmpty()
                ? "none"
                : spans.stream().map(HumanFormat::blocks).collect(Collectors.joining(", "));
    }

    /** For example {@code 0-3}, or {@code 6} for one block. */
    public static String blocks(Span span) {
        return span.length() == 1
                ? String.valueOf(span.first())
                : span.first() + "-" + (span.end() - 1);
    }

    /** For example {@code 2026-05-01T12:00:00Z}, from Unix time. */
    public static String timestamp(long unixMillis) {
        return Instant.ofEpochMilli(unixMillis).truncatedTo(ChronoUnit.SECONDS).toString();
    }

    /** For example {@code 3 s}, {@code 5 min}, {@code 2 h}, {@code 3 days}. */
    public static String duration(long millis) {
        long seconds = millis / 1000;
        if (seconds < 120) {
            return seconds + " s";
        }
        if (seconds < 7200) {
            return seconds / 60 + " min";
        }
        return seconds < 172_800 ? seconds / 3600 + " h" : seconds / 86_400 + " days";
    }
}
