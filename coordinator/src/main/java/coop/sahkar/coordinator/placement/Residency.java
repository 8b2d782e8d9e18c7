package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * Chooses the models that get memory, and plans for them. Pinned models come first, then each model
 * of the {@link LoadOrder} that fits beside those before it, with the context that it has without
 * them. No context shrinks for another model. A model gives way only once its successor is on the
 * workers' disks, and is drained first if it has running responses. Pure.
 */
final class Residency {
    /** Beyond this many unloaded models, only their weights are compared with the memory. */
    private static final int MAX_TRIAL_PLANS = 16;

    /** How often models are chosen again without those that are being downloaded. */
    private static final int MAX_ROUNDS = 3;

    private final PlanInput input;
    private final LoadOrder order;
    private final long lentBytes;
    private final List<PlanModel> pinned;

    /** The other models, in the load order. */
    private final List<PlanModel> onDemand;

    /** By model id, why it does not fit even with only the pinned models; empty text if it fits. */
    private final Map<String, String> shortfallsAlone = new TreeMap<>();

    /** The outcome of each list of models that was tried. */
    private final Map<List<String>, Map<String, ModelAllocation>> trials = new LinkedHashMap<>();

    /**
     * A plan, with a shortfall for each model that no request could load.
     *
     * @param draining the models that accept no new requests, and are unloaded once they are idle
     */
    record Result(Plan plan, Set<String> draining) {}

    private Residency(PlanInput input, LoadOrder order) {
        this.input = input;
        this.order = order;
        this.lentBytes =
                input.workers().stream().mapToLong(w -> w.memoryBytes() + w.gpus().bytes()).sum();
        Map<String, PlanModel> byId = new TreeMap<>();
        input.models().forEach(model -> byId.put(model.id(), model));
        this.pinned =
                input.models().stream().filter(m -> !order.models().contains(m.id())).toList();
        this.onDemand = order.models().stream().map(byId::get).filter(Objects::nonNull).toList();
    }

    static Result plan(PlanInput input, LoadOrder order) {
        return new Residency(input, order).plan(new Prefetches(input), MAX_ROUNDS);
    }

    private Result plan(Prefetches prefetches, int rounds) {
        if (order.expired().isEmpty()
                && (onDemand.isEmpty() || input.models().size() == 1 || allFit())) {
            return result(KvCacheSizer.plan(input), input.models(), Set.of(), prefetches);
        }
        List<PlanModel> wanted =
                onDemand.stream().filter(model -> !order.expired().contains(model.id())).toList();
        List<PlanModel> resident = select(wanted);
        if (rounds > 0
                && wanted.stream()
                        .anyMatch(model -> !resident.contains(model) && input.isServed(model))) {
            List<PlanModel> others = new ArrayList<>(input.models());
            for (PlanModel model : resident) {
                if (!order.placed().contains(model.id())
                        && !input.isServed(model)
                        && prefetches.add(outcome(resident, model).primary())) {
                    others.remove(model);
                }
            }
            if (others.size() < input.models().size()) {
                return new Residency(input.withModels(others), order).plan(prefetches, rounds - 1);
            }
        }
        Set<String> draining = new TreeSet<>(order.busy());
        resident.forEach(model -> draining.remove(model.id()));
        // Nothing is loaded or unloaded until the responses have finished.
        List<PlanModel> loaded =
                draining.isEmpty()
                        ? resident
                        : Stream.concat(pinned.stream(), wanted.stream())
                                .filter(model -> order.placed().contains(model.id()))
                                .toList();
        return result(KvCacheSizer.plan(input.withModels(loaded)), loaded, draining, prefetches);
    }

    /** Adds what the plan does not know: the prospects of the models that it leaves out. */
    private Result result(
            Plan plan, List<PlanModel> loaded, Set<String> draining, Prefetches prefetches) {
        SortedMap<String, String> shortfalls = new TreeMap<>(plan.shortfalls());
        SortedMap<String, Plan.ShortContext> shortContexts = new TreeMap<>(plan.shortContexts());
        if (!draining.isEmpty() && !pinned.isEmpty()) {
            // A pinned model that only waits for those responses lacks nothing.
            pinned.forEach(model -> shortfalls.remove(model.id()));
            shortfalls.putAll(KvCacheSizer.plan(input.withModels(pinned)).shortfalls());
        }
        for (PlanModel model : onDemand) {
            boolean crowdedOut =
                    shortfalls.containsKey(model.id()) && loaded.size() > pinned.size() + 1;
            if (!loaded.contains(model) || crowdedOut) {
                shortfalls.compute(
                        model.id(),
                        (_, _) -> shortfallAlone(model).isEmpty() ? null : shortfallAlone(model));
                if (shortfallsAlone.size() <= MAX_TRIAL_PLANS) {
                    alone(model)
                            .shortContext()
                            .ifPresent(context -> shortContexts.put(model.id(), context));
                }
            }
        }
        SortedMap<String, List<HeldShard>> downloads = new TreeMap<>(prefetches.byWorker());
        plan.prefetches()
                .forEach((worker, shards) ->
                        downloads.merge(
                                worker,
                                shards,
                                (first, later) ->
                                        Stream.concat(first.stream(), later.stream()).toList()));
        return new Result(
                new Plan(plan.assignments(), shortfalls, downloads, shortContexts), draining);
    }

    private List<PlanModel> select(List<PlanModel> wanted) {
        List<PlanModel> resident = pinned;
        for (PlanModel model : wanted) {
            List<PlanModel> trial = plus(resident, model);
            if (!weightsFit(trial)) {
                continue;
            }
            // A model keeps its other shards, and their caches, while a worker reboots.
            boolean awaits =
                    model.absence() != PlanModel.Absence.NONE
                            && order.placed().contains(model.id())
                            && context(alone(model)) == 0;
            if ((awaits || keepsContext(trial, model)) && harmsNone(resident, trial)) {
                resident = trial;
            } else if (resident.size() == pinned.size()
                    && context(alone(model)) == 0
                    && shortfallAlone(model).isEmpty()) {
                return trial; // It fits only with the workers whose hours end soon.
            }
        }
        // A model that has lost a worker keeps its other shards while no model needs their memory.
        for (PlanModel model : wanted) {
            if (order.placed().contains(model.id())
                    && !resident.contains(model)
                    && !shortfallAlone(model).isEmpty()
                    && harmsNone(resident, plus(resident, model))) {
                resident = plus(resident, model);
            }
        }
        return resident;
    }

    private static List<PlanModel> plus(List<PlanModel> models, PlanModel model) {
        return Stream.concat(models.stream(), Stream.of(model)).toList();
    }

    /**
     * A cheap test that spares most trials. Pinned models may be unplaced, so they do not count.
     */
    private boolean weightsFit(List<PlanModel> models) {
        return models.stream()
                        .filter(model -> !pinned.contains(model))
                        .mapToLong(model ->
                                model.footprint()
                                        .blockBytes()
                                        .sum(new Span(0, model.cuts().blockCount())))
                        .sum()
                <= lentBytes;
    }

    /**
     * Returns how a model fares among others. Like the planner, it does without stopping workers.
     */
    private ModelAllocation outcome(List<PlanModel> models, PlanModel model) {
        return Objects.requireNonNull(
                trials.computeIfAbsent(
                                models.stream().map(PlanModel::id).toList(),
                                _ ->
                                        Planner.foresee(
                                                KvCacheSizer.cap(
                                                        input.withModels(models)
                                                                .atScheduledStop())))
                        .get(model.id()));
    }

    private ModelAllocation alone(PlanModel model) {
        return outcome(plus(pinned, model), model);
    }

    private int context(ModelAllocation model) {
        return model.isCovered()
                ? Math.min(model.kvCells(), model.spec().contextPositions(input.kvPositions()))
                : 0;
    }

    /** True if a model gets the context that it has beside only the pinned models. */
    private boolean keepsContext(List<PlanModel> models, PlanModel model) {
        int context = context(outcome(models, model));
        return context == model.contextPositions(input.kvPositions())
                || (context > 0
                        && context
                                >= context(
                                        pinned.contains(model)
                                                ? outcome(pinned, model)
                                                : alone(model)));
    }

    /** True if no model loses context, or its start without a download, among more models. */
    private boolean harmsNone(List<PlanModel> models, List<PlanModel> more) {
        return models.stream()
                .allMatch(model -> {
                    ModelAllocation before = outcome(models, model);
                    ModelAllocation after = outcome(more, model);
                    return context(after) >= context(before)
                            && (after.startsFromDisk() || !before.startsFromDisk());
                });
    }

    private boolean allFit() {
        List<PlanModel> all = input.models();
        return weightsFit(all) && all.stream().allMatch(model -> keepsContext(all, model));
    }

    private String shortfallAlone(PlanModel model) {
        if (!shortfallsAlone.containsKey(model.id())) {
            List<PlanModel> trial = plus(pinned, model);
            boolean fits =
                    weightsFit(trial)
                            && (shortfallsAlone.size() >= MAX_TRIAL_PLANS
                                    || context(alone(model)) > 0);
            shortfallsAlone.put(
                    model.id(),
                    fits
                            ? ""
                            : KvCacheSizer.plan(input.withModels(trial))
                                    .shortfalls()
                                    .getOrDefault(model.id(), ""));
        }
        return shortfallsAlone.getOrDefault(model.id(), "");
    }
}
