package coop.sahkar.coordinator.page;

import java.util.ArrayList;
import java.util.List;

/**
 * Requests, tokens and waiting of the last day, minute by minute, at one coordinator. Pure; owned
 * by one thread.
 */
public final class ActivityHistory {
    static final int HOUR = 60;
    static final int DAY = 24 * HOUR;

    private final long[] requests = new long[DAY];
    private final long[] tokens = new long[DAY];
    private final int[] waiting = new int[DAY];
    private long minute = Long.MIN_VALUE;
    private long requestsBefore;
    private long tokensBefore;

    /**
     * What was used in a time.
     *
     * @param waiting most requests that were seen waiting at once
     */
    public record Bucket(long requests, long tokens, int waiting) {}

    /**
     * Takes a look.
     *
     * @param nowMinute minutes since 1970; they never go back
     * @param allRequests answered since the coordinator started
     * @param allTokens written since then
     * @param waitingNow requests that wait for room
     */
    public void look(long nowMinute, long allRequests, long allTokens, int waitingNow) {
        long now = Math.max(nowMinute, minute);
        long first = minute == Long.MIN_VALUE ? now : Math.max(minute + 1, now - DAY + 1);
        for (long passed = first; passed <= now; passed++) {
            int at = at(passed);
            requests[at] = 0;
            tokens[at] = 0;
            waiting[at] = 0;
        }
        minute = now;
        int at = at(now);
        requests[at] += allRequests - requestsBefore;
        tokens[at] += allTokens - tokensBefore;
        waiting[at] = Math.max(waiting[at], waitingNow);
        requestsBefore = allRequests;
        tokensBefore = allTokens;
    }

    /** The last hour by minutes, oldest first; the last of them is not over. */
    public List<Bucket> hour() {
        return sums(HOUR, 1);
    }

    /** The last day by hours, oldest first; the last of them ends now. */
    public List<Bucket> day() {
        return sums(DAY / HOUR, HOUR);
    }

    private List<Bucket> sums(int count, int length) {
        List<Bucket> sums = new ArrayList<>(count);
        for (int i = count; i > 0; i--) {
            long asked = 0;
            long written = 0;
            int most = 0;
            for (long m = minute - (long) i * length + 1; m <= minute - (i - 1L) * length; m++) {
                asked += requests[at(m)];
                written += tokens[at(m)];
                most = Math.max(most, waiting[at(m)]);
            }
            sums.add(new Bucket(asked, written, most));
        }
        return sums;
    }

    private static int at(long minute) {
        return Math.floorMod(minute, DAY);
    }
}
