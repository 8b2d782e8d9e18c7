package coop.sahkar.worker.llama;

/**
 * A GPU that llama.cpp can use.
 *
 * @param name llama.cpp's device name, such as {@code Vulkan0}
 * @param description the vendor's product name
 * @param freeBytes currently free memory
 * @param totalBytes total memory
 * @param shared whether the GPU is integrated and uses system RAM
 */
public record Gpu(
        String name, String description, long freeBytes, long totalBytes, boolean shared) {}
