package coop.sahkar.worker.agent.config;

import java.util.List;

/**
 * How many of a shard's layers are offloaded to the GPU.
 *
 * @param maxLayers the maximum number of layers
 * @param explicit whether the donor set the number, in which case it is not fitted to GPU memory
 * @param cards the device names, or parts of the product names, of the cards to use; empty for all
 * @param experts applies unless the number of layers is explicit
 */
public record GpuOffload(
        int maxLayers, boolean explicit, List<String> cards, ExpertLayout experts) {
    /** CPU only. */
    public static final GpuOffload OFF = new GpuOffload(0, true);

    /** As many layers as fit on the available GPUs. */
    public static final GpuOffload AUTO = new GpuOffload(Integer.MAX_VALUE, false);

    public GpuOffload {
        if (maxLayers < 0) {
            throw new IllegalArgumentException(
                    "the number of GPU layers must be 0 or more, not " + maxLayers);
        }
    }

    /** Uses all cards. */
    public GpuOffload(int maxLayers, boolean explicit) {
        this(maxLayers, explicit, List.of(), ExpertLayout.LAYERS);
    }

    /** Returns a copy that uses only these cards. */
    public GpuOffload onCards(List<String> names) {
        return new GpuOffload(maxLayers, explicit, List.copyOf(names), experts);
    }

    /** Returns a copy with another layout of experts. */
    public GpuOffload withExperts(ExpertLayout layout) {
        return new GpuOffload(maxLayers, explicit, cards, layout);
    }

    /**
     * Parses {@code off}, {@code auto} or a number of layers.
     *
     * @throws IllegalArgumentException for any other text
     */
    public static GpuOffload parse(String text) {
        if (text.equals("off")) {
            return OFF;
        }
        if (text.equals("auto")) {
            return AUTO;
        }
        if (!text.matches("[0-9]{1,6}")) {
            throw new IllegalArgumentException(
                    "the GPU setting must be off, auto, or a number of layers, not \""
                            + text
                            + "\"");
        }
        return new GpuOffload(Integer.parseInt(text), true);
    }
}
