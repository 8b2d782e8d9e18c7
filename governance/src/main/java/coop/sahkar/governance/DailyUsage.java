package coop.sahkar.governance;

import java.util.Collections;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * A checkpoint of each account's token usage for one day, so that daily limits survive a
 * coordinator restart. It holds totals, so writing it twice is harmless.
 *
 * @param day days since 1970, UTC
 * @param tokens prompt and completion tokens, by account id
 */
public record DailyUsage(long day, SortedMap<String, Long> tokens) {
    public static final DailyUsage NONE = new DailyUsage(0, new TreeMap<>());

    public DailyUsage {
        tokens = Collections.unmodifiableSortedMap(tokens);
    }

    /** An account's usage on a day; 0 for any day but this one. */
    public long tokens(String accountId, long onDay) {
        return onDay == day ? tokens.getOrDefault(accountId, 0L) : 0;
    }

    /** Merges another checkpoint. If the days differ, only the later one is kept. */
    public DailyUsage with(DailyUsage newer) {
        if (newer.day() != day) {
            return newer.day() > day ? newer : this;
        }
        SortedMap<String, Long> merged = new TreeMap<>(tokens);
        newer.tokens().forEach((account, used) -> merged.merge(account, used, Math::max));
        return new DailyUsage(day, merged);
    }
}
