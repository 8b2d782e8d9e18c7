package coop.sahkar.coordinator.gateway.page;

import java.util.ArrayList;
import java.util.List;

/**
 * A per-minute history of requests, tokens and queue length at one coordinator for the last day.
 * Has no clock; confined to one thread.
 */
public final class ActivityHistory {
    static final int MINUTES_PER_HOUR = 60;
    static final int MINUTES_PER_DAY = 24 * MINUTES_PER_HOUR;

    private final long[] requests = new long[MINUTES_PER_DAY];
    private final long[] tokens = new long[MINUTES_PER_DAY];
    private final int[] waiting = new int[MINUTES_PER_DAY];
    private long minute = Long.MIN_VALUE;
    private long lastRequests;
    private long lastTokens;

    /**
     * The usage in one interval.
     *
     * @param waiting the peak number of queued requests
     */
    public record Bucket(long requests, long tokens, int waiting) {}

    /**
     * Records a sample.
     *
     * @param nowMinute minutes since the Unix epoch; an earlier value counts as the current minute
     * @param totalRequests requests completed since the coordinator started
     * @param totalTokens tokens generated since then
     * @param waitingNow requests waiting for capacity
     */
    public void sample(long nowMinute, long totalRequests, long totalTokens, int waitingNow) {
        long now = Math.max(nowMinute, minute);
        long first =
                minute == Long.MIN_VALUE ? now : Math.max(minute + 1, now - MINUTES_PER_DAY + 1);
        for (long elapsedMinute = first; elapsedMinute <= now; elapsedMinute++) {
            int slot = slot(elapsedMinute);
            requests[slot] = 0;
            tokens[slot] = 0;
            waiting[slot] = 0;
        }
        minute = now;
        int slot = slot(now);
        requests[slot] += totalRequests - lastRequests;
        tokens[slot] += totalTokens - lastTokens;
        waiting[slot] = Math.max(waiting[slot], waitingNow);
        lastRequests = totalRequests;
        lastTokens = totalTokens;
    }

    /** Returns the last hour by minute, oldest first. The last minute is incomplete. */
    public List<Bucket> lastHour() {
        return buckets(MINUTES_PER_HOUR, 1);
    }

    /** Returns the last day by hour, oldest first. The last hour ends now. */
    public List<Bucket> lastDay() {
        return buckets(MINUTES_PER_DAY / MINUTES_PER_HOUR, MINUTES_PER_HOUR);
    }

    private List<Bucket> buckets(int count, int bucketMinutes) {
        List<Bucket> buckets = new ArrayList<>(count);
        for (int i = count; i > 0; i--) {
            long requestSum = 0;
            long tokenSum = 0;
            int maxWaiting = 0;
            for (long m = minute - (long) i * bucketMinutes + 1;
                    m <= minute - (i - 1L) * bucketMinutes;
                    m++) {
                requestSum += requests[slot(m)];
                tokenSum += tokens[slot(m)];
                maxWaiting = Math.max(maxWaiting, waiting[slot(m)]);
            }
            buckets.add(new Bucket(requestSum, tokenSum, maxWaiting));
        }
        return buckets;
    }

    private static int slot(long minute) {
        return Math.floorMod(minute, MINUTES_PER_DAY);
    }
}
