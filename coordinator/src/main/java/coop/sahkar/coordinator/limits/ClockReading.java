package coop.sahkar.coordinator.limits;

/**
 * One instant on two clocks: per-minute limits use the monotonic clock, daily limits the wall
 * clock.
 *
 * @param millis monotonic time
 * @param unixMillis Unix time
 */
record ClockReading(long millis, long unixMillis) {
    private static final long DAY_MILLIS = 24L * 60 * 60 * 1000;

    /** Returns the epoch day (UTC). */
    long day() {
        return Math.floorDiv(unixMillis, DAY_MILLIS);
    }

    /** Returns the time until midnight UTC. */
    long millisToMidnight() {
        return DAY_MILLIS - Math.floorMod(unixMillis, DAY_MILLIS);
    }
}
