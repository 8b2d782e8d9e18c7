package coop.sahkar.proto;

import java.util.List;

/** Formats durations for people: {@code 7 days}, {@code 90 minutes}, {@code 45 s}. */
@Internal
public final class SpokenTime {
    private static final long SECOND = 1_000;

    /** An inexact duration below this many units uses the next smaller unit. */
    private static final int MIN_ROUNDED_COUNT = 2;

    private record Unit(String name, long millis) {}

    private static final List<Unit> UNITS =
            List.of(
                    new Unit("day", 24 * 60 * 60 * SECOND),
                    new Unit("hour", 60 * 60 * SECOND),
                    new Unit("minute", 60 * SECOND));

    private SpokenTime() {}

    /**
     * Formats a duration in the largest unit that divides it exactly or fits at least twice,
     * rounding to the nearest.
     *
     * @param millis 0 or more; seconds are rounded up
     */
    public static String of(long millis) {
        for (Unit unit : UNITS) {
            boolean exact = millis > 0 && millis % unit.millis == 0;
            if (exact || millis >= MIN_ROUNDED_COUNT * unit.millis) {
                long count = Math.round((double) millis / unit.millis);
                return count + " " + unit.name + (count == 1 ? "" : "s");
            }
        }
        return (millis + SECOND - 1) / SECOND + " s";
    }
}
