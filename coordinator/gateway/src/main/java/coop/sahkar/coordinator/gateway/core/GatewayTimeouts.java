package coop.sahkar.coordinator.gateway.core;

import coop.sahkar.proto.time.Time;

/**
 * The timeouts and intervals of a generation, in milliseconds.
 *
 * @param firstTokenMillis how long a head may be silent before its first token; any event resets
 *     it, heartbeats included
 * @param nextTokenMillis the same between tokens
 * @param slowClientMillis a client that reads nothing for this long is disconnected
 * @param rerouteMillis how long to look for another route after losing a worker
 * @param recoveryMillis replaces that timeout while the pool is restoring the model's coverage
 * @param avoidWorkerMillis how long a lost worker is avoided; it may be back afterwards
 * @param backoffMillis the initial backoff between routing attempts; doubles up to 1 s
 * @param pingMillis the idle time on an event stream after which a ping is sent
 * @param headersMillis an event stream starts within this even if no head has responded; later
 *     errors cannot set the HTTP status
 * @param drainMillis how long running generations may continue during shutdown
 */
public record GatewayTimeouts(
        int firstTokenMillis,
        int nextTokenMillis,
        int slowClientMillis,
        int rerouteMillis,
        int recoveryMillis,
        int avoidWorkerMillis,
        int backoffMillis,
        int pingMillis,
        int headersMillis,
        int drainMillis) {

    /** Defaults for interactive use. */
    public static final GatewayTimeouts DEFAULT =
            new GatewayTimeouts(
                    60_000, 30_000, 60_000, 10_000, 60_000, 5_000, 100, 5_000, 5_000, 5_000);

    private static final int MAX_SUSPICION_MILLIS = 2_000;
    private static final int MAX_TICK_MILLIS = 100;

    public GatewayTimeouts {
        if (firstTokenMillis < 1
                || nextTokenMillis < 1
                || slowClientMillis < 1
                || rerouteMillis < 0
                || recoveryMillis < rerouteMillis
                || avoidWorkerMillis < 0
                || backoffMillis < 1
                || pingMillis < 1
                || headersMillis < 1
                || drainMillis < 0) {
            throw new IllegalArgumentException("gateway timeouts must be positive");
        }
    }

    /** Returns a copy with another ping interval and header delay. */
    public GatewayTimeouts withPings(int newPingMillis, int newHeadersMillis) {
        return new GatewayTimeouts(
                firstTokenMillis,
                nextTokenMillis,
                slowClientMillis,
                rerouteMillis,
                recoveryMillis,
                avoidWorkerMillis,
                backoffMillis,
                newPingMillis,
                newHeadersMillis,
                drainMillis);
    }

    /**
     * Applies the timeout factor to the timeouts after which a head or a client counts as failed.
     */
    public GatewayTimeouts scaled(Time time) {
        return new GatewayTimeouts(
                scale(time, firstTokenMillis),
                scale(time, nextTokenMillis),
                scale(time, slowClientMillis),
                rerouteMillis,
                recoveryMillis,
                avoidWorkerMillis,
                backoffMillis,
                pingMillis,
                headersMillis,
                drainMillis);
    }

    private static int scale(Time time, int millis) {
        return Math.clamp(time.stretch(millis), 1, Integer.MAX_VALUE);
    }

    /** After this much silence, the gateway checks whether the pool has lost the head. */
    public int suspicionMillis() {
        return Math.min(MAX_SUSPICION_MILLIS, nextTokenMillis / 4);
    }

    /** The interval at which a running generation checks its timeouts. */
    public int tickMillis() {
        int shortest =
                Math.min(
                        Math.min(firstTokenMillis, nextTokenMillis),
                        Math.min(slowClientMillis, Math.min(pingMillis, headersMillis)));
        return Math.clamp(shortest / 4, 10, MAX_TICK_MILLIS);
    }
}
