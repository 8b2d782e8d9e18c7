package coop.sahkar.client.pool;

import coop.sahkar.client.Progress;
import coop.sahkar.client.Progress.Phase;
import coop.sahkar.client.provider.Patience;
import coop.sahkar.proto.time.Time;
import java.time.Duration;
import java.util.Optional;

/** Measures for how long a request to a pool has made no progress. */
final class StallTimer {
    /**
     * A computing pool sends a heartbeat every five seconds, and a batch of a long prompt may take
     * longer than any limit. So it has stalled only after three missing heartbeats.
     */
    private static final Duration MIN_SILENCE_WHILE_COMPUTING = Duration.ofSeconds(15);

    /** Even a request with a short timeout waits this long for a computing pool's heartbeat. */
    private static final Duration HEARTBEAT_TIMEOUT = Duration.ofSeconds(7);

    private final Time time;
    private final long maxNanos;
    private long lastProgressNanos;
    private boolean computing;
    private int queuePosition;
    private int loadPercent;

    /**
     * Starts the timer.
     *
     * @param timeLeft the time until the request's deadline, of which a fallback gets half
     */
    StallTimer(Optional<Duration> timeLeft, Time time) {
        this.time = time;
        this.maxNanos = timeLeft.orElse(Patience.FOREVER).dividedBy(2).toNanos();
        this.lastProgressNanos = time.nanoTime();
    }

    /** Workers are computing the request. */
    void onComputing() {
        computing = true;
        lastProgressNanos = time.nanoTime();
    }

    /** The pool reports a wait, which is progress if it is closer to its end than before. */
    void onReport(Progress report) {
        if (report.phase() == Phase.PREFILL) {
            onComputing();
            return;
        }
        computing = false;
        boolean advanced = false;
        if (report.phase() == Phase.QUEUED) {
            advanced = report.done() < queuePosition;
            queuePosition = report.done();
        } else if (report.phase() == Phase.LOADING) {
            advanced = report.done() > loadPercent;
            loadPercent = Math.max(loadPercent, report.done());
        }
        if (advanced) {
            lastProgressNanos = time.nanoTime();
        }
    }

    /** Returns the time until the request has stalled; zero or negative once it has. */
    Duration remaining(Duration limit) {
        long allowed =
                computing
                        ? Math.max(limit.toNanos(), MIN_SILENCE_WHILE_COMPUTING.toNanos())
                        : limit.toNanos();
        long cap =
                computing
                        ? Math.max(maxNanos, time.stretch(HEARTBEAT_TIMEOUT.toNanos()))
                        : maxNanos;
        return Duration.ofNanos(
                Math.min(time.stretch(allowed), cap) - (time.nanoTime() - lastProgressNanos));
    }
}
