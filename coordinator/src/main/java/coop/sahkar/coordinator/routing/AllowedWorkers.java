package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The workers that a {@code served_by} list allows for a model; see {@link WorkerStandings#allows}.
 * Pure.
 */
public record AllowedWorkers(
        PoolState state, WorkerStandings standings, ModelRecord model, List<String> servedBy) {
    private static final List<String> ANYONE = List.of(WorkerStandings.ANYONE);

    /** Creates the view with the cached standings. */
    public static AllowedWorkers of(
            Liveness liveness, PoolState state, ModelRecord model, List<String> servedBy) {
        return new AllowedWorkers(state, liveness.standings(state), model, servedBy);
    }

    boolean contains(String workerId) {
        return standings.allows(servedBy, workerId);
    }

    SortedMap<String, WorkerPresence> among(SortedMap<String, WorkerPresence> workers) {
        SortedMap<String, WorkerPresence> allowed = new TreeMap<>(workers);
        allowed.keySet().removeIf(id -> !contains(id));
        return allowed;
    }

    /** True if the list depends on particular accounts, for which placement provides no route. */
    boolean namesAccounts() {
        return !servedBy.contains(WorkerStandings.ANYONE)
                && servedBy.stream().anyMatch(entry -> !entry.equals(WorkerStandings.MEMBERS));
    }

    /**
     * True if the model is served, or will be, only with workers that {@code @anyone} would add.
     */
    public boolean needsAnyone(SortedMap<String, WorkerPresence> holders) {
        return !standings.allowsGuests(servedBy)
                && (isPlacedOnlyWithGuests()
                        || (withGuests().isReady(holders) && !isReady(holders)));
    }

    /** True if no load can give the list a route, since the placement needs guests for that. */
    boolean isPlacedOnlyWithGuests() {
        return !namesAccounts() && !isPlaced() && withGuests().isPlaced();
    }

    private AllowedWorkers withGuests() {
        return new AllowedWorkers(state, standings, model, ANYONE);
    }

    private boolean isReady(SortedMap<String, WorkerPresence> holders) {
        return Readiness.of(state, model, among(holders), "").ready();
    }

    private boolean isPlaced() {
        List<Span> assigned =
                state.placement().assignments().entrySet().stream()
                        .flatMap(worker ->
                                worker.getValue().stream()
                                        .filter(shard ->
                                                shard.modelId().equals(model.id())
                                                        && contains(worker.getKey())))
                        .map(AssignedShard::span)
                        .toList();
        return Coverage.missing(model.manifest().blockCount(), assigned).isEmpty();
    }
}
