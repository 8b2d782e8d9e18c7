package coop.sahkar.donor;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * What a worker is doing, in the file {@code state} of its data folder, for other commands.
 *
 * @param pause why it is paused, if it is
 * @param appliedPause the end of the donor's pause that it has last read
 * @param problems its current problems
 * @param pauseWarning which models are down while it is paused; empty if none
 * @param attached whether a coordinator has admitted it
 * @param poolModels the ids of the pool's models when it was last attached; empty if unknown
 * @param engine the {@linkplain LentEngine#lines description} of its engine; empty if it has none
 */
public record WorkerState(
        Pause pause,
        Instant appliedPause,
        Map<Problems.Kind, String> problems,
        String pauseWarning,
        boolean attached,
        List<String> poolModels,
        List<String> engine) {
    private static final String FILE = "state";

    /** True if one of the donor's limits, or their own pause, is the reason. */
    public boolean isPausedByDonor() {
        return pause.cause() == Pause.Cause.DONOR;
    }

    public boolean isShortOfMemory() {
        return pause.cause() == Pause.Cause.MEMORY;
    }

    /** Reads the state; empty if no worker of this release has run here. */
    public static Optional<WorkerState> read(Path folder) throws IOException {
        return PropertyFiles.read(folder.resolve(FILE))
                .map(values -> {
                    Map<Problems.Kind, String> problems = new EnumMap<>(Problems.Kind.class);
                    for (Problems.Kind kind : Problems.Kind.values()) {
                        problems.compute(kind, (_, _) -> values.get(key(kind)));
                    }
                    return new WorkerState(
                            Pause.parse(
                                    values.getOrDefault("pause-cause", ""),
                                    values.getOrDefault("pause-reason", "")),
                            Instant.ofEpochMilli(PropertyFiles.number(values, "applied-pause")),
                            problems,
                            values.getOrDefault("pause-warning", ""),
                            Boolean.parseBoolean(values.get("attached")),
                            Stream.of(values.getOrDefault("pool-models", "").split(" "))
                                    .filter(id -> !id.isEmpty())
                                    .toList(),
                            values.getOrDefault("engine", "").lines().toList());
                });
    }

    void write(Path folder) throws IOException {
        Map<String, String> values =
                new TreeMap<>(
                        Map.of(
                                "pause-reason",
                                pause.message(),
                                "pause-cause",
                                pause.cause().name(),
                                "pause-warning",
                                pauseWarning,
                                "attached",
                                Boolean.toString(attached),
                                "pool-models",
                                String.join(" ", poolModels),
                                "engine",
                                String.join("\n", engine),
                                "applied-pause",
                                Long.toString(appliedPause.toEpochMilli())));
        problems.forEach((kind, message) -> values.put(key(kind), message));
        PropertyFiles.write(folder.resolve(FILE), values);
    }

    private static String key(Problems.Kind kind) {
        return "problem." + kind.name().toLowerCase(Locale.ROOT);
    }
}
