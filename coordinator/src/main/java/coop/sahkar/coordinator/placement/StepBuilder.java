package coop.sahkar.coordinator.placement;

import com.google.common.collect.Comparators;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.placement.Move.Goal;
import coop.sahkar.coordinator.placement.Move.State;
import coop.sahkar.coordinator.routing.Coverage;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * Takes the next safe step towards a target. Nothing else changes an assignment. Pure.
 *
 * <p>A shard that serves stays until its model's primary chain does, or until a wanted shard needs
 * its place. Such an exchange is one {@link Switch}, which happens whole or not at all. A switch
 * that would stop a model is a reload: it takes in that model's whole chain, is downloaded first,
 * and is the last resort. The target fits into memory, so a reload always does. A worker that does
 * not report keeps its assignment as it is.
 */
final class StepBuilder {

    /** A pool that is never idle still gets its better placement after this time. */
    static final long MAX_WAIT_MILLIS = 60 * 60_000;

    /** A stopped model's responses cannot move, so they get as long as requests wait for a load. */
    static final long MAX_STOP_WAIT_MILLIS = 4 * 60 * 60_000;

    /** A move for speed holds back new requests this long, and then waits for an idle moment. */
    static final long SPEED_DRAIN_MILLIS = 60_000;

    /** A shard with long cached chats stays in use this long, while an agent runs its tools. */
    static final long IDLE_MILLIS = 5 * 60_000;

    private final Target target;
    private final PlanInput input;
    private final Activity activity;
    private final ActiveShards active;
    private final Map<String, ModelProgress> models = new LinkedHashMap<>();
    private final SortedMap<String, List<AssignedShard>> next = new TreeMap<>();
    private final Set<Replica> prefetches = new LinkedHashSet<>();
    private final Map<String, Move> moves = new TreeMap<>();
    private final Set<String> draining = new TreeSet<>();

    /** Wanted shards, and the outgoing ones whose place they need. */
    private record Switch(List<Replica> added, List<Replica> removed) {}

    /** A reason to wait, and when it ends at the latest. */
    private record Wait(State reason, long deadlineMillis) {}

    /** What a switch would do to the models that lose shards. */
    private enum Handover {
        HARMLESS,
        /** One loses context or a spare, so the new shards are downloaded first. */
        HARMFUL,
        /** One would stop, or is in a move of its own. */
        BLOCKED
    }

    StepBuilder(Target target, PlanInput input, Activity activity) {
        this.target = target;
        this.input = input;
        this.activity = activity;
        this.active = new ActiveShards(input);
        for (PlanModel model : input.published()) {
            models.put(model.id(), new ModelProgress(model, target.resident(model.id()), active));
        }
    }

    Step build() {
        active.workers().forEach(this::compare);
        unloadModels();
        List<ModelProgress> residents =
                target.residents().keySet().stream()
                        .map(this::model)
                        .filter(model -> !awaitsDrain(model))
                        .toList();
        residents.forEach(this::releaseIfUnplaceable);
        residents.forEach(this::addFittingStages);
        residents.forEach(model -> handOver(model, model.missingPrimary(), true));
        residents.forEach(this::reload);
        residents.forEach(this::retire);
        addSpares(residents);
        input.current().assignments().keySet().forEach(this::keepForReturn);
        prefetches.addAll(target.upcoming());
        List.copyOf(prefetches).reversed().stream()
                .filter(this::overfillsDisk)
                .forEachOrdered(prefetches::remove);
        describeMoves();
        next.values().removeIf(List::isEmpty);
        next.values().forEach(shards -> shards.sort(WorkerAllocation.SHARD_ORDER));
        SortedMap<String, List<HeldShard>> files = new TreeMap<>();
        prefetches.forEach(one ->
                files.computeIfAbsent(one.workerId(), _ -> new ArrayList<>()).add(one.file()));
        return new Step(next, files, moves, draining);
    }

    /**
     * A model that needs the memory of a draining one loads nothing, so that it can still yield its
     * turn.
     */
    private boolean awaitsDrain(ModelProgress model) {
        return !draining.isEmpty()
                && model.serving.isEmpty()
                && model.loading.isEmpty()
                && !owners(switchFor(model.missingPrimary(), true)).stream()
                        .allMatch(this::isResident);
    }

    /** Compares a worker with its target. An unwanted shard that does not serve goes at once. */
    private void compare(PlanWorker worker) {
        List<AssignedShard> assigned = active.assigned(worker.id());
        List<AssignedShard> wanted =
                active.isLeaving(worker.id()) ? List.of() : target.shardsOf(worker.id());
        for (AssignedShard shard :
                Stream.concat(wanted.stream(), assigned.stream()).distinct().toList()) {
            Replica replica = new Replica(worker, shard);
            ModelProgress model = model(shard.modelId());
            boolean serves = model.serving.contains(replica);
            if (wanted.contains(shard)) {
                model.wanted.add(replica);
                if (!serves) {
                    (assigned.contains(shard) ? model.loading : model.missing).add(replica);
                }
            } else if (serves) {
                model.outgoing.add(replica);
            } else {
                assigned.remove(shard);
            }
        }
        next.put(worker.id(), assigned);
    }

    /** Unloads the models that get no memory, once the responses of all of them have ended. */
    private void unloadModels() {
        List<ModelProgress> unwanted =
                models.values().stream().filter(model -> !isResident(model)).toList();
        for (ModelProgress model : unwanted) {
            long deadline = activity.waitingSince(model.model) + MAX_STOP_WAIT_MILLIS;
            if (isRunning(model.serving)
                    && model.model.hasRoute(model.serving)
                    && activity.nowMillis() < deadline) {
                describe(model, State.RESPONSES, deadline);
                draining.add(model.model.id());
            }
        }
        if (draining.isEmpty()) {
            unwanted.forEach(model -> List.copyOf(model.outgoing).forEach(this::remove));
        }
    }

    /**
     * Returns the absence that keeps a model from having a chain. A target that was made without
     * downloads, to unblock other moves, may name one although no worker is absent.
     */
    private PlanModel.Absence awaited(ModelProgress model) {
        return Comparators.min(
                model.resident.awaited(), activity.absence(model.model).at(activity.nowMillis()));
    }

    /** A leaving worker does not wait for a replacement that cannot exist. */
    private void releaseIfUnplaceable(ModelProgress model) {
        if (awaited(model) == PlanModel.Absence.NONE && !model.model.hasRoute(model.wanted)) {
            List.copyOf(model.outgoing).stream()
                    .filter(shard -> active.isLeaving(shard.workerId()))
                    .forEach(this::remove);
        }
    }

    private void addFittingStages(ModelProgress model) {
        model.missingPrimary().stream()
                .filter(stage -> active.worker(stage).reporting())
                .filter(stage -> switchFor(List.of(stage), true).removed().isEmpty())
                .forEach(this::add);
    }

    /** Adds shards in the place of others that their models can do without. */
    private void handOver(ModelProgress model, List<Replica> shards, boolean primary) {
        if (!active.areReported(shards)) {
            return;
        }
        Switch change = switchFor(shards, primary);
        if (change.removed().isEmpty()) {
            apply(change);
            return;
        }
        Goal goal = primary ? model.goal() : Goal.SPARES;
        Handover handover = judge(model, change, goal, primary);
        List<Replica> pending = active.pending(shards);
        if (handover == Handover.BLOCKED || (handover == Handover.HARMFUL && !pending.isEmpty())) {
            prefetches.addAll(primary || handover == Handover.HARMFUL ? pending : List.of());
            return;
        }
        // An unassigned shard still finishes its responses, so a longer context need not wait.
        Optional<Wait> wait =
                goal == Goal.CONTEXT
                        ? Optional.empty()
                        : sessionWait(model, goal, change.removed());
        if (wait.isPresent()) {
            describe(model, wait.get());
            prefetches.addAll(pending);
        } else {
            apply(change);
        }
    }

    private Handover judge(ModelProgress model, Switch change, Goal goal, boolean primary) {
        boolean blocked = false;
        boolean harms = false;
        for (ModelProgress owner : owners(change)) {
            boolean harmed = !owner.isUnharmedWithout(change.removed());
            harms |= harmed && goal != Goal.SERVICE;
            // A load that is under way may make the switch harmless.
            boolean improves =
                    harmed
                            && !owner.loading.isEmpty()
                            && (!primary || (owner == model && goal == Goal.LAYOUT));
            blocked |=
                    improves
                            || !isResident(owner)
                            || !owner.survivesWithout(change.removed())
                            || (!primary && !owner.serving.containsAll(owner.resident.primary()));
        }
        return blocked ? Handover.BLOCKED : harms ? Handover.HARMFUL : Handover.HARMLESS;
    }

    /** Stops a model to load its primary chain, with the other models that this would stop. */
    private void reload(ModelProgress model) {
        Set<ModelProgress> stopped = new LinkedHashSet<>();
        Set<Replica> shards = new LinkedHashSet<>(model.missingPrimary());
        Switch change;
        do {
            change = switchFor(List.copyOf(shards), true);
            List<Replica> removed = change.removed();
            owners(change).stream()
                    .filter(one -> !one.survivesWithout(removed))
                    .forEach(stopped::add);
        } while (shards.addAll(
                stopped.stream().flatMap(m -> m.missingPrimary().stream()).toList()));
        List<Replica> added = change.added();
        if (stopped.isEmpty()
                || !active.areReported(added)
                || !owners(change).stream().allMatch(this::isResident)
                || !active.pending(added).isEmpty()
                || !stopped.stream().allMatch(one -> canReload(one, added))) {
            return;
        }
        Optional<Wait> wait = cacheWait(model, model.goal(), change.removed());
        if (wait.isPresent()) {
            describe(model, wait.get());
            return;
        }
        // Only a model that is losing a worker stops without waiting for its responses.
        stopped.removeIf(one -> one.goal() == Goal.SERVICE);
        long since = activity.waitingSince(model.model);
        if (stopped.stream().anyMatch(one -> isRunning(one.serving))
                && activity.nowMillis() < since + MAX_STOP_WAIT_MILLIS) {
            describe(model, State.RESPONSES, since + MAX_STOP_WAIT_MILLIS);
            long waited = activity.nowMillis() - since;
            boolean patient = waited >= SPEED_DRAIN_MILLIS && waited < MAX_WAIT_MILLIS;
            stopped.removeIf(one -> patient && one.goal() == Goal.SPEED);
            stopped.forEach(one -> draining.add(one.model.id()));
        } else {
            apply(change);
        }
    }

    /** True if a model needs a reload, and its stages that fit beside the old ones have loaded. */
    private boolean canReload(ModelProgress model, List<Replica> added) {
        List<Replica> chain = model.resident.primary();
        return !model.missingPrimary().isEmpty()
                && active.areReported(chain)
                && (model.goal() == Goal.LAYOUT
                        ? model.loading.isEmpty()
                        : Collections.disjoint(model.loading, chain))
                && chain.stream()
                        .map(stage -> active.readiness(stage, added))
                        .allMatch(readiness -> active.mayStopFor(model.model, readiness, chain));
    }

    /** Removes the outgoing shards that are no longer needed. */
    private void retire(ModelProgress model) {
        for (Replica shard : List.copyOf(model.outgoing)) {
            List<Replica> removed = List.of(shard);
            boolean unharmed = model.isUnharmedWithout(removed);
            if (unharmed && active.isLeaving(shard.workerId())) {
                remove(shard);
            } else if (unharmed
                    && active.areReported(removed)
                    && (model.primaryServes() || !model.isPending())) {
                sessionWait(model, model.goal(), removed)
                        .ifPresentOrElse(wait -> describe(model, wait), () -> remove(shard));
            }
        }
    }

    /** Spares take no place that a primary chain needs, and standbys do not delay its download. */
    private void addSpares(List<ModelProgress> residents) {
        Set<String> reserved = new TreeSet<>();
        models.values()
                .forEach(model ->
                        model.missingPrimary().forEach(one -> reserved.add(one.workerId())));
        for (ModelProgress model : residents) {
            int cells = model.model.context(model.resident.primary());
            for (Replica spare : List.copyOf(model.missing)) {
                boolean standby =
                        spare.shard().kvCells() < cells
                                || model.loading.stream()
                                        .anyMatch(one -> one.workerId().equals(spare.workerId()));
                if (!reserved.contains(spare.workerId())
                        && model.missingPrimary().isEmpty()
                        && (!standby || model.primaryServes())) {
                    handOver(model, List.of(spare), false);
                }
            }
        }
    }

    /** An absent worker keeps the shards that others may turn out to be unable to obtain. */
    private void keepForReturn(String workerId) {
        for (AssignedShard shard :
                active.isStaying(workerId) ? List.<AssignedShard>of() : active.assigned(workerId)) {
            PlanModel model = model(shard.modelId()).model;
            List<Span> served = active.serving(model).stream().map(Replica::span).toList();
            boolean unserved =
                    Coverage.missing(shard.span().end(), served).stream()
                            .anyMatch(shard.span()::overlaps);
            boolean lastCopy = !model.hasSource() && target.shortfalls().containsKey(model.id());
            if (target.residents().containsKey(model.id())
                    && !shardsOf(workerId).contains(shard)
                    && (lastCopy || (unserved && !active.isLeaving(workerId)))) {
                shardsOf(workerId).add(shard);
            }
        }
    }

    /** True if a prefetch would evict a file that is assigned, or that waits for its switch. */
    private boolean overfillsDisk(Replica prefetch) {
        PlanWorker worker = active.worker(prefetch);
        List<AssignedShard> files = new ArrayList<>(shardsOf(worker.id()));
        Stream<Replica> waiting =
                models.values().stream().flatMap(m -> m.missingPrimary().stream());
        Stream.concat(prefetches.stream(), waiting.filter(one -> worker.stores(one.file())))
                .filter(one -> one.workerId().equals(worker.id()))
                .forEach(one -> files.add(one.shard()));
        return !active.fitsDisk(worker, files);
    }

    /** Chooses the outgoing shards that must make room: those that are missed least. */
    private Switch switchFor(List<Replica> added, boolean primary) {
        List<Replica> removed = new ArrayList<>();
        Map<String, List<AssignedShard>> after = new TreeMap<>();
        for (Replica replica : added) {
            List<AssignedShard> shards =
                    after.computeIfAbsent(replica.workerId(), id -> new ArrayList<>(shardsOf(id)));
            List<Replica> outgoing = new ArrayList<>();
            shards.forEach(shard -> outgoing.add(new Replica(active.worker(replica), shard)));
            outgoing.removeIf(one -> !model(one.modelId()).outgoing.contains(one));
            outgoing.sort(
                    Comparator.comparing((Replica one) -> !one.file().equals(replica.file()))
                            .thenComparing(
                                    one -> !model(one.modelId()).survivesWithout(List.of(one)))
                            .thenComparing(one -> !activity.of(one).equals(Activity.Use.NONE)));
            while (!outgoing.isEmpty() && !active.fitsBeside(replica, shards, primary)) {
                removed.add(outgoing.removeFirst());
                shards.remove(removed.getLast().shard());
            }
            shards.add(replica.shard());
        }
        return new Switch(added, removed);
    }

    /** Returns a wait if removing these shards would cost sessions their KV caches. */
    private Optional<Wait> sessionWait(ModelProgress model, Goal goal, List<Replica> removed) {
        if (model.outgoing.stream().anyMatch(shard -> active.isLeaving(shard.workerId()))) {
            return Optional.empty();
        }
        long deadline = activity.waitingSince(model.model) + MAX_WAIT_MILLIS;
        return cacheWait(model, goal, removed)
                .or(() ->
                        until(State.RESPONSES, deadline)
                                .filter(_ -> goal != Goal.SERVICE && isRunning(removed)));
    }

    /** Returns a wait for long chats, unless the goal is worth more than their caches. */
    private Optional<Wait> cacheWait(ModelProgress model, Goal goal, List<Replica> removed) {
        long since = activity.waitingSince(model.model);
        OptionalLong busyAt =
                removed.stream()
                        .filter(shard -> goal != Goal.SPEED || !model.outgoing.contains(shard))
                        .map(activity::of)
                        .filter(Activity.Use::longChat)
                        .mapToLong(use -> Math.max(since, use.busyAtMillis()))
                        .max();
        if (busyAt.isEmpty() || goal == Goal.CONTEXT) {
            return Optional.empty();
        }
        // New boundaries would cost the stages that outlast an outage their caches too.
        return goal == Goal.SERVICE
                ? until(State.ABSENT_WORKER, activity.absence(model.model).outageMillis())
                : until(State.CACHED_CHATS, since + MAX_WAIT_MILLIS)
                        .filter(_ -> activity.nowMillis() - busyAt.getAsLong() < IDLE_MILLIS);
    }

    private boolean isRunning(List<Replica> shards) {
        return shards.stream().anyMatch(shard -> activity.of(shard).running());
    }

    /** Returns a wait, unless its deadline has passed. */
    private Optional<Wait> until(State reason, long deadlineMillis) {
        return Optional.of(new Wait(reason, deadlineMillis))
                .filter(_ -> activity.nowMillis() < deadlineMillis);
    }

    /** Gives every model that is off its target a state, if it has no wait yet. */
    private void describeMoves() {
        prefetches.forEach(shard -> describe(model(shard.modelId()), State.DOWNLOADING, 0));
        for (ModelProgress model : models.values()) {
            if (awaited(model) != PlanModel.Absence.NONE) {
                describe(
                        model,
                        State.ABSENT_WORKER,
                        activity.absence(model.model).of(awaited(model)));
            } else if (!model.loading.isEmpty()) {
                boolean stored = model.loading.stream().allMatch(active::hasLayers);
                describe(model, stored ? State.LOADING : State.DOWNLOADING, 0);
            }
        }
        long deadline = moves.values().stream().mapToLong(Move::deadlineMillis).max().orElse(0);
        for (ModelProgress model : models.values()) {
            if (model.isPending() || !model.outgoing.isEmpty()) {
                boolean reported =
                        active.areReported(model.wanted) && active.areReported(model.outgoing);
                describe(
                        model,
                        reported ? State.OTHER_MODEL : State.LOADING,
                        reported ? deadline : 0);
            }
        }
    }

    private void describe(ModelProgress model, Wait wait) {
        describe(model, wait.reason, wait.deadlineMillis);
    }

    private void describe(ModelProgress model, State state, long deadlineMillis) {
        Goal goal = isResident(model) || model.serving.isEmpty() ? model.goal() : Goal.UNLOAD;
        moves.putIfAbsent(model.model.id(), new Move(goal, state, deadlineMillis));
    }

    private void apply(Switch change) {
        change.removed().forEach(this::remove);
        change.added().forEach(this::add);
    }

    private void add(Replica replica) {
        shardsOf(replica.workerId()).add(replica.shard());
        prefetches.remove(replica);
        model(replica.modelId()).missing.remove(replica);
        model(replica.modelId()).loading.add(replica);
    }

    private void remove(Replica replica) {
        shardsOf(replica.workerId()).remove(replica.shard());
        model(replica.modelId()).serving.remove(replica);
        model(replica.modelId()).outgoing.remove(replica);
    }

    private List<ModelProgress> owners(Switch change) {
        return change.removed().stream().map(one -> model(one.modelId())).distinct().toList();
    }

    private boolean isResident(ModelProgress model) {
        return target.residents().containsKey(model.model.id());
    }

    private ModelProgress model(String id) {
        return Objects.requireNonNull(models.get(id));
    }

    private List<AssignedShard> shardsOf(String workerId) {
        return next.computeIfAbsent(workerId, _ -> new ArrayList<>());
    }
}
