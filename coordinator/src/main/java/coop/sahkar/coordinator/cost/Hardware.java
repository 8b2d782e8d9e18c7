package coop.sahkar.coordinator.cost;

import coop.sahkar.proto.memory.KvMode;

/**
 * The memory that a worker lends, and the speeds at which it claims to read weights.
 *
 * @param lentBytes host and GPU memory together
 * @param usualMode its KV mode if memory suffices
 */
public record Hardware(
        long lentBytes,
        long gpuBytes,
        long cpuBytesPerSecond,
        long gpuBytesPerSecond,
        KvMode usualMode) {

    private static final long DEFAULT_BYTES_PER_SECOND = 4_000_000_000L;
    private static final int STEPS_PER_DOUBLING = 8;

    /** Rounds the speeds, so that equal machines are equal despite noise; 0 is an unknown speed. */
    public Hardware {
        cpuBytesPerSecond = quantize(cpuBytesPerSecond);
        gpuBytesPerSecond = quantize(gpuBytesPerSecond);
    }

    private static long quantize(long claimed) {
        double speed = (double) (claimed > 0 ? claimed : DEFAULT_BYTES_PER_SECOND);
        double steps = Math.rint(Math.log(speed) / Math.log(2) * STEPS_PER_DOUBLING);
        return Math.round(Math.pow(2, steps / STEPS_PER_DOUBLING));
    }

    /** Returns the speed of its GPUs if it has any. */
    public long bytesPerSecond() {
        return gpuBytes > 0 ? gpuBytesPerSecond : cpuBytesPerSecond;
    }
}
