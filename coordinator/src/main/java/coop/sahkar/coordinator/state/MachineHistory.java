package coop.sahkar.coordinator.state;

import com.google.common.math.LongMath;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;

/**
 * One machine's tokens and time online, by day in UTC.
 *
 * @param sinceMillis the Unix time at which the history began
 * @param countedAtMillis the Unix time until which its time online is counted
 * @param days the last {@link #DAYS} with activity at most, oldest first
 */
public record MachineHistory(long sinceMillis, long countedAtMillis, List<Day> days) {
    public static final int DAYS = 30;

    /** How often the leader counts the time of the machines that are online. */
    public static final long COUNT_INTERVAL_MILLIS = 5 * 60_000;

    /** A longer time without a count means that the pool was down, or that a clock has jumped. */
    private static final long MAX_GAP_MILLIS = 2 * COUNT_INTERVAL_MILLIS;

    private static final long DAY_MILLIS = 24 * 3_600_000L;

    /**
     * One day's sums.
     *
     * @param number in days since 1970
     * @param tokens the completion tokens that passed through the machine
     */
    public record Day(long number, long tokens, long onlineMillis) {
        private Day plus(Day other) {
            return new Day(
                    number,
                    LongMath.saturatedAdd(tokens, other.tokens),
                    Math.min(DAY_MILLIS, onlineMillis + other.onlineMillis));
        }
    }

    public MachineHistory {
        days = List.copyOf(days);
    }

    public static MachineHistory startingAt(long unixMillis) {
        return new MachineHistory(unixMillis, unixMillis, List.of());
    }

    public MachineHistory plusTokens(long tokens, long unixMillis) {
        return plus(new Day(unixMillis / DAY_MILLIS, tokens, 0));
    }

    /** Counts the time since the last count, during which the machine was online or not. */
    public MachineHistory countUntil(long unixMillis, boolean online) {
        MachineHistory next = new MachineHistory(sinceMillis, unixMillis, days);
        long millis = unixMillis - countedAtMillis;
        if (!online || millis <= 0 || millis > MAX_GAP_MILLIS) {
            return next;
        }
        long today = unixMillis / DAY_MILLIS;
        long sinceMidnight = Math.min(millis, unixMillis % DAY_MILLIS);
        return next.plus(new Day(today - 1, 0, millis - sinceMidnight))
                .plus(new Day(today, 0, sinceMidnight));
    }

    /** Evicts the day farthest from the new one, so that a wrong clock erases no history. */
    private MachineHistory plus(Day added) {
        if (added.tokens <= 0 && added.onlineMillis <= 0) {
            return this;
        }
        NavigableMap<Long, Day> sums = new TreeMap<>();
        days.forEach(day -> sums.put(day.number, day));
        sums.merge(added.number, added, Day::plus);
        if (sums.size() > DAYS) {
            boolean lastIsFarther = sums.lastKey() - added.number > added.number - sums.firstKey();
            sums.remove(lastIsFarther ? sums.lastKey() : sums.firstKey());
        }
        return new MachineHistory(sinceMillis, countedAtMillis, List.copyOf(sums.values()));
    }

    /** Returns each of the last {@link #DAYS} days, oldest first. */
    public List<Day> lastDays(long nowMillis) {
        long first = nowMillis / DAY_MILLIS + 1 - DAYS;
        List<Day> all = new ArrayList<>(DAYS);
        for (int i = 0; i < DAYS; i++) {
            all.add(new Day(first + i, 0, 0));
        }
        days.stream()
                .filter(day -> day.number >= first && day.number < first + DAYS)
                .forEach(day -> all.set((int) (day.number - first), day));
        return all;
    }

    /**
     * Returns the share of {@link #lastDays}, or of the time since the history began, for which the
     * machine was online.
     *
     * @param online whether it is now, so that the time since the last count is left out
     */
    public double availability(long nowMillis, boolean online) {
        List<Day> recent = lastDays(nowMillis);
        long millis =
                (online ? countedAtMillis : nowMillis)
                        - Math.max(sinceMillis, recent.getFirst().number * DAY_MILLIS);
        if (millis <= 0) {
            return online ? 1 : 0;
        }
        return Math.min(1, (double) recent.stream().mapToLong(Day::onlineMillis).sum() / millis);
    }
}
