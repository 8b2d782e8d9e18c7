package coop.sahkar.worker.llama.binding;

/**
 * llama.cpp's cache on a GPU for the most used of the experts in RAM.
 *
 * @param cpuShare the part of the misses that the CPU computes; the others replace a cached expert
 */
public record ExpertCache(long bytes, float cpuShare) {
    public static final ExpertCache NONE = new ExpertCache(0, 0);
}
