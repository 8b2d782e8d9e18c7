package coop.sahkar.deploy.terminal;

import coop.sahkar.proto.Span;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;

/** Formats sizes, layer ranges and times for the terminal. */
public final class HumanFormat {
    private static final String[] UNITS = {"B", "KiB", "MiB", "GiB", "TiB"};

    private HumanFormat() {}

    /** For example {@code 4.0 MiB}. */
    public static String bytes(long bytes) {
        double value = bytes;
        int unit = 0;
        while (value >= 1024 && unit < UNITS.length - 1) {
            value /= 1024;
            unit++;
        }
        return String.format(Locale.ROOT, unit == 0 ? "%.0f %s" : "%.1f %s", value, UNITS[unit]);
    }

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
