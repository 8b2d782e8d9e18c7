package coop.sahkar.donor;

import coop.sahkar.base.ModelFilter;
import coop.sahkar.base.ModelNames;
import coop.sahkar.model.capacity.ModelFilters;
import coop.sahkar.proto.v1.DonorTerms;
import coop.sahkar.proto.v1.PoolNotice;
import coop.sahkar.worker.agent.config.GpuOffload;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * What a donor has set: limits, and a pause. It is the file {@code controls} in the worker's data
 * folder, which commands and the worker's page write, and which a running worker polls.
 */
public final class Controls {
    public static final Controls NONE = new Controls(Map.of());

    /** The end of a pause that lasts until the donor resumes. */
    public static final Instant FOREVER = Instant.ofEpochMilli(Long.MAX_VALUE);

    static final String FILE = "controls";
    private static final String PAUSED_UNTIL = "paused-until";

    /** Counts the donor's resumes, which also end a pause for memory. */
    private static final String RESUMES = "resumes";

    /** Prefixes the value that a limit last had in the settings file or the environment. */
    private static final String CONFIGURED = "configured.";

    /** Prefixes the limits with which a command last started. */
    private static final String ARGUMENTS = "arguments.";

    private final SortedMap<String, String> values;

    private Controls(Map<String, String> values) {
        this.values = new TreeMap<>(values);
    }

    /** Reads the controls; empty if the folder has none. The values are not {@link #validate}d. */
    public static Optional<Controls> read(Path folder) throws IOException {
        return PropertyFiles.read(folder.resolve(FILE)).map(Controls::new);
    }

    public void write(Path folder) throws IOException {
        PropertyFiles.write(folder.resolve(FILE), values);
    }

    /**
     * Checks values that may have been edited by hand.
     *
     * @throws IllegalArgumentException naming the limit and the command that resets it
     */
    public Controls validate() {
        for (Limit limit : Limit.values()) {
            try {
                String _ = describe(limit);
            } catch (IllegalArgumentException e) {
                throw new IllegalArgumentException(
                        "The saved limit %s is invalid: %s. Set it again, or reset it with 'sahkar limits --%s default'."
                                .formatted(limit.key(), e.getMessage(), limit.key()),
                        e);
            }
        }
        return this;
    }

    /** A limit as it was typed; empty if it is not set. */
    public String text(Limit limit) {
        return values.getOrDefault(limit.key(), "");
    }

    public String describe(Limit limit) {
        return limit.describe(text(limit));
    }

    public boolean isSet(Limit limit) {
        return !limit.isReset(text(limit));
    }

    /** See {@link Limit#number}; empty if the limit is not set. */
    public OptionalLong number(Limit limit) {
        return isSet(limit) ? OptionalLong.of(limit.number(text(limit))) : OptionalLong.empty();
    }

    public GpuOffload gpu() {
        return isSet(Limit.GPU) ? Limit.gpuOffload(text(Limit.GPU)) : GpuOffload.AUTO;
    }

    /** The cards that may be used; empty for all. */
    public List<String> gpuCards() {
        return isSet(Limit.GPU_CARDS) ? Limit.cards(text(Limit.GPU_CARDS)) : List.of();
    }

    /** The terms that say which models the machine takes. */
    public DonorTerms modelTerms() {
        return DonorTerms.newBuilder()
                .addAllAllowedModels(models(Limit.MODELS))
                .addAllRefusedModels(models(Limit.REFUSE_MODELS))
                .build();
    }

    private List<String> models(Limit limit) {
        return isSet(limit) ? ModelEntries.parse(text(limit)) : List.of();
    }

    /**
     * Returns a message for each entry of the two lists of models that matches none of the pool's.
     *
     * @param modelIds the pool's models; empty if they are unknown
     */
    public List<String> unmatchedModels(List<String> modelIds) {
        return Stream.of(Limit.REFUSE_MODELS, Limit.MODELS)
                .filter(_ -> !modelIds.isEmpty())
                .flatMap(limit ->
                        models(limit).stream()
                                .flatMap(entry ->
                                        ModelEntries.describeUnmatched(entry, modelIds).stream())
                                .map(message -> "--%s: %s".formatted(limit.key(), message)))
                .toList();
    }

    /** Names the limits that are set but do not apply to an external engine; empty if none. */
    public Optional<String> unusedWithEngine() {
        List<String> unused =
                Stream.of(Limit.values())
                        .filter(limit -> isSet(limit) && !limit.appliesToEngine())
                        .map(limit -> "--" + limit.key())
                        .toList();
        return unused.isEmpty()
                ? Optional.empty()
                : Optional.of(
                        "Not used while the worker lends an engine: %s. Limit the engine in its own settings, or return to layers with --engine off."
                                .formatted(String.join(", ", unused)));
    }

    /** Returns the names of the pool's models that the machine takes, or of the others. */
    public List<String> modelNames(PoolNotice pool, boolean allowed) {
        ModelFilter filter = ModelFilters.of(modelTerms());
        return pool.getModelsList().stream()
                .filter(id -> filter.allows(id) == allowed)
                .map(ModelNames::of)
                .distinct()
                .toList();
    }

    /**
     * Returns a copy with a limit set, or reset by {@code default}.
     *
     * @throws IllegalArgumentException if the value is invalid
     */
    public Controls with(Limit limit, String text) {
        if (!text.strip().equals(text(limit))) {
            limit.checkTyped(text);
        }
        return with(limit.key(), limit.isReset(text) ? "" : text.strip());
    }

    /**
     * Applies a limit from the settings file or the environment if it has changed there. Otherwise
     * every restart would undo what the donor has set since.
     *
     * @param text empty if the limit is not configured
     */
    public Controls withConfigured(Limit limit, String text) {
        String before = values.getOrDefault(CONFIGURED + limit.key(), "");
        boolean applies =
                text.isEmpty() ? text(limit).equals(before) : !text.strip().equals(before);
        return (applies ? with(limit, text) : this).with(CONFIGURED + limit.key(), text.strip());
    }

    /**
     * Applies the limits with which a command starts, if they differ from those of its last start.
     * If an older release has not recorded those, it applies the limits that are not set.
     */
    public Controls withArguments(String command, Map<Limit, String> arguments) {
        String before = values.get(ARGUMENTS + command);
        StringBuilder now = new StringBuilder("|");
        Controls next = this;
        for (Map.Entry<Limit, String> argument : arguments.entrySet()) {
            String text = argument.getKey().key() + "=" + argument.getValue().strip() + "|";
            if (before == null ? !isSet(argument.getKey()) : !before.contains("|" + text)) {
                next = next.with(argument.getKey(), argument.getValue());
            }
            now.append(text);
        }
        return next.with(ARGUMENTS + command, now.toString());
    }

    /** The end of the donor's pause; in the past if there is none. */
    public Instant pausedUntil() {
        return Instant.ofEpochMilli(PropertyFiles.number(values, PAUSED_UNTIL));
    }

    public Controls withPauseUntil(Instant end) {
        return with(PAUSED_UNTIL, Long.toString(end.toEpochMilli()));
    }

    public Controls withoutPause() {
        return with(PAUSED_UNTIL, "").with(RESUMES, Long.toString(resumes() + 1));
    }

    long resumes() {
        return PropertyFiles.number(values, RESUMES);
    }

    /** True if a running worker must reload its layers to go from these controls to others. */
    boolean needsRestartFor(Controls next) {
        return Stream.of(Limit.values())
                .anyMatch(limit -> limit.needsRestart() && !text(limit).equals(next.text(limit)));
    }

    private Controls with(String key, String value) {
        Controls copy = new Controls(values);
        copy.values.compute(key, (_, _) -> value.isEmpty() ? null : value);
        return copy;
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof Controls controls && values.equals(controls.values);
    }

    @Override
    public int hashCode() {
        return values.hashCode();
    }
}
