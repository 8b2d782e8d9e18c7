package coop.sahkar.worker.llama;

/**
 * A graphics card that llama.cpp can compute with.
 *
 * @param name how llama.cpp calls it, such as {@code Vulkan0}
 * @param description how its maker calls it
 * @param freeBytes memory that nobody uses now
 * @param totalBytes its memory
 * @param shared whether that is the machine's own memory
 */
public record Gpu(
        String name, String description, long freeBytes, long totalBytes, boolean shared) {}
