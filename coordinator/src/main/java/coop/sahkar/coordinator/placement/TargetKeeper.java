package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.cost.Pipeline;
import coop.sahkar.coordinator.liveness.HeldShard;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Decides when the target is computed again: when its inputs change, a model begins to serve, or
 * the target is reached. Progress towards it changes nothing, so a half-finished move is not
 * undone.
 */
final class TargetKeeper {

    /** In a larger pool, other inputs change often enough to notice new latencies. */
    private static final int MAX_WATCHED_WORKERS = 16;

    private Target target = Target.NONE;
    private Step step = Step.NONE;
    private @Nullable PlanInput lastInput;
    private LoadOrder lastOrder = LoadOrder.EMPTY;
    private int lastLocalLinks;
    private long targetsMade;

    /** Updates the target and the step. A follower follows the leader's placement. */
    void update(PlanInput input, LoadOrder order, Activity activity, PlacementSnapshot snapshot) {
        boolean changed = !input.equals(lastInput);
        boolean stale =
                lastInput == null
                        || !order.isEquivalent(lastOrder)
                        || (changed && !(snapshot.isLeader() && isProgress(lastInput, input)));
        boolean waits = step.moves().values().stream().anyMatch(move -> move.deadlineMillis() > 0);
        if (!stale && (changed || waits || !isActive(input))) {
            step = new StepBuilder(target, input, activity).build();
        }
        int localLinks = localLinks(input, snapshot.distances());
        boolean atRest =
                step.moves().values().stream()
                        .allMatch(move -> move.state() == Move.State.OTHER_MODEL);
        if (stale || ((changed || localLinks != lastLocalLinks) && atRest && isActive(input))) {
            target =
                    Target.of(
                            input.withDistances(snapshot.distances()),
                            order,
                            atRest ? Target.NONE : target);
            step = new StepBuilder(target, input, activity).build();
            lastOrder = order;
            lastLocalLinks = localLinks;
            targetsMade++;
        }
        lastInput = input;
    }

    /** Counts the LAN links, which are measured only some seconds after a worker has joined. */
    private static int localLinks(PlanInput input, Distances distances) {
        List<String> ids =
                input.workers().stream().limit(MAX_WATCHED_WORKERS).map(PlanWorker::id).toList();
        return (int)
                ids.stream()
                        .flatMap(from -> ids.stream().map(to -> distances.micros(from, to)))
                        .filter(micros -> micros < Pipeline.LOCAL_MICROS)
                        .count();
    }

    private boolean isActive(PlanInput input) {
        return step.assignments().equals(input.current().assignments());
    }

    private boolean isProgress(PlanInput before, PlanInput after) {
        return conditions(before).equals(conditions(after))
                && served(before).containsAll(served(after));
    }

    private static List<String> served(PlanInput input) {
        return input.models().stream()
                .filter(new ActiveShards(input)::isServed)
                .map(PlanModel::id)
                .toList();
    }

    /** Returns what an input says besides the loaded shards and the files of the target. */
    private List<Object> conditions(PlanInput input) {
        List<Object> all =
                new ArrayList<>(
                        List.of(
                                input.leaving().size(),
                                input.kvPositions(),
                                input.minKvPositions()));
        // A drift in use is not worth abandoning a new chain.
        boolean moving =
                !step.prefetches().isEmpty()
                        || step.moves().values().stream()
                                .anyMatch(m -> m.goal() == Move.Goal.SPEED);
        input.models().forEach(model -> all.add(moving ? model.unused() : model));
        for (PlanWorker worker :
                Stream.concat(input.workers().stream(), input.leaving().stream()).toList()) {
            List<HeldShard> files = new ArrayList<>(worker.onDisk());
            target.shardsOf(worker.id())
                    .forEach(shard -> files.remove(new HeldShard(shard.modelId(), shard.span())));
            all.add(worker.serving(List.of()).withOnDisk(files));
        }
        return all;
    }

    Target target() {
        return target;
    }

    Step step() {
        return step;
    }

    long targetsMade() {
        return targetsMade;
    }

    boolean hasSeen(PlanInput input) {
        return input.equals(lastInput);
    }
}
