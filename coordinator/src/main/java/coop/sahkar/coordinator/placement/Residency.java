package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Chooses the models that get memory, and plans for them. Pinned models come first, then each model
 * of the {@link LoadOrder} that fits beside those before it. A model that must give way while it
 * has running responses is drained first. Pure.
 */
final class Residency {
    /** Beyond this many unloaded models, only their weights are compared with the memory. */
    private static final int MAX_TRIAL_PLANS = 16;

    /** Added to the quality of a model that needs no download; more than any KV cache size. */
    private static final int FROM_DISK = 1 << 24;

    private final PlanInput input;
    private final LoadOrder order;
    private final Function<PlanInput, Plan> planner;
    private final long lentBytes;
    private final List<PlanModel> pinned;
    private final Map<String, PlanModel> byId = new TreeMap<>();

    /** By model id, why it does not fit even with only the pinned models; empty text if it fits. */
    private final Map<String, String> shortfallsAlone = new TreeMap<>();

    /** By model id, the KV cache that it would get if loaded anew beside only the pinned models. */
    private final Map<String, Integer> cellsAlone = new TreeMap<>();

    /**
     * A plan, with a shortfall for each model that no request could load.
     *
     * @param draining the models that accept no new requests, and are unloaded once they are idle
     */
    record Result(Plan plan, Set<String> draining) {}

    private Residency(PlanInput input, LoadOrder order, Function<PlanInput, Plan> planner) {
        this.input = input;
        this.order = order;
        this.planner = planner;
        this.lentBytes =
                input.workers().stream().mapToLong(w -> w.memoryBytes() + w.gpus().bytes()).sum();
        this.pinned =
                input.models().stream().filter(m -> !order.models().contains(m.id())).toList();
        input.models().forEach(model -> byId.put(model.id(), model));
    }

    static Result plan(PlanInput input, LoadOrder order, Function<PlanInput, Plan> planner) {
        Residency residency = new Residency(input, order, planner);
        boolean uncontended =
                order.expired().isEmpty()
                        && (order.models().isEmpty()
                                || input.models().size() == 1
                                || residency.allFit(input));
        return uncontended ? new Result(planner.apply(input), Set.of()) : residency.plan();
    }

    private Result plan() {
        List<String> wanted =
                order.models().stream().filter(id -> !order.expired().contains(id)).toList();
        List<PlanModel> resident = select(wanted);
        Set<String> draining = new TreeSet<>(order.busy());
        resident.forEach(model -> draining.remove(model.id()));
        if (!draining.isEmpty()) {
            // Nothing is loaded or unloaded until the responses have finished.
            resident =
                    Stream.concat(
                                    pinned.stream()
                                            .filter(model -> order.placed().contains(model.id())),
                                    wanted.stream()
                                            .filter(order.placed()::contains)
                                            .map(this::model))
                            .toList();
        }
        Plan plan = planner.apply(withRoomForAll(input.withModels(resident)));
        SortedMap<String, String> shortfalls = new TreeMap<>(plan.shortfalls());
        if (!draining.isEmpty() && !pinned.isEmpty()) {
            // A pinned model that only waits for those responses lacks nothing.
            pinned.forEach(model -> shortfalls.remove(model.id()));
            shortfalls.putAll(planner.apply(input.withModels(pinned)).shortfalls());
        }
        for (String id : order.models()) {
            if (!resident.contains(model(id)) || shortfalls.containsKey(id)) {
                shortfalls.compute(
                        id, (_, _) -> shortfallAlone(id).isEmpty() ? null : shortfallAlone(id));
            }
        }
        return new Result(new Plan(plan.assignments(), shortfalls), draining);
    }

    private List<PlanModel> select(List<String> wanted) {
        List<PlanModel> resident = pinned;
        Map<String, Integer> quality = quality(resident);
        for (String id : wanted) {
            List<PlanModel> trial = plus(resident, id);
            boolean first = resident.size() == pinned.size();
            Map<String, Integer> next = weightsFit(trial) ? quality(trial) : Map.of();
            int cells = next.getOrDefault(id, 0) % FROM_DISK;
            boolean mayBeSmall = first || order.placed().contains(id);
            if (isNoWorse(next, quality)
                    && (mayBeSmall
                            ? isLargeEnough(model(id), cells)
                            : cells >= usefulCells(model(id)))) {
                resident = trial;
                quality = next;
            } else if (first && cells == 0 && shortfallAlone(id).isEmpty()) {
                return trial; // Only the planner's local search finds room for it.
            }
        }
        // A model that has lost a worker keeps its other shards while no model needs their memory.
        for (String id : wanted) {
            if (order.placed().contains(id)
                    && !resident.contains(model(id))
                    && !shortfallAlone(id).isEmpty()
                    && isNoWorse(quality(plus(resident, id)), quality)) {
                resident = plus(resident, id);
            }
        }
        return resident;
    }

    private PlanModel model(String id) {
        return Objects.requireNonNull(byId.get(id));
    }

    private List<PlanModel> plus(List<PlanModel> models, String id) {
        return Stream.concat(models.stream(), Stream.of(model(id))).toList();
    }

    private int usefulCells(PlanModel model) {
        return model.usefulPositions(input.kvPositions());
    }

    /**
     * False for a KV cache that repairs have left smaller than a new load would make it. Such a
     * model is unloaded, so that the next request gets a useful cache.
     */
    private boolean isLargeEnough(PlanModel model, int cells) {
        return cells >= usefulCells(model)
                || pinned.contains(model)
                || (cells > 0 && cells >= cellsAlone.computeIfAbsent(model.id(), this::planAlone));
    }

    private int planAlone(String id) {
        PlanInput alone = input.withModels(plus(pinned, id)).afterUnloading(id);
        return planner.apply(alone).assignments().values().stream()
                .flatMap(List::stream)
                .filter(shard -> shard.modelId().equals(id))
                .mapToInt(AssignedShard::kvCells)
                .min()
                .orElse(0);
    }

    /**
     * A cheap test that spares most trials. Pinned models may be unplaced, so they do not count.
     */
    private boolean weightsFit(List<PlanModel> models) {
        return models.stream()
                        .filter(model -> !pinned.contains(model))
                        .mapToLong(model ->
                                model.footprint()
                                        .weightBytes(new Span(0, model.cuts().blockCount())))
                        .sum()
                <= lentBytes;
    }

    /**
     * Rates how each model is covered if all contexts are shortened to the policy's KV cache. Like
     * the planner, it does without workers whose hours end soon.
     */
    private Map<String, Integer> quality(List<PlanModel> models) {
        Map<String, Integer> quality = new TreeMap<>();
        Planner.cover(
                        KvCacheSizer.cap(
                                input.withModels(models).atScheduledStop(), input.kvPositions()))
                .forEach((id, model) ->
                        quality.put(
                                id,
                                model.isCovered()
                                        ? Math.min(model.kvCells(), usefulCells(model(id)))
                                                + (model.startsFromDisk() ? FROM_DISK : 0)
                                        : 0));
        return quality;
    }

    private static boolean isNoWorse(Map<String, Integer> after, Map<String, Integer> before) {
        return before.entrySet().stream()
                .allMatch(model -> {
                    int now = after.getOrDefault(model.getKey(), 0);
                    return now >= model.getValue()
                            && now % FROM_DISK >= model.getValue() % FROM_DISK;
                });
    }

    /** True if every model gets a useful KV cache, or keeps one that cannot be larger. */
    private boolean allFit(PlanInput trial) {
        return weightsFit(trial.models())
                && Planner.cover(KvCacheSizer.cap(trial, Integer.MAX_VALUE)).values().stream()
                        .allMatch(model ->
                                model.isCovered()
                                        && (model.kvCells() >= usefulCells(model.spec())
                                                || (!model.initialShards().isEmpty()
                                                        && isLargeEnough(
                                                                model(model.id()),
                                                                model.kvCells()))));
    }

    /** Halves all contexts, down to the policy's KV cache, while that helps a model to fit. */
    private PlanInput withRoomForAll(PlanInput selected) {
        int longest =
                selected.models().stream()
                        .mapToInt(model -> model.desiredPositions(input.kvPositions()))
                        .max()
                        .orElse(0);
        for (int positions = longest;
                positions >= input.kvPositions() && selected.models().size() > 1;
                positions /= 2) {
            int limit = positions;
            PlanInput shorter =
                    selected.withModels(
                            selected.models().stream()
                                    .map(model -> model.withMaxSessionPositions(limit))
                                    .toList());
            if (allFit(shorter)) {
                return shorter;
            }
        }
        return selected;
    }

    private String shortfallAlone(String id) {
        if (!shortfallsAlone.containsKey(id)) {
            List<PlanModel> trial = plus(pinned, id);
            boolean fits =
                    weightsFit(trial)
                            && (shortfallsAlone.size() >= MAX_TRIAL_PLANS
                                    || quality(trial).getOrDefault(id, 0) > 0);
            shortfallsAlone.put(
                    id,
                    fits
                            ? ""
                            : planner.apply(input.withModels(trial))
                                    .shortfalls()
                                    .getOrDefault(id, ""));
        }
        return shortfallsAlone.getOrDefault(id, "");
    }
}
