package coop.sahkar.governance.ledger;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Requests, tokens and queue lengths per minute, without their accounts: the pool's history, or
 * what one usage batch adds to it.
 *
 * @param minutes only those with activity, by minutes since the Unix epoch
 */
public record ActivityHistory(SortedMap<Long, Bucket> minutes) {
    public static final ActivityHistory EMPTY = new ActivityHistory(new TreeMap<>());

    private static final int MINUTES_PER_HOUR = 60;
    private static final int HOURS_PER_DAY = 24;

    /** One day without an idle minute. */
    public static final int MAX_MINUTES = HOURS_PER_DAY * MINUTES_PER_HOUR;

    /**
     * The activity in one interval.
     *
     * @param requests ended generations, whatever their outcome
     * @param tokens completion tokens delivered to clients
     * @param waiting the longest admission queue at any coordinator
     */
    public record Bucket(long requests, long tokens, int waiting) {
        public static final Bucket NONE = new Bucket(0, 0, 0);

        public Bucket plus(Bucket other) {
            return new Bucket(
                    requests + other.requests,
                    tokens + other.tokens,
                    Math.max(waiting, other.waiting));
        }
    }

    public ActivityHistory {
        minutes = Collections.unmodifiableSortedMap(new TreeMap<>(minutes));
    }

    public boolean isEmpty() {
        return minutes.isEmpty();
    }

    /**
     * Adds recent activity. Beyond {@link #MAX_MINUTES}, the minutes farthest from it are evicted.
     * Evicting by age would let one wrong clock erase the history.
     */
    public ActivityHistory plus(ActivityHistory recent) {
        if (recent.isEmpty()) {
            return this;
        }
        SortedMap<Long, Bucket> sum = new TreeMap<>(minutes);
        recent.minutes.forEach((minute, bucket) -> sum.merge(minute, bucket, Bucket::plus));
        long now = recent.minutes.lastKey();
        while (sum.size() > MAX_MINUTES) {
            sum.remove(sum.lastKey() - now > now - sum.firstKey() ? sum.lastKey() : sum.firstKey());
        }
        return new ActivityHistory(sum);
    }

    /** Returns the last hour by minute, oldest first. The last minute is incomplete. */
    public List<Bucket> lastHour(long nowMinute) {
        return buckets(nowMinute, MINUTES_PER_HOUR, 1);
    }

    /** Returns the last day by hour, oldest first. The last hour ends now. */
    public List<Bucket> lastDay(long nowMinute) {
        return buckets(nowMinute, HOURS_PER_DAY, MINUTES_PER_HOUR);
    }

    /** Activity from a clock that was up to a day ahead counts in the current minute. */
    private List<Bucket> buckets(long nowMinute, int count, int bucketMinutes) {
        List<Bucket> buckets = new ArrayList<>(Collections.nCopies(count, Bucket.NONE));
        long first = nowMinute + 1 - (long) count * bucketMinutes;
        minutes.subMap(first, nowMinute + MAX_MINUTES)
                .forEach((minute, bucket) -> {
                    int index = (int) (Math.min(minute, nowMinute) - first) / bucketMinutes;
                    buckets.set(index, buckets.get(index).plus(bucket));
                });
        return buckets;
    }
}
