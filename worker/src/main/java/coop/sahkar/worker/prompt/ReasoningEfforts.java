package coop.sahkar.worker.prompt;

import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/**
 * Adapts {@code reasoning_effort} to a chat template that refuses some of the usual levels. Hy3's
 * takes only {@code no_think}, {@code low} and {@code high}, while agents send {@code medium} or
 * {@code xhigh} without being asked to.
 *
 * @param accepted the levels that the template renders
 * @param isSwitch whether the effort is the template's only way to turn reasoning on and off
 */
record ReasoningEfforts(List<String> accepted, boolean isSwitch) {
    private static final String EFFORT = "reasoning_effort";
    private static final String ENABLE_THINKING = "enable_thinking";

    /** The levels that turn reasoning off. */
    private static final List<String> OFF = List.of("none", "no_think");

    /** All levels, lowest first. */
    private static final List<String> LEVELS =
            List.of("none", "no_think", "minimal", "low", "medium", "high", "xhigh", "max");

    /** For a template that refuses no level. */
    static final ReasoningEfforts ANY = new ReasoningEfforts(LEVELS, false);

    /**
     * Finds the levels of a template.
     *
     * @param renders tells whether the template renders a chat with these variables
     */
    static ReasoningEfforts probe(String source, Predicate<Map<String, Object>> renders) {
        if (!source.contains(EFFORT)) {
            return ANY;
        }
        List<String> accepted =
                LEVELS.stream().filter(level -> renders.test(Map.of(EFFORT, level))).toList();
        return accepted.equals(LEVELS)
                ? ANY
                : new ReasoningEfforts(
                        accepted,
                        !source.contains(ENABLE_THINKING)
                                && accepted.stream().anyMatch(OFF::contains));
    }

    /**
     * Replaces a refused level with the nearest accepted one, or the higher of two. That never
     * turns reasoning on or off.
     */
    Map<String, Object> adapt(Map<String, Object> values) {
        Object wanted = values.get(EFFORT);
        if (isSwitch
                && values.get(ENABLE_THINKING) instanceof Boolean enabled
                && (wanted == null || !enabled)) {
            wanted = enabled ? "high" : "none";
        }
        if (!(wanted instanceof String level) || !LEVELS.contains(level)) {
            return values;
        }
        Map<String, Object> adapted = new HashMap<>(values);
        accepted.reversed().stream()
                .filter(other -> OFF.contains(other) == OFF.contains(level))
                .min(
                        Comparator.comparingInt(
                                other -> Math.abs(LEVELS.indexOf(other) - LEVELS.indexOf(level))))
                .ifPresent(nearest -> adapted.put(EFFORT, nearest));
        return adapted;
    }
}
