package coop.sahkar.coordinator.placement;

import java.util.ArrayList;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/** One model's distance from its target, while a {@link StepBuilder} changes its shards. */
final class ModelProgress {

    final PlanModel model;
    final Target.Resident resident;
    final List<Replica> wanted = new ArrayList<>();
    final List<Replica> serving;

    /** The wanted shards that are assigned, and do not serve yet. */
    final List<Replica> loading = new ArrayList<>();

    /** The wanted shards that are not assigned yet. */
    final List<Replica> missing = new ArrayList<>();

    /** The serving shards that are not wanted, those of leaving workers first. */
    final List<Replica> outgoing = new ArrayList<>();

    private final ActiveShards active;

    ModelProgress(PlanModel model, Target.Resident resident, ActiveShards active) {
        this.model = model;
        this.resident = resident;
        this.active = active;
        this.serving = new ArrayList<>(active.serving(model));
    }

    boolean isPending() {
        return !missing.isEmpty() || !loading.isEmpty();
    }

    List<Replica> missingPrimary() {
        return resident.primary().stream().filter(missing::contains).toList();
    }

    boolean primaryServes() {
        return !resident.primary().isEmpty() && serving.containsAll(resident.primary());
    }

    Move.Goal goal() {
        if (!primaryServes() && active.needsRepair(model)) {
            return Move.Goal.SERVICE;
        }
        if (active.lengthensContext(model, resident.primary())) {
            return Move.Goal.CONTEXT;
        }
        if (resident.forSpeed()) {
            return Move.Goal.SPEED;
        }
        return primaryServes() && isPending() ? Move.Goal.SPARES : Move.Goal.LAYOUT;
    }

    /**
     * True if the model stays served without these shards, and does not come to depend on a worker
     * that is leaving, or that is only assumed to serve.
     */
    boolean survivesWithout(List<Replica> removed) {
        List<Replica> rest = without(removed);
        return Stream.<UnaryOperator<List<Replica>>>of(
                        all -> all,
                        active::staying,
                        active::reported,
                        all -> active.staying(active.reported(all)))
                .allMatch(some ->
                        model.hasRoute(some.apply(rest)) || !model.hasRoute(some.apply(serving)));
    }

    /** True if it also keeps its context and its redundancy, as far as its target has them. */
    boolean isUnharmedWithout(List<Replica> removed) {
        List<Replica> rest = without(removed);
        return !model.hasRoute(serving)
                || (survivesWithout(removed)
                        && model.context(rest)
                                >= Math.min(model.context(serving), model.context(wanted))
                        && critical(rest) <= Math.max(critical(serving), critical(wanted)));
    }

    private long critical(List<Replica> replicas) {
        return Chains.criticalWorkers(model.cuts().blockCount(), replicas);
    }

    private List<Replica> without(List<Replica> removed) {
        return serving.stream().filter(replica -> !removed.contains(replica)).toList();
    }
}
