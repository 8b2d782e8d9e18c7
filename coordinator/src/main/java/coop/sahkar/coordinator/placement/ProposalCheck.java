package coop.sahkar.coordinator.placement;

import com.google.common.collect.LinkedListMultimap;
import com.google.common.collect.ListMultimap;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;

/**
 * Checks a placement before it is proposed, whatever made it. New shards must fit into memory, and
 * a served model must stay served (make before break), or else reload as a whole from the disks.
 * Pure.
 */
public final class ProposalCheck {

    private final ActiveShards active;
    private final Placement next;
    private final List<Replica> added = new ArrayList<>();
    private final ListMultimap<String, Replica> byModel = LinkedListMultimap.create();

    private ProposalCheck(PlanInput input, Placement next) {
        this.active = new ActiveShards(input);
        this.next = next;
        for (PlanWorker worker : active.workers()) {
            for (AssignedShard shard : next.of(worker.id())) {
                byModel.put(shard.modelId(), new Replica(worker, shard));
                if (!input.current().of(worker.id()).contains(shard)) {
                    added.add(new Replica(worker, shard));
                }
            }
        }
    }

    /**
     * Describes the first rule that a placement breaks; empty if it is safe. Guests' shards neither
     * replace a route of the members nor must outlast one.
     */
    public static Optional<String> violation(PlacementSnapshot snapshot, Placement next) {
        Set<String> guests = snapshot.guests(() -> new WorkerStandings(snapshot.state()));
        PlanInput all = PlanInputBuilder.build(snapshot, Set.of(), new ReportHistory());
        if (guests.isEmpty()) {
            return violation(all, next, snapshot::mayUnload);
        }
        PlanInput members =
                PlanInputBuilder.build(snapshot.without(guests), Set.of(), new ReportHistory());
        return new ProposalCheck(all, next)
                .overcommitment()
                .or(() -> violation(members, next, snapshot::mayUnload));
    }

    static Optional<String> violation(
            PlanInput input, Placement next, Predicate<String> mayUnload) {
        ProposalCheck check = new ProposalCheck(input, next);
        return check.overcommitment()
                .or(() ->
                        input.published().stream()
                                .filter(model ->
                                        check.byModel.containsKey(model.id())
                                                || !mayUnload.test(model.id()))
                                .flatMap(model -> check.violation(model).stream())
                                .findFirst());
    }

    private Optional<String> overcommitment() {
        return added.stream()
                .map(active::worker)
                .filter(worker -> !active.fitsMemory(worker, next.of(worker.id())))
                .map(worker -> "assigns %s more than it lends".formatted(worker.id()))
                .findFirst();
    }

    private Optional<String> violation(PlanModel model) {
        List<Replica> before = active.reported(active.serving(model));
        List<Replica> kept = before.stream().filter(this::stays).toList();
        if (kept.size() == before.size()) {
            return Optional.empty();
        }
        List<Replica> assigned = active.staying(byModel.get(model.id()));
        List<Replica> removed = active.staying(before.stream().filter(one -> !stays(one)).toList());
        if (model.hasRoute(active.staying(before))
                && !model.hasRoute(active.staying(kept))
                && !isReload(model, removed, assigned)) {
            List<Span> spans = kept.stream().map(Replica::span).distinct().sorted().toList();
            return Optional.of(
                    "breaks %s before its replacement is made: only spans %s remain"
                            .formatted(model.name(), spans));
        }
        // A leaving worker need not wait if no other worker can replace it.
        if (removed.isEmpty()
                && model.hasRoute(assigned)
                && model.hasRoute(before)
                && !model.hasRoute(kept)) {
            return Optional.of("lets a leaver go before others serve " + model.name());
        }
        return Optional.empty();
    }

    private boolean stays(Replica replica) {
        return next.of(replica.workerId()).contains(replica.shard());
    }

    /** True if new shards take the place of removed ones, and a whole chain can start. */
    private boolean isReload(PlanModel model, List<Replica> removed, List<Replica> assigned) {
        Predicate<Replica> canStart =
                replica -> {
                    ActiveShards.Readiness readiness = active.readiness(replica, added);
                    return active.hasLayers(replica)
                            || (readiness != ActiveShards.Readiness.PENDING
                                    && active.mayStopFor(model, readiness, assigned));
                };
        List<String> workers = removed.stream().map(Replica::workerId).toList();
        return added.stream().anyMatch(replica -> workers.contains(replica.workerId()))
                && model.hasRoute(assigned.stream().filter(canStart).toList());
    }
}
