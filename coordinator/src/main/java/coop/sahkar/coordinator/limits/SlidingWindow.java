package coop.sahkar.coordinator.limits;

import java.util.ArrayDeque;
import java.util.Deque;

/**
 * A bucketed one-minute sliding window counter. Counts expire a minute after the end of their
 * bucket, so the limit holds in every 60-second interval and quota is freed at most one bucket
 * late. Not thread-safe.
 */
final class SlidingWindow {
    static final int WINDOW_MILLIS = 60_000;

    /** Keeps the error below 1% of the window. */
    static final int BUCKET_MILLIS = 500;

    private static final class Bucket {
        final long index;
        long count;

        Bucket(long index) {
            this.index = index;
        }

        long expiresAtMillis() {
            return (index + 1) * BUCKET_MILLIS + WINDOW_MILLIS;
        }
    }

    private final Deque<Bucket> buckets = new ArrayDeque<>();
    private long total;

    /** Adds to the count; ignores values of 0 or less. */
    void add(long count, long nowMillis) {
        expire(nowMillis);
        if (count <= 0) {
            return;
        }
        long index = Math.floorDiv(nowMillis, BUCKET_MILLIS);
        Bucket last = buckets.peekLast();
        if (last == null || last.index < index) {
            last = new Bucket(index);
            buckets.addLast(last);
        }
        last.count += count;
        total += count;
    }

    /** Subtracts an amount from the bucket it was added to, unless that bucket has expired. */
    void refund(long count, long addedAtMillis, long nowMillis) {
        expire(nowMillis);
        long index = Math.floorDiv(addedAtMillis, BUCKET_MILLIS);
        for (Bucket bucket : buckets) {
            if (bucket.index == index) {
                long refunded = Math.clamp(count, 0, bucket.count);
                bucket.count -= refunded;
                total -= refunded;
            }
        }
    }

    /** Returns the total of the last minute. */
    long used(long nowMillis) {
        expire(nowMillis);
        return total;
    }

    /** Returns the time until the current total has dropped to {@code max} or less. */
    long millisUntilAtMost(long max, long nowMillis) {
        expire(nowMillis);
        long remaining = total;
        for (Bucket bucket : buckets) {
            if (remaining <= max) {
                break;
            }
            remaining -= bucket.count;
            if (remaining <= max) {
                return bucket.expiresAtMillis() - nowMillis;
            }
        }
        return 0;
    }

    private void expire(long nowMillis) {
        while (!buckets.isEmpty() && buckets.getFirst().expiresAtMillis() <= nowMillis) {
            total -= buckets.removeFirst().count;
        }
    }
}
