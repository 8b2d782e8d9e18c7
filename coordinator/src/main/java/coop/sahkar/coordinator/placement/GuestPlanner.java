package coop.sahkar.coordinator.placement;

import com.google.common.collect.Maps;
import com.google.common.collect.Sets;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Limits;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Plans what involves guests' workers, in the memory that the members' plan leaves.
 *
 * <p>A guest can claim any speed, memory, files or demand. The members' {@link Planner} therefore
 * sees neither guests nor their shards, and never waits for this class. Two kinds of shards are
 * added to its assignments, and both yield to them at once:
 *
 * <ol>
 *   <li><i>Overflow models</i> are those for which members' workers have no chain. A second planner
 *       places them on all workers. A model stops overflowing when the members' planner finds a
 *       chain, or their shards serve it.
 *   <li>{@link GuestSpares} of the members' models fill the rest of the guests' memory.
 * </ol>
 */
final class GuestPlanner {

    private static final String WAITS_SCOPE = "overflow/";

    /** How often members' models are planned for one snapshot, as the overflow models change. */
    private static final int MAX_ROUNDS = 3;

    private final Planner members;
    private final Planner overflow;
    private final GuestSpares spares = new GuestSpares();
    private Set<String> overflowModels = new TreeSet<>();
    private Set<String> guests = Set.of();

    GuestPlanner(Planner members, SortedMap<String, Long> waitStarts, Consumer<String> onRefusal) {
        this.members = members;
        this.overflow = new Planner(new WaitStarts(waitStarts, WAITS_SCOPE), onRefusal);
    }

    /**
     * Gives the overflow models back to the members' planner, and ends their saved waits, once a
     * pool has no guests. Without such models, the members' target stays, also in the middle of a
     * move.
     */
    void end(SortedMap<String, Long> waitStarts) {
        if (!overflowModels.isEmpty()) {
            members.invalidateTarget();
            setOverflowModels(Set.of());
        }
        waitStarts.subMap(WAITS_SCOPE, WAITS_SCOPE + Character.MAX_VALUE).clear();
    }

    /**
     * Advances both planners, and returns the next assignments of all workers; empty until the
     * inputs have settled.
     *
     * @param guestIds the ids of the guests' workers
     */
    Optional<SortedMap<String, List<AssignedShard>>> plan(
            PlacementSnapshot snapshot, Set<String> barred, Set<String> guestIds) {
        guests = guestIds;
        PlanInput own = members.observe(snapshot.without(guests), barred);
        PlanInput all = overflow.observe(snapshot, barred);
        Set<String> before = overflowModels;
        ActiveShards active = new ActiveShards(own);
        // No model overflows while members' shards serve it, as when a worker returns with its
        // shards. The members' planner must see such a route before it takes its memory.
        Set<String> served = active.servedIds(own.models());
        setOverflowModels(new TreeSet<>(Sets.difference(overflowModels, served)));
        PlanInput ownView = membersView(own, active);
        boolean allSettled = overflow.isSettled(all, snapshot.nowMillis());
        if (!members.isSettled(ownView, snapshot.nowMillis())) {
            return Optional.empty();
        }
        members.advance(ownView, snapshot);
        for (int round = 1; round < MAX_ROUNDS && updateOverflowModels(own, served); round++) {
            ownView = membersView(own, active);
            members.invalidateTarget();
            members.advance(ownView, snapshot);
        }
        if (!allSettled
                && overflowModels.equals(before)
                && members.assignments().equals(ownView.current().assignments())) {
            return Optional.empty();
        }
        overflow.advance(
                remainder(
                                all,
                                members,
                                id -> !guests.contains(id),
                                id -> !overflowModels.contains(id))
                        .restrictedTo(overflowModels::contains),
                snapshot);
        if (!snapshot.isLeader()) {
            spares.invalidate();
            return Optional.empty();
        }
        return Optional.of(combine(all));
    }

    private void setOverflowModels(Set<String> ids) {
        Sets.difference(ids, overflowModels).forEach(id -> members.handOver(id, overflow));
        Sets.difference(overflowModels, ids).forEach(id -> overflow.handOver(id, members));
        overflowModels = ids;
    }

    /**
     * Hides the shards of guests and of overflow models. A worker that is overcommitted with the
     * hidden ones may unload any shard, so it serves none in this view.
     */
    private PlanInput membersView(PlanInput own, ActiveShards active) {
        PlanInput view = own;
        if (!overflowModels.isEmpty()) {
            view =
                    own.mapWorkers(
                            one -> active.isOvercommitted(one) ? one.serving(List.of()) : one);
        }
        return view.filterShards((workerId, shard) ->
                !guests.contains(workerId) && !overflowModels.contains(shard.modelId()));
    }

    /**
     * Returns true if the overflow models change. A model stays with the members while one of their
     * workers may be rebooting.
     */
    private boolean updateOverflowModels(PlanInput own, Set<String> served) {
        Set<String> ids = new TreeSet<>();
        for (PlanModel model : own.models()) {
            if (members.target().shortfalls().containsKey(model.id())
                    && !served.contains(model.id())
                    && (overflowModels.contains(model.id())
                            || model.absence() != PlanModel.Absence.BRIEF)) {
                ids.add(model.id());
            }
        }
        boolean changed = !ids.equals(overflowModels);
        setOverflowModels(ids);
        return changed;
    }

    /**
     * Takes from some workers the memory that a planner uses now or in its target, and the disk
     * space of its models.
     */
    private static PlanInput remainder(
            PlanInput all,
            Planner planner,
            Predicate<String> usesWorker,
            Predicate<String> ownsModel) {
        Map<String, PlanModel> models = Maps.uniqueIndex(all.models(), PlanModel::id);
        return all.mapWorkers(worker -> {
            if (!usesWorker.test(worker.id())) {
                return worker;
            }
            List<AssignedShard> next = planner.assignments().getOrDefault(worker.id(), List.of());
            List<AssignedShard> wanted = planner.target().shardsOf(worker.id());
            Stream<HeldShard> planned =
                    Stream.concat(next.stream(), wanted.stream()).map(GuestPlanner::file);
            long diskBytes =
                    Stream.concat(planned, worker.onDisk().stream())
                            .distinct()
                            .filter(file -> ownsModel.test(file.modelId()))
                            .mapToLong(file -> weightBytes(file, models))
                            .sum();
            long memoryBytes =
                    Math.max(
                            memoryBytes(worker, next, models), memoryBytes(worker, wanted, models));
            return withFittingFiles(worker.reserve(memoryBytes, diskBytes), ownsModel, models);
        });
    }

    /**
     * Hides the files that exceed the remaining disk, so that no assignment keeps them from
     * eviction.
     */
    private static PlanWorker withFittingFiles(
            PlanWorker worker, Predicate<String> isReserved, Map<String, PlanModel> models) {
        if (worker.diskBytes() == 0) {
            return worker;
        }
        Set<HeldShard> fitting = new LinkedHashSet<>();
        long usedBytes = 0;
        for (HeldShard file :
                Stream.concat(
                                worker.serving().stream().map(GuestPlanner::file),
                                worker.onDisk().stream())
                        .distinct()
                        .toList()) {
            if (!isReserved.test(file.modelId())
                    && worker.diskHolds(usedBytes + weightBytes(file, models))) {
                usedBytes += weightBytes(file, models);
                fitting.add(file);
            }
        }
        return worker.serving(
                        worker.serving().stream()
                                .filter(shard -> fitting.contains(file(shard)))
                                .toList())
                .withOnDisk(worker.onDisk().stream().filter(fitting::contains).toList());
    }

    private static HeldShard file(AssignedShard shard) {
        return new HeldShard(shard.modelId(), shard.span());
    }

    private static long weightBytes(HeldShard file, Map<String, PlanModel> models) {
        PlanModel model = models.get(file.modelId());
        return model != null && model.cuts().allow(file.span())
                ? model.footprint().weightBytes(file.span())
                : 0;
    }

    private static long memoryBytes(
            PlanWorker worker, List<AssignedShard> shards, Map<String, PlanModel> models) {
        long bytes = 0;
        for (AssignedShard shard : shards) {
            PlanModel model = models.get(shard.modelId());
            if (model != null) {
                bytes +=
                        worker.memoryFor(model.footprint(), shard.span(), shard.kvCells())
                                + model.draftBytes(shard.span());
            }
        }
        return bytes;
    }

    private SortedMap<String, List<AssignedShard>> combine(PlanInput all) {
        PlanInput rest =
                remainder(all, overflow, guests::contains, overflowModels::contains)
                        .restrictedTo(id ->
                                !overflowModels.contains(id)
                                        && members.target().residents().containsKey(id));
        SortedMap<String, List<AssignedShard>> next =
                concat(
                        concat(members.assignments(), overflow.assignments()),
                        spares.plan(rest, members.target(), guests));
        next.replaceAll((_, shards) ->
                shards.stream()
                        .limit(Limits.MAX_ASSIGNED_SHARDS)
                        .sorted(WorkerAllocation.SHARD_ORDER)
                        .toList());
        return next;
    }

    /** Returns a map by model id, with each entry from the planner that places the model. */
    <V> SortedMap<String, V> byModel(Function<Planner, Map<String, V>> part) {
        SortedMap<String, V> all =
                new TreeMap<>(
                        Maps.filterKeys(part.apply(members), id -> !overflowModels.contains(id)));
        all.putAll(Maps.filterKeys(part.apply(overflow), overflowModels::contains));
        return all;
    }

    /** Returns a map by worker id, with the lists of both planners. */
    <V> SortedMap<String, List<V>> byWorker(Function<Planner, SortedMap<String, List<V>>> part) {
        return concat(part.apply(members), part.apply(overflow));
    }

    private static <V> SortedMap<String, List<V>> concat(
            SortedMap<String, List<V>> first, SortedMap<String, List<V>> second) {
        SortedMap<String, List<V>> all = new TreeMap<>(first);
        second.forEach((id, list) ->
                all.merge(
                        id,
                        list,
                        (one, other) -> Stream.concat(one.stream(), other.stream()).toList()));
        return all;
    }

    /** Returns the targets of both planners as one. */
    Target target() {
        return new Target(
                byWorker(planner -> planner.target().assignments()),
                byModel(planner -> planner.target().residents()),
                Stream.concat(
                                members.target().upcoming().stream(),
                                overflow.target().upcoming().stream())
                        .toList(),
                byModel(planner -> planner.target().shortfalls()),
                byModel(planner -> planner.target().shortContexts()));
    }

    Planner overflow() {
        return overflow;
    }
}
