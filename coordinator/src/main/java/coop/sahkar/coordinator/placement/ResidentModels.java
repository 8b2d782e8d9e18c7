package coop.sahkar.coordinator.placement;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Chooses the models that get memory. Pinned models come first, then each model of the {@link
 * LoadOrder} that fits beside those before it, with the context that it has without them. No
 * context shrinks for another model. A model gives way only once its successor is on the workers'
 * disks. Pure.
 */
final class ResidentModels {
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
    private final Map<List<String>, Layout> trials = new LinkedHashMap<>();

    ResidentModels(PlanInput input, LoadOrder order) {
        this.input = input;
        this.order = order;
        this.lentBytes = input.workers().stream().mapToLong(PlanWorker::lentBytes).sum();
        Map<String, PlanModel> byId = new TreeMap<>();
        input.models().forEach(model -> byId.put(model.id(), model));
        this.pinned =
                input.models().stream().filter(m -> !order.models().contains(m.id())).toList();
        this.onDemand = order.models().stream().map(byId::get).filter(Objects::nonNull).toList();
    }

    /**
     * Returns the models that get memory now, and adds the shards to prefetch for those that
     * follow.
     */
    List<PlanModel> choose(List<Replica> upcoming) {
        return choose(upcoming, MAX_ROUNDS);
    }

    private List<PlanModel> choose(List<Replica> upcoming, int rounds) {
        if (order.expired().isEmpty()
                && (onDemand.isEmpty() || input.models().size() == 1 || allFit())) {
            return input.models();
        }
        List<PlanModel> wanted =
                onDemand.stream().filter(model -> !order.expired().contains(model.id())).toList();
        List<PlanModel> resident = select(wanted);
        ActiveShards active = new ActiveShards(input);
        if (rounds == 0 || wanted.stream().filter(active::isServed).allMatch(resident::contains)) {
            return resident;
        }
        List<PlanModel> others = new ArrayList<>(input.models());
        for (PlanModel model : resident) {
            List<Replica> chain = PlannedShard.replicas(outcome(resident, model).primary());
            List<Replica> all = Stream.concat(upcoming.stream(), chain.stream()).toList();
            List<Replica> pending = active.pending(all).stream().filter(chain::contains).toList();
            if (!order.placed().contains(model.id()) && upcoming.addAll(pending)) {
                others.remove(model);
            }
        }
        return others.size() == input.models().size()
                ? resident
                : new ResidentModels(input.withModels(others), order).choose(upcoming, rounds - 1);
    }

    /** Adds how the models that are unloaded or crowded out would fare on request. */
    void addProspects(
            Set<String> resident,
            Map<String, String> shortfalls,
            Map<String, Target.ShortContext> contexts) {
        for (PlanModel model : onDemand) {
            String id = model.id();
            if (!resident.contains(id)
                    || (shortfalls.containsKey(id) && resident.size() > pinned.size() + 1)) {
                String shortfall = shortfallAlone(model);
                shortfalls.compute(id, (_, _) -> shortfall.isEmpty() ? null : shortfall);
                if (shortfallsAlone.size() <= MAX_TRIAL_PLANS) {
                    alone(model).shortContext().ifPresent(context -> contexts.put(id, context));
                }
            }
        }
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
            } else if (resident.size() == pinned.size() && fitsUntilStop(model)) {
                return trial;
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

    /** True if a model fits beside the pinned ones thanks to the workers whose hours end soon. */
    private boolean fitsUntilStop(PlanModel model) {
        if (context(alone(model)) == 0) {
            return shortfallAlone(model).isEmpty();
        }
        if (!order.placed().contains(model.id()) || input.atScheduledStop().equals(input)) {
            return false;
        }
        Layout withAll = Layout.foresee(input.withModels(plus(pinned, model)));
        return pinned.stream()
                .allMatch(one -> context(withAll.model(one.id())) >= context(outcome(pinned, one)));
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
                        .mapToLong(model -> model.footprint().blockBytes().sum(model.layers()))
                        .sum()
                <= lentBytes;
    }

    /** Returns how a model fares among others, without the workers whose hours end soon. */
    private ModelAllocation outcome(List<PlanModel> models, PlanModel model) {
        return trials.computeIfAbsent(
                        models.stream().map(PlanModel::id).toList(),
                        _ -> Layout.foresee(input.withModels(models).atScheduledStop()))
                .model(model.id());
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

    /** True if no model loses context, or its start without a download, among all. */
    private boolean allFit() {
        List<PlanModel> all = input.models();
        return weightsFit(all)
                && all.stream().allMatch(model -> keepsContext(all, model))
                && onDemand.stream()
                        .limit(MAX_TRIAL_PLANS)
                        .allMatch(model ->
                                outcome(all, model).startsFromDisk()
                                        || !alone(model).startsFromDisk());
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
                            : Layouts.best(input.withModels(trial))
                                    .shortfalls()
                                    .getOrDefault(model.id(), ""));
        }
        return shortfallsAlone.getOrDefault(model.id(), "");
    }
}
