package coop.sahkar.deploy.cli.support;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;

/**
 * Throttles a repeating message with exponential backoff: it passes the first time, then after 10,
 * 20, 40 minutes and so on, at least once a day. A message that has not occurred for ten minutes
 * starts over.
 */
public final class MessageThrottle {
    private static final long INITIAL_INTERVAL_MILLIS = Duration.ofMinutes(10).toMillis();
    private static final long MAX_INTERVAL_MILLIS = Duration.ofDays(1).toMillis();
    private static final int MAX_ENTRIES = 100;

    /** When a message first occurred, was last let through, and last occurred. */
    private record Occurrence(long firstSeenMillis, long lastReportedMillis, long lastSeenMillis) {}

    private final Map<String, Occurrence> occurrences = new LinkedHashMap<>();

    /**
     * Records an occurrence and decides whether to report it.
     *
     * @param nowMillis the time from any monotonic clock
     * @return how long the condition has lasted (zero the first time); empty if the message is
     *     suppressed
     */
    public synchronized Optional<Duration> tryReport(String message, long nowMillis) {
        Occurrence previous = occurrences.remove(message);
        if (previous == null || nowMillis - previous.lastSeenMillis >= INITIAL_INTERVAL_MILLIS) {
            remember(message, new Occurrence(nowMillis, nowMillis, nowMillis));
            return Optional.of(Duration.ZERO);
        }
        long interval =
                Math.clamp(
                        previous.lastReportedMillis - previous.firstSeenMillis,
                        INITIAL_INTERVAL_MILLIS,
                        MAX_INTERVAL_MILLIS);
        boolean due = nowMillis - previous.lastReportedMillis >= interval;
        long reportedMillis = due ? nowMillis : previous.lastReportedMillis;
        remember(message, new Occurrence(previous.firstSeenMillis, reportedMillis, nowMillis));
        return due
                ? Optional.of(Duration.ofMillis(nowMillis - previous.firstSeenMillis))
                : Optional.empty();
    }

    private void remember(String message, Occurrence occurrence) {
        occurrences.put(message, occurrence);
        if (occurrences.size() > MAX_ENTRIES) {
            occurrences.remove(occurrences.keySet().iterator().next());
        }
    }
}
