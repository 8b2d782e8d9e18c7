package coop.sahkar.coordinator.relay;

import coop.sahkar.proto.Problem;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.util.EnumMap;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.LongSupplier;

/**
 * Counts a coordinator's relayed bytes in each calendar month, and decides what its budget still
 * allows. Downloads get only what the rest of the month's tokens are not expected to need.
 * Thread-safe.
 */
public final class RelayBudget {
    /** Tokens are expected to take at least this share of a month's budget. */
    private static final double MIN_TOKEN_SHARE = 0.5;

    /** A rate is not extrapolated from less than this share of a month. */
    private static final double MIN_ELAPSED_SHARE = 0.1;

    private static final String MONTH = "month";

    /** What a tunnel carries. */
    public enum Kind {
        /** Hidden states. */
        TOKENS,
        /** This coordinator's own calls, which are never refused. */
        REQUESTS,
        DOWNLOADS
    }

    private final LongSupplier unixMillis;
    private final Map<Kind, Long> bytes = new EnumMap<>(Kind.class);
    private long monthlyBytes;
    private long startMillis;
    private long endMillis;

    RelayBudget(LongSupplier unixMillis) {
        this.unixMillis = unixMillis;
    }

    /** Sets the budget; 0 for none. */
    public synchronized void setMonthlyBytes(long budget) {
        monthlyBytes = budget;
    }

    synchronized void add(Kind kind, long count) {
        followMonth();
        bytes.merge(kind, count, Long::sum);
    }

    /** Returns why no more bytes of this kind are relayed now; empty if they are. */
    public synchronized Optional<Problem> refusal(Kind kind) {
        long serving = used(Kind.TOKENS) + used(Kind.REQUESTS);
        double elapsed =
                (double) (unixMillis.getAsLong() - startMillis) / (endMillis - startMillis);
        double expected =
                Math.max(
                        MIN_TOKEN_SHARE * monthlyBytes,
                        serving / Math.max(MIN_ELAPSED_SHARE, elapsed));
        long reserved = kind == Kind.DOWNLOADS ? (long) (expected * (1 - elapsed)) : 0;
        if (monthlyBytes == 0
                || kind == Kind.REQUESTS
                || serving + used(Kind.DOWNLOADS) + reserved < monthlyBytes) {
            return Optional.empty();
        }
        return Optional.of(
                Problem.of(
                        Problem.Kind.OVERLOADED,
                        "The relay's monthly budget has no room for more %s; open a port on the worker, or ask the operator to raise --relay-budget."
                                .formatted(kind.name().toLowerCase(Locale.ROOT))));
    }

    public synchronized long monthlyBytes() {
        return monthlyBytes;
    }

    /** Returns the counts for {@link #restore}. */
    public synchronized SortedMap<String, Long> export() {
        SortedMap<String, Long> saved = new TreeMap<>();
        bytes.forEach((kind, count) -> saved.put(kind.name(), count));
        if (!saved.isEmpty()) {
            saved.put(MONTH, startMillis);
        }
        return saved;
    }

    /** Adds saved counts, if they are this month's. */
    public synchronized void restore(Map<String, Long> saved) {
        followMonth();
        if (saved.getOrDefault(MONTH, 0L) == startMillis) {
            for (Kind kind : Kind.values()) {
                add(kind, Math.max(0, saved.getOrDefault(kind.name(), 0L)));
            }
        }
    }

    public synchronized long used(Kind kind) {
        followMonth();
        return bytes.getOrDefault(kind, 0L);
    }

    private void followMonth() {
        long now = unixMillis.getAsLong();
        if (now < startMillis || now >= endMillis) {
            ZonedDateTime start =
                    LocalDate.ofInstant(Instant.ofEpochMilli(now), ZoneOffset.UTC)
                            .withDayOfMonth(1)
                            .atStartOfDay(ZoneOffset.UTC);
            startMillis = start.toInstant().toEpochMilli();
            endMillis = start.plusMonths(1).toInstant().toEpochMilli();
            bytes.clear();
        }
    }
}
