package coop.sahkar.client.routing;

import java.util.ArrayList;
import java.util.List;

/**
 * An immutable, bucketed sliding-window counter. A bucket counts until its newest possible entry
 * has left the window, so no interval of the window's length ever exceeds the limit.
 *
 * @param windowMillis the length of the window
 * @param bucketMillis the length of a bucket
 * @param buckets oldest first; at most spanMillis / bucketMillis + 2
 */
record SlidingWindow(long windowMillis, long bucketMillis, List<Bucket> buckets) {
    static final long NEVER = Long.MAX_VALUE;

    /** The amount used in the bucket that starts at {@code startMillis}. */
    record Bucket(long startMillis, long amount) {}

    SlidingWindow {
        buckets = List.copyOf(buckets);
    }

    static SlidingWindow minute() {
        return new SlidingWindow(60_000, 1_000, List.of());
    }

    static SlidingWindow day() {
        return new SlidingWindow(24 * 3_600_000L, 600_000, List.of());
    }

    /** Returns a copy with the amount added and expired buckets dropped. */
    SlidingWindow plus(long amount, long nowMillis) {
        if (amount == 0) {
            return this;
        }
        long start = Math.floorDiv(nowMillis, bucketMillis) * bucketMillis;
        List<Bucket> kept = new ArrayList<>(buckets.size() + 1);
        long added = amount;
        for (Bucket bucket : buckets) {
            if (bucket.startMillis == start) {
                added += bucket.amount;
            } else if (expiryOf(bucket) > nowMillis) {
                kept.add(bucket);
            }
        }
        kept.add(new Bucket(start, added));
        return new SlidingWindow(windowMillis, bucketMillis, kept);
    }

    /**
     * Corrects an estimate. A refund goes to the bucket of the original reservation, so that both
     * expire together; an additional amount is charged now.
     */
    SlidingWindow corrected(long amount, long reservedAtMillis, long nowMillis) {
        if (amount >= 0) {
            return plus(amount, nowMillis);
        }
        long start = Math.floorDiv(reservedAtMillis, bucketMillis) * bucketMillis;
        return new SlidingWindow(
                windowMillis,
                bucketMillis,
                buckets.stream()
                        .map(e ->
                                e.startMillis == start
                                        ? new Bucket(start, Math.max(0, e.amount + amount))
                                        : e)
                        .toList());
    }

    /** Returns the amount within the window at the given time. */
    long total(long nowMillis) {
        return buckets.stream()
                .filter(e -> expiryOf(e) > nowMillis)
                .mapToLong(Bucket::amount)
                .sum();
    }

    /**
     * Returns the earliest time at which an additional amount fits under a limit.
     *
     * @param limit 0 for unlimited
     * @return now or later; {@link #NEVER} if the amount alone exceeds the limit
     */
    long availableAt(long limit, long amount, long nowMillis) {
        if (limit == 0) {
            return nowMillis;
        }
        if (amount > limit) {
            return NEVER;
        }
        long excess = total(nowMillis) + amount - limit;
        long at = nowMillis;
        for (Bucket bucket : buckets) {
            if (excess <= 0) {
                break;
            }
            if (expiryOf(bucket) > nowMillis) {
                excess -= bucket.amount;
                at = expiryOf(bucket);
            }
        }
        return at;
    }

    private long expiryOf(Bucket bucket) {
        return bucket.startMillis + bucketMillis + windowMillis;
    }
}
