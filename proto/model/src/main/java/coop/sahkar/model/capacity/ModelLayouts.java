package coop.sahkar.model.capacity;

import coop.sahkar.proto.v1.LayoutStage;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelLayout;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Describes which machines serve a model, as text and as JSON. */
public final class ModelLayouts {
    private ModelLayouts() {}

    /**
     * Says why a model is split or not, which machines it needs, and where a token's time goes.
     *
     * @param names returns a machine's name for its worker's id
     */
    public static String describe(ModelLayout layout, UnaryOperator<String> names) {
        String machines =
                list(layout.getStagesList().stream().map(LayoutStage::getWorkerId), " and ", names);
        String reason =
                switch (layout.getReason()) {
                    case "whole" ->
                            "Runs whole on "
                                    + machines
                                    + ", since a split would not be clearly faster";
                    case "memory" ->
                            "Split over "
                                    + machines
                                    + ", since it and its context fit on no single machine";
                    case "requested" -> "Split over " + machines + ", as its publisher asked";
                    default ->
                            "Split over "
                                    + machines
                                    + ", since one machine alone would not be faster";
                };
        String needs =
                layout.getEssentialWorkersCount() == 0
                        ? "any one machine may leave"
                        : "it stops without "
                                + list(layout.getEssentialWorkersList().stream(), " or ", names);
        return (layout.getNextCount() > 0 ? "Runs on " + machines + " for now" : reason)
                + "; "
                + needs
                + "."
                + speed(layout)
                + drafts(layout);
    }

    private static String drafts(ModelLayout layout) {
        String trips =
                layout.getTokensPerTrip() == 0
                        ? ""
                        : String.format(
                                Locale.ROOT,
                                " With drafts, recent responses got %.1f tokens per round trip.",
                                layout.getTokensPerTrip());
        return trips
                + switch (layout.getDraftLimit()) {
                    case "off" ->
                            " A draft model would make it faster: 'sahkar models draft MODEL --auto'.";
                    case "missing" ->
                            " A small chat model in the pool would draft for it, and make it faster.";
                    case "not_running" ->
                            " Its draft model is not running yet; more memory on its first machine may help.";
                    case "other_family" -> " A small model of its own family would draft better.";
                    default -> "";
                };
    }

    private static String speed(ModelLayout layout) {
        if (layout.getStagesList().stream().anyMatch(stage -> stage.getComputeMicros() <= 0)) {
            return "";
        }
        double compute =
                layout.getStagesList().stream().mapToLong(LayoutStage::getComputeMicros).sum()
                        / 1e3;
        double links = layout.getLinkMicros() / 1e3;
        return String.format(
                Locale.ROOT,
                " %.1f tokens/s: %.1f ms computing, %.1f ms on links.",
                1e3 / (compute + links),
                compute,
                links);
    }

    private static String list(
            Stream<String> workerIds, String conjunction, UnaryOperator<String> names) {
        List<String> all = workerIds.distinct().map(names).toList();
        return all.size() < 2
                ? String.join("", all)
                : String.join(", ", all.subList(0, all.size() - 1)) + conjunction + all.getLast();
    }

    /** Returns the JSON fields of a model's layout; null if it has none. */
    public static @Nullable Map<String, Object> fields(
            ModelCoverage model, UnaryOperator<String> names) {
        if (!model.hasLayout()) {
            return null;
        }
        ModelLayout layout = model.getLayout();
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("reason", layout.getReason());
        fields.put("stages", stages(layout.getStagesList(), names));
        fields.put("spares", stages(layout.getSparesList(), names));
        fields.put("next", stages(layout.getNextList(), names));
        fields.put("essential", layout.getEssentialWorkersList().stream().map(names).toList());
        fields.put("link_micros", layout.getLinkMicros());
        fields.put("tokens_per_trip", Math.round(100 * layout.getTokensPerTrip()) / 100.0);
        fields.put("draft_limit", layout.getDraftLimit());
        return fields;
    }

    private static List<Map<String, Object>> stages(
            List<LayoutStage> stages, UnaryOperator<String> names) {
        return stages.stream()
                .<Map<String, Object>>map(stage ->
                        new TreeMap<>(
                                Map.of(
                                        "machine",
                                        names.apply(stage.getWorkerId()),
                                        "first",
                                        stage.getSpan().getFirst(),
                                        "end",
                                        stage.getSpan().getEnd(),
                                        "compute_micros",
                                        stage.getComputeMicros())))
                .toList();
    }
}
