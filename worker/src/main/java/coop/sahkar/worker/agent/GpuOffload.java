package coop.sahkar.worker.agent;

/**
 * What of a shard goes to a graphics card.
 *
 * @param mostLayers so many at most
 * @param asked whether the donor has asked for that number, so that nothing is reckoned
 */
public record GpuOffload(int mostLayers, boolean asked) {
    /** The processor computes. */
    public static final GpuOffload OFF = new GpuOffload(0, true);

    /** As much as fits on the cards that are there. */
    public static final GpuOffload AUTO = new GpuOffload(Integer.MAX_VALUE, false);

    public GpuOffload {
        if (mostLayers < 0) {
            throw new IllegalArgumentException(
                    "a graphics card takes 0 layers or more, not " + mostLayers);
        }
    }

    /**
     * Reads {@code off}, {@code auto} or a number of layers.
     *
     * @throws IllegalArgumentException in a sentence, if it is none of those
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
                    "a graphics card is off, auto, or a number of layers, not \"" + text + "\"");
        }
        return new GpuOffload(Integer.parseInt(text), true);
    }
}
