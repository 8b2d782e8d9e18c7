package coop.sahkar.proto;

import coop.sahkar.proto.v1.GenerateRequest;
import java.util.EnumSet;
import java.util.Locale;
import java.util.Set;
import java.util.function.Predicate;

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
    IMAGE_ROWS(
            "images",
            "upgrade it, and run 'sahkar llama' there",
            request -> Capabilities.hasImages(request.getChat())),
    /** Its heads can load a projector. */
    IMAGE_ENCODER("image encoding", IMAGE_ROWS.remedy),
    /** Its tails sample with Gumbel noise if the ticket says so. */
    GUMBEL_SAMPLING("Gumbel sampling", "upgrade it", request -> request.getSampling().getMargins()),
    /** Its heads translate the drafts of a model with another vocabulary. */
    DRAFT_TRANSLATION("draft models of other families", "upgrade it"),

    /** Its stages report the {@link Margins} of forced tokens. */
    MARGINS(
            "replays of guests' responses",
            "upgrade it",
            request -> request.getSampling().getMargins());

    private final String description;
    private final String remedy;

    @SuppressWarnings("ImmutableEnumChecker") // a pure function
    private final Predicate<GenerateRequest> neededBy;

    Capability(String description, String remedy) {
        this(description, remedy, request -> false);
    }

    Capability(String description, String remedy, Predicate<GenerateRequest> neededBy) {
        this.description = description;
        this.remedy = remedy;
        this.neededBy = neededBy;
    }

    /** Returns the capabilities that every worker of a request's route must have. */
    public static Set<Capability> neededBy(GenerateRequest request) {
        Set<Capability> needed = EnumSet.allOf(Capability.class);
        needed.removeIf(capability -> !capability.neededBy.test(request));
        return needed;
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
