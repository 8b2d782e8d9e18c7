package coop.sahkar.coordinator.liveness;

/**
 * The GPU memory that a worker contributes in addition to host memory.
 *
 * @param bytes 0 without a GPU
 * @param bytesPerSecond decode throughput in weight bytes per second
 */
public record GpuMemory(long bytes, long bytesPerSecond) {
    /** A CPU-only worker. */
    public static final GpuMemory NONE = new GpuMemory(0, 0);
}
