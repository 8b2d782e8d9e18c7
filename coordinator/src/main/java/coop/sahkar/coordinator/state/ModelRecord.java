package coop.sahkar.coordinator.state;

import coop.sahkar.proto.memory.ModelFootprint;
import java.util.List;
import java.util.stream.Stream;

/**
 * A published model.
 *
 * @param manifest its manifest
 * @param footprint its sizes, computed from the manifest
 * @param sources the URLs from which its weights can be downloaded
 * @param minStages the minimum number of spans; 0 for as few as fit
 * @param publishedAtMillis the Unix time of its first publication
 * @param withdrawnAtMillis the Unix time of its withdrawal; 0 if none is scheduled
 * @param draftModelId the draft model that an operator has set, or {@link DraftChoice#NONE}; empty
 *     if the pool chooses
 * @param contextTokens the context length that an operator has set; 0 for the policy's
 * @param defaults its request defaults, as {@code name=value} pairs; {@code file=on} adds its
 *     file's
 * @param pinned whether it stays loaded when another model needs its memory
 * @param phase whether it has been served, and whether its name refers to it
 * @param usage its recent requests, which are not recorded while it is pinned
 */
public record ModelRecord(
        ModelManifest manifest,
        ModelFootprint footprint,
        List<String> sources,
        int minStages,
        long publishedAtMillis,
        long withdrawnAtMillis,
        String draftModelId,
        int contextTokens,
        String defaults,
        boolean pinned,
        PublicationPhase phase,
        ModelUsage usage) {
    /** The maximum number of sources per model. */
    public static final int MAX_SOURCES = 64;

    public ModelRecord {
        sources = List.copyOf(sources);
    }

    /** Creates a pinned model, as every publication before {@link FeatureLevel#ON_DEMAND} did. */
    public ModelRecord(
            ModelManifest manifest, List<String> sources, int minStages, long publishedAtMillis) {
        this(
                manifest,
                Footprints.of(manifest),
                sources,
                minStages,
                publishedAtMillis,
                0,
                "",
                0,
                "",
                true,
                PublicationPhase.CURRENT,
                ModelUsage.NONE);
    }

    /** Returns a copy with another withdrawal time; 0 cancels the withdrawal. */
    public ModelRecord withWithdrawalAt(long unixMillis) {
        return new ModelRecord(
                manifest,
                footprint,
                sources,
                minStages,
                publishedAtMillis,
                unixMillis,
                draftModelId,
                contextTokens,
                defaults,
                pinned,
                phase,
                usage);
    }

    /** True if the pool has added it as a draft model, and nobody has published it since. */
    public boolean isDraftOnly() {
        return usage.equals(ModelUsage.DRAFT_ONLY);
    }

    /** Returns a copy with another setting for its draft model. */
    public ModelRecord withDraftModel(String modelId) {
        return new ModelRecord(
                manifest,
                footprint,
                sources,
                minStages,
                publishedAtMillis,
                withdrawnAtMillis,
                modelId,
                contextTokens,
                defaults,
                pinned,
                phase,
                usage);
    }

    /** Returns a copy with another context length; 0 for the policy's. */
    public ModelRecord withContextTokens(int tokens) {
        return new ModelRecord(
                manifest,
                footprint,
                sources,
                minStages,
                publishedAtMillis,
                withdrawnAtMillis,
                draftModelId,
                tokens,
                defaults,
                pinned,
                phase,
                usage);
    }

    public ModelRecord withDefaults(String newDefaults) {
        return new ModelRecord(
                manifest,
                footprint,
                sources,
                minStages,
                publishedAtMillis,
                withdrawnAtMillis,
                draftModelId,
                contextTokens,
                newDefaults,
                pinned,
                phase,
                usage);
    }

    /** True if the model is withdrawn. Generations in progress may still finish. */
    public boolean isWithdrawn(long unixMillis) {
        return withdrawnAtMillis != 0 && unixMillis >= withdrawnAtMillis;
    }

    /** Returns {@code name@digest}. */
    public String id() {
        return manifest.id();
    }

    /**
     * Returns the sources after publishing again from the given ones: a new publisher replaces the
     * previous one, and web URLs stay unless new ones are given.
     */
    public List<String> mergeSources(List<String> newSources) {
        if (newSources.stream().anyMatch(ModelRecord::isWebSource)) {
            return newSources;
        }
        return Stream.concat(newSources.stream(), sources.stream().filter(ModelRecord::isWebSource))
                .limit(Math.max(newSources.size(), MAX_SOURCES))
                .toList();
    }

    /** True for an HTTP or HTTPS URL, as opposed to a publisher in this pool. */
    public static boolean isWebSource(String source) {
        return source.startsWith("http");
    }

    /** Returns a copy with other sources and another minimum number of stages. */
    public ModelRecord republished(List<String> newSources, int newMinStages) {
        return new ModelRecord(
                manifest,
                footprint,
                newSources,
                newMinStages,
                publishedAtMillis,
                withdrawnAtMillis,
                draftModelId,
                contextTokens,
                defaults,
                pinned,
                phase,
                usage);
    }

    /**
     * True if the model has been published again since an earlier state of it. Each publication
     * stores a new list of sources, even an equal one. Of other changes, only installing a snapshot
     * does.
     */
    @SuppressWarnings("ReferenceEquality")
    public boolean isRepublishedSince(ModelRecord earlier) {
        return sources != earlier.sources;
    }

    public ModelRecord withPinned(boolean newPinned) {
        return with(newPinned, phase, usage);
    }

    public ModelRecord withPhase(PublicationPhase newPhase) {
        return with(pinned, newPhase, usage);
    }

    public ModelRecord withUsage(ModelUsage newUsage) {
        return with(pinned, phase, newUsage);
    }

    private ModelRecord with(boolean newPinned, PublicationPhase newPhase, ModelUsage newUsage) {
        return new ModelRecord(
                manifest,
                footprint,
                sources,
                minStages,
                publishedAtMillis,
                withdrawnAtMillis,
                draftModelId,
                contextTokens,
                defaults,
                newPinned,
                newPhase,
                newUsage);
    }
}
