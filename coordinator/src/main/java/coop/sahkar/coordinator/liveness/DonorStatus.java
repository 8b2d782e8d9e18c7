package coop.sahkar.coordinator.liveness;

import com.google.protobuf.ByteString;
import java.util.Map;

/**
 * What a worker has said about its donor's plans, line and disk. It outlasts the worker's
 * connection.
 *
 * @param openHours the hours of the week in which it is lent, one bit each; empty for all
 * @param unloadIdleSeconds the idle time after which its donor wants the memory back; 0 for never
 * @param paused whether it left for a pause, or because of its donor's limits
 * @param resumesAtMillis the Unix time at which that ends; 0 if it is not known
 * @param shortOfMemory whether it paused because other programs need the memory
 * @param dropsLargePackets whether its line carries only small packets
 * @param storedBytes the size of its files of each model, by id
 */
public record DonorStatus(
        ByteString openHours,
        int unloadIdleSeconds,
        boolean paused,
        long resumesAtMillis,
        boolean shortOfMemory,
        boolean dropsLargePackets,
        Map<String, Long> storedBytes) {
    public static final DonorStatus NONE =
            new DonorStatus(ByteString.EMPTY, 0, false, 0, false, false, Map.of());

    /** Returns a copy with other terms. */
    public DonorStatus withTerms(ByteString openHours, int unloadIdleSeconds) {
        return new DonorStatus(
                openHours,
                unloadIdleSeconds,
                paused,
                resumesAtMillis,
                shortOfMemory,
                dropsLargePackets,
                storedBytes);
    }

    /** Returns a copy that begins or ends a pause. */
    public DonorStatus withPause(boolean paused, long resumesAtMillis, boolean shortOfMemory) {
        return new DonorStatus(
                openHours,
                unloadIdleSeconds,
                paused,
                resumesAtMillis,
                shortOfMemory,
                dropsLargePackets,
                storedBytes);
    }

    /** Returns a copy with another state of the line. */
    public DonorStatus withLine(boolean dropsLargePackets) {
        return new DonorStatus(
                openHours,
                unloadIdleSeconds,
                paused,
                resumesAtMillis,
                shortOfMemory,
                dropsLargePackets,
                storedBytes);
    }

    /** Returns a copy with other files. */
    public DonorStatus withStored(Map<String, Long> storedBytes) {
        return new DonorStatus(
                openHours,
                unloadIdleSeconds,
                paused,
                resumesAtMillis,
                shortOfMemory,
                dropsLargePackets,
                storedBytes);
    }
}
