package coop.sahkar.coordinator.liveness;

import coop.sahkar.proto.Limits;
import java.util.Arrays;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Latencies between workers, as they measured them. Soft state: a measurement expires after {@link
 * #TTL_MILLIS}.
 *
 * <p>A pair that neither side has measured is estimated as the sum of both workers' median
 * latencies. That overestimates close neighbors, so measured pairs are preferred to unknown ones. A
 * worker without measurements is assumed to have a median of {@link #DEFAULT_MEDIAN_MICROS}.
 *
 * <p>Thread-safe.
 */
public final class LatencyTable {
    /** The latency value that marks an unreachable peer. */
    public static final int UNREACHABLE = 0;

    /** Workers measure several times within this period. */
    static final long TTL_MILLIS = 60_000;

    /** Assumed for a worker without measurements; about half a continent. */
    static final int DEFAULT_MEDIAN_MICROS = 10_000;

    private static final long FLOOR_PERIOD_MILLIS = 10 * 60_000;

    private final Map<String, Row> rows = new ConcurrentHashMap<>();

    /** A link's lowest latency in one period, and in the period before. */
    private record Floor(long period, int micros, int earlierMicros) {
        Floor plus(Floor sample) {
            return sample.period == period
                    ? new Floor(period, Math.min(micros, sample.micros), earlierMicros)
                    : new Floor(sample.period, sample.micros, micros);
        }
    }

    private record Row(
            SortedMap<String, Integer> micros,
            Map<String, Integer> kinds,
            Map<String, Floor> floors,
            int medianMicros,
            long atMillis) {
        boolean isFresh(long nowMillis) {
            return nowMillis - atMillis < TTL_MILLIS;
        }
    }

    /**
     * The latency from one worker to another.
     *
     * @param micros one-way latency
     * @param measured true if either worker measured it, false for an estimate
     * @param reachable whether the sender's last attempt reached the receiver
     */
    public record PathLatency(long micros, boolean measured, boolean reachable) {}

    /**
     * Replaces a worker's measurements.
     *
     * @param micros one-way latency by peer id; {@link #UNREACHABLE} if the peer did not respond
     * @param kinds the number of each link's {@code LinkKind}, which is only displayed
     * @param isGuest the peers that the median leaves out, because a guest can delay its replies
     */
    public void onReport(
            String workerId,
            SortedMap<String, Integer> micros,
            Map<String, Integer> kinds,
            Predicate<String> isGuest,
            long nowMillis) {
        if (micros.size() > Limits.MAX_MEASURED_PEERS) {
            throw new IllegalArgumentException(
                    "a worker reported latencies to %d peers; the maximum is %d"
                            .formatted(micros.size(), Limits.MAX_MEASURED_PEERS));
        }
        Row previous = rows.get(workerId);
        Map<String, Floor> floors = new TreeMap<>(previous == null ? Map.of() : previous.floors());
        floors.keySet().removeIf(peer -> micros.getOrDefault(peer, UNREACHABLE) == UNREACHABLE);
        long period = Math.floorDiv(nowMillis, FLOOR_PERIOD_MILLIS);
        micros.forEach((peer, value) -> {
            if (value != UNREACHABLE) {
                floors.merge(peer, new Floor(period, value, value), Floor::plus);
            }
        });
        rows.put(
                workerId,
                new Row(
                        new TreeMap<>(micros),
                        Map.copyOf(kinds),
                        floors,
                        median(micros, isGuest),
                        nowMillis));
    }

    /** Drops a worker's measurements when its control stream ends. */
    public void remove(String workerId) {
        rows.remove(workerId);
    }

    /**
     * Returns a worker's latest one-way latencies in microseconds, by peer; empty if they have
     * expired.
     */
    public SortedMap<String, Integer> of(String workerId, long nowMillis) {
        Row row = rows.get(workerId);
        return row == null || !row.isFresh(nowMillis) ? new TreeMap<>() : row.micros();
    }

    /** Returns the number of a link's kind; 0 if none was reported. */
    public int kind(String from, String to) {
        Row row = rows.get(from);
        return row == null ? 0 : row.kinds().getOrDefault(to, 0);
    }

    /** True if the sender itself has a current measurement of this link. */
    public boolean hasMeasured(String from, String to, long nowMillis) {
        return measurement(rows.get(from), to, nowMillis) != null;
    }

    /** Returns the measured or estimated latency from one worker to another. */
    public PathLatency between(String from, String to, long nowMillis) {
        Row fromRow = rows.get(from);
        Row toRow = rows.get(to);
        Integer forward = measurement(fromRow, to, nowMillis);
        if (forward != null && forward == UNREACHABLE) {
            return new PathLatency(0, true, false);
        }
        Integer reverse = measurement(toRow, from, nowMillis);
        if (forward != null) {
            return new PathLatency(forward, true, true);
        }
        if (reverse != null && reverse != UNREACHABLE) {
            return new PathLatency(reverse, true, true);
        }
        return new PathLatency(
                (long) medianOrDefault(fromRow, nowMillis) + medianOrDefault(toRow, nowMillis),
                false,
                true);
    }

    /** Returns a link's lowest latency in the last 10 to 20 minutes, which no short load raises. */
    public long steadyMicros(String from, String to, long nowMillis) {
        Row row = rows.get(from);
        Floor floor = row == null ? null : row.floors().get(to);
        return floor == null
                ? between(from, to, nowMillis).micros()
                : Math.min(floor.micros(), floor.earlierMicros());
    }

    private static @Nullable Integer measurement(@Nullable Row row, String to, long nowMillis) {
        return row == null || !row.isFresh(nowMillis) ? null : row.micros().get(to);
    }

    private static int medianOrDefault(@Nullable Row row, long nowMillis) {
        return row == null || !row.isFresh(nowMillis) ? DEFAULT_MEDIAN_MICROS : row.medianMicros();
    }

    private static int median(Map<String, Integer> micros, Predicate<String> isGuest) {
        int[] known =
                micros.keySet().stream()
                        .filter(isGuest.negate())
                        .mapToInt(micros::get)
                        .filter(m -> m > 0)
                        .toArray();
        Arrays.sort(known);
        return known.length == 0 ? DEFAULT_MEDIAN_MICROS : known[known.length / 2];
    }
}
