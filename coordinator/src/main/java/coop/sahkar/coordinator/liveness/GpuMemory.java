package coop.sahkar.coordinator.liveness;

/**
 * Memory of graphics cards that a worker lends beside its machine's own.
 *
 * @param bytes 0 for none
 * @param bytesPerSecond weight bytes they pass per second in decode
 */
public record GpuMemory(long bytes, long bytesPerSecond) {
    /** Of a worker whose processor computes everything. */
    public static final GpuMemory NONE = new GpuMemory(0, 0);
}
