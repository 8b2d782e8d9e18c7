package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.worker.ring.Uplink;
import java.util.concurrent.TimeUnit;

/** A home's uplink: one FIFO queue of limited bandwidth, which all links of its worker share. */
final class VirtualUplink {
    private final Uplink shared = new Uplink();
    private long freeAtNanos;

    /** The state that the worker's link schedulers share. */
    Uplink shared() {
        return shared;
    }

    /**
     * Queues bytes, and returns the time in milliseconds at which the last one reaches the peer.
     */
    long transmit(int bytes, long nowNanos) {
        long nanos = TimeUnit.SECONDS.toNanos(bytes) / RealSize.UPLINK_BYTES_PER_SECOND;
        freeAtNanos = Math.max(freeAtNanos, nowNanos) + nanos;
        return TimeUnit.NANOSECONDS.toMillis(freeAtNanos) + RealSize.ONE_WAY_MILLIS;
    }
}
