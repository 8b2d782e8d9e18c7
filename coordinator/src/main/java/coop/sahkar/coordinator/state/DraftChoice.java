package coop.sahkar.coordinator.state;

import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Chooses a model's draft model: the one that an operator has set, or else the most suitable one in
 * the pool, or else one from a built-in table, which the pool can add. Pure.
 */
public final class DraftChoice {
    /** The setting of a model that is to have no draft model. A model id always has an "@". */
    public static final String NONE = "none";

    /** A larger draft model takes about as long as it saves. */
    private static final int MIN_FILE_RATIO = 4;

    /** The same for the weights that a token reads, which are few in a mixture of experts. */
    private static final int MIN_ACTIVE_RATIO = 2;

    /** A smaller model knows too little language. */
    private static final long MIN_BYTES = 50_000_000;

    /** A larger one takes too much of a head's memory, and yields too few levels per round trip. */
    private static final long MAX_BYTES = 2_000_000_000;

    private static final double IDEAL_BYTES = 500_000_000;
    private static final int IDEAL_ACTIVE_RATIO = 10;

    /** Models of one family pad their vocabularies differently, by up to this many tokens. */
    private static final int MAX_PADDING = 512;

    /** What the choice depends on. */
    public record Traits(String architecture, int vocabulary, long fileBytes, double activeShare) {
        public static Traits of(ModelManifest manifest) {
            return new Traits(
                    manifest.architecture(),
                    manifest.vocabulary(),
                    manifest.fileBytes(),
                    manifest.experts().activeShare());
        }

        /** A family's dense models and mixtures of experts differ in a suffix: qwen3, qwen3moe. */
        private boolean isSiblingOf(Traits target) {
            return target.architecture.startsWith(architecture)
                    && Math.abs(target.vocabulary - vocabulary) <= MAX_PADDING;
        }

        private double activeBytes() {
            return activeShare * fileBytes;
        }

        private boolean suits(Traits target) {
            return fileBytes >= MIN_BYTES
                    && fileBytes <= MAX_BYTES
                    && fileBytes * MIN_FILE_RATIO <= target.fileBytes
                    && activeBytes() * MIN_ACTIVE_RATIO <= target.activeBytes();
        }
    }

    /**
     * A model on a hub.
     *
     * @param general whether it is also added for models of other families
     */
    public record BuiltIn(
            String name, String reference, String licence, boolean general, Traits traits) {}

    private static final String APACHE = "apache-2.0";

    private static final List<BuiltIn> TABLE =
            List.of(
                    row("HuggingFaceTB/SmolLM2-360M-Instruct", APACHE, true, "llama", 49_152, 386),
                    row("bartowski/SmolLM2-135M-Instruct", APACHE, true, "llama", 49_152, 145),
                    row(
                            "bartowski/Llama-3.2-1B-Instruct",
                            "llama3.2",
                            false,
                            "llama",
                            128_256,
                            1_320),
                    row("Qwen/Qwen2.5-0.5B-Instruct", APACHE, false, "qwen2", 151_936, 676),
                    row("Qwen/Qwen3-0.6B", APACHE, false, "qwen3", 151_936, 639),
                    row("unsloth/Qwen3.5-0.8B", APACHE, false, "qwen35", 248_320, 812),
                    row("ggml-org/gemma-3-270m-it", "gemma", false, "gemma3", 262_144, 292));

    private DraftChoice() {}

    private static BuiltIn row(
            String repository,
            String licence,
            boolean general,
            String architecture,
            int vocabulary,
            long megabytes) {
        return new BuiltIn(
                repository.substring(repository.indexOf('/') + 1),
                "hf.co/" + repository + "-GGUF:Q8_0",
                licence,
                general,
                new Traits(architecture, vocabulary, megabytes * 1_000_000, 1));
    }

    /** True if the pool's feature level has automatic drafts, of any vocabulary. */
    public static boolean isSupported(PoolState state) {
        return state.cluster().level() >= FeatureLevel.AUTOMATIC_DRAFTS;
    }

    /** True if a draft model is of its target's family. */
    public static boolean isSibling(ModelRecord draft, ModelRecord target) {
        return Traits.of(draft.manifest()).isSiblingOf(Traits.of(target.manifest()));
    }

    /** True if the pool chooses this model's draft model. */
    public static boolean isAutomatic(PoolState state, ModelRecord model) {
        return model.draftModelId().isEmpty()
                && model.manifest().hasWeights()
                && isSupported(state)
                && ModelTask.of(model.manifest()) == ModelTask.GENERATION;
    }

    /** Returns a published model's draft model; empty if it has none. */
    public static Optional<ModelRecord> of(PoolState state, ModelRecord model) {
        return isAutomatic(state, model)
                ? published(state, Traits.of(model.manifest()))
                : Optional.ofNullable(state.models().get(model.draftModelId()));
    }

    /** Returns the pool's most suitable draft model for a target. */
    public static Optional<ModelRecord> published(PoolState state, Traits target) {
        Stream<ModelRecord> usable =
                state.models().values().stream()
                        .filter(model ->
                                model.phase().hasName()
                                        && model.manifest().hasWeights()
                                        && ModelTask.of(model.manifest()) == ModelTask.GENERATION);
        return best(usable, model -> Traits.of(model.manifest()), target);
    }

    /** Returns the draft model that the pool would add for a published model. */
    public static Optional<BuiltIn> toAdd(PoolState state, ModelRecord model) {
        return isAutomatic(state, model)
                ? toAdd(state, Traits.of(model.manifest()))
                : Optional.empty();
    }

    /** Returns the model that the pool would add for a target; empty if it has a suitable one. */
    public static Optional<BuiltIn> toAdd(PoolState state, Traits target) {
        if (!isSupported(state) || published(state, target).isPresent()) {
            return Optional.empty();
        }
        return best(
                TABLE.stream().filter(row -> row.general || row.traits.isSiblingOf(target)),
                BuiltIn::traits,
                target);
    }

    /** Prefers a sibling, and then the size nearest to the ideal one. */
    private static <T> Optional<T> best(
            Stream<T> models, Function<T, Traits> traits, Traits target) {
        double ideal = Math.min(IDEAL_BYTES, target.activeBytes() / IDEAL_ACTIVE_RATIO);
        Comparator<Traits> order =
                Comparator.comparing((Traits draft) -> !draft.isSiblingOf(target))
                        .thenComparingDouble(
                                draft -> Math.abs(StrictMath.log(draft.activeBytes() / ideal)));
        return models.filter(model -> traits.apply(model).suits(target))
                .min(Comparator.comparing(traits, order));
    }
}
