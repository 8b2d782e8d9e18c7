package coop.sahkar.proto;

import java.util.Locale;

/**
 * A feature that only some workers have, depending on their llama.cpp or on a release after 0.4.0.
 * The names are part of the wire protocol; see {@link Capabilities}.
 */
@Internal
public enum Capability {
    /** Its memory formula assumes flash attention, and it can use an 8-bit KV cache. */
    FLASH_ATTENTION("flash attention", "upgrade it, and let it use the bundled llama.cpp"),
    /** Its caches are sized for the planned sessions, and sliding windows keep only a window. */
    PLANNED_SESSIONS("small caches for hybrid and sliding-window models", FLASH_ATTENTION.remedy),
    ENCODERS("encoder models", FLASH_ATTENTION.remedy),
    /** Only for status reports; placement uses the worker's list of architectures. */
    V09_MODELS("the architectures of llama.cpp v0.9", FLASH_ATTENTION.remedy),
    /** Its stages compute the rows of images. */
    IMAGE_ROWS("images", "upgrade it, and run 'sahkar llama' there"),
    /** Its heads can load a projector. */
    IMAGE_ENCODER("image encoding", IMAGE_ROWS.remedy);

    private final String description;
    private final String remedy;

    Capability(String description, String remedy) {
        this.description = description;
        this.remedy = remedy;
    }

    /** The feature, as a noun phrase for messages. */
    public String description() {
        return description;
    }

    /** What to do about a worker that lacks it. */
    public String remedy() {
        return remedy;
    }

    public String wireName() {
        return name().toLowerCase(Locale.ROOT);
    }
}
