package coop.sahkar.coordinator.placement;

import com.google.common.collect.Sets;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * Postpones the part of a plan that would unload a shard in use, since its sessions would have to
 * be recomputed elsewhere. To the planner, that worker is merely slow to follow. A reload stops its
 * model until the whole new chain serves, so its workers wait together. Nothing is postponed while
 * a worker leaves, or while a planned model is not served, unless its long chats wait for a worker
 * to return from an outage. Soft state.
 */
final class BusyShards {
    /** A pool that is never idle still gets its better placement after this time. */
    static final long MAX_DELAY_MILLIS = 60 * 60_000;

    /** A shard with long cached chats stays in use this long, while an agent runs its tools. */
    static final long IDLE_MILLIS = 5 * 60_000;

    /** Fewer cached positions are quickly recomputed. */
    private static final int LONG_CHAT_POSITIONS = 4096;

    /** Half of the time that requests wait for a silent worker; the rest is for a new placement. */
    static final long OUTAGE_MILLIS = Liveness.MAX_OUTAGE_MILLIS / 2;

    private record Delay(long sinceMillis, long busyAtMillis) {}

    /** By worker id, for the workers from which the last plan would take a serving shard. */
    private Map<String, Delay> delays = Map.of();

    /** Returns the plan's assignments, with the current ones for the workers that must wait. */
    SortedMap<String, List<AssignedShard>> postpone(
            Plan plan, PlanInput input, PlacementSnapshot snapshot) {
        SortedMap<String, List<AssignedShard>> next = new TreeMap<>(plan.assignments());
        Map<String, Delay> previous = delays;
        delays = new TreeMap<>();
        Set<String> models =
                next.values().stream()
                        .flatMap(List::stream)
                        .map(AssignedShard::modelId)
                        .collect(Collectors.toSet());
        if (isUrgent(plan, models, input, snapshot)) {
            return next;
        }
        long now = snapshot.nowMillis();
        Set<String> waiting = new TreeSet<>();
        for (PlanWorker worker : input.workers()) {
            List<AssignedShard> current = input.current().of(worker.id());
            WorkerPresence presence = snapshot.presence().get(worker.id());
            if (presence == null
                    || !worker.reporting()
                    || !current.stream()
                            .allMatch(s -> worker.serves(s) && models.contains(s.modelId()))) {
                continue;
            }
            List<ShardStatus> unloaded = unloaded(presence, current, plan.of(worker.id()));
            if (unloaded.isEmpty()) {
                continue;
            }
            boolean running = unloaded.stream().anyMatch(shard -> presence.sessions(shard) > 0);
            Delay delay = previous.getOrDefault(worker.id(), new Delay(now, now));
            delays.put(worker.id(), running ? new Delay(delay.sinceMillis(), now) : delay);
            boolean betweenTurns =
                    now - delay.busyAtMillis() < IDLE_MILLIS
                            && !growsCache(current, plan.of(worker.id()))
                            && unloaded.stream().anyMatch(BusyShards::holdsLongChat);
            if ((running || betweenTurns) && now - delay.sinceMillis() < MAX_DELAY_MILLIS) {
                waiting.add(worker.id());
            }
        }
        addReloadPartners(waiting, plan, models, input);
        for (PlanWorker worker : input.workers()) {
            if (waiting.contains(worker.id())) {
                List<AssignedShard> kept =
                        input.current().of(worker.id()).stream()
                                .filter(shard ->
                                        plan.of(worker.id()).contains(shard)
                                                || (worker.serves(shard)
                                                        && models.contains(shard.modelId())))
                                .toList();
                next.compute(worker.id(), (_, _) -> kept.isEmpty() ? null : kept);
            }
        }
        return next;
    }

    /** Adds the workers that share a reload with a waiting one, and so on for their reloads. */
    private static void addReloadPartners(
            Set<String> waiting, Plan plan, Set<String> models, PlanInput input) {
        if (waiting.isEmpty()) {
            return;
        }
        Map<String, Set<String>> changedWorkers = new TreeMap<>();
        List<PlanWorker> meanwhile = new ArrayList<>();
        for (PlanWorker worker : input.workers()) {
            Set<AssignedShard> current = new LinkedHashSet<>(input.current().of(worker.id()));
            Set<AssignedShard> planned = new LinkedHashSet<>(plan.of(worker.id()));
            for (AssignedShard shard : Sets.symmetricDifference(current, planned)) {
                changedWorkers
                        .computeIfAbsent(shard.modelId(), _ -> new TreeSet<>())
                        .add(worker.id());
            }
            meanwhile.add(
                    worker.serving(worker.serving().stream().filter(planned::contains).toList()));
        }
        PlanInput during = input.withWorkers(meanwhile);
        List<Set<String>> reloads =
                input.models().stream()
                        .filter(model ->
                                models.contains(model.id())
                                        && changedWorkers.containsKey(model.id())
                                        && input.isServed(model)
                                        && !during.isServed(model))
                        .map(model -> changedWorkers.getOrDefault(model.id(), Set.of()))
                        .toList();
        for (boolean added = true; added; ) {
            added = false;
            for (Set<String> workers : reloads) {
                added |= !Collections.disjoint(waiting, workers) && waiting.addAll(workers);
            }
        }
    }

    /** Forgets the delays, because the plan is active. */
    void clear() {
        delays = Map.of();
    }

    /** A larger KV cache waits only for running responses: requests may be failing without it. */
    private static boolean growsCache(List<AssignedShard> current, List<AssignedShard> planned) {
        return current.stream()
                .anyMatch(shard ->
                        planned.stream()
                                .anyMatch(next ->
                                        next.modelId().equals(shard.modelId())
                                                && next.span().equals(shard.span())
                                                && next.kvCells() > shard.kvCells()));
    }

    private static List<ShardStatus> unloaded(
            WorkerPresence worker, List<AssignedShard> current, List<AssignedShard> planned) {
        return current.stream()
                .filter(shard -> !planned.contains(shard))
                .flatMap(shard ->
                        worker.shards().stream()
                                .filter(status ->
                                        status.modelId().equals(shard.modelId())
                                                && status.span().equals(shard.span())))
                .toList();
    }

    private static boolean isUrgent(
            Plan plan, Set<String> models, PlanInput input, PlacementSnapshot snapshot) {
        if (!input.leaving().isEmpty() || !input.stoppingSoon().isEmpty()) {
            return true;
        }
        Map<String, Set<Span>> served = new TreeMap<>();
        for (PlanWorker worker : input.workers()) {
            for (AssignedShard shard : worker.serving()) {
                served.computeIfAbsent(shard.modelId(), _ -> new TreeSet<>()).add(shard.span());
            }
        }
        for (ModelRecord model : snapshot.state().models().values()) {
            Set<Span> spans = served.getOrDefault(model.id(), Set.of());
            if (models.contains(model.id())
                    && !plan.shortfalls().containsKey(model.id())
                    && Chains.minStages(model.manifest().blockCount(), spans) == 0
                    && !waitsOutOutage(model.id(), snapshot)) {
                return true;
            }
        }
        return false;
    }

    /** New boundaries would cost the other stages their caches too. */
    private static boolean waitsOutOutage(String modelId, PlacementSnapshot snapshot) {
        return snapshot.modelsInOutage().contains(modelId)
                && snapshot.presence().values().stream()
                        .flatMap(worker -> worker.shards().stream())
                        .filter(shard -> shard.modelId().equals(modelId))
                        .anyMatch(BusyShards::holdsLongChat);
    }

    /**
     * Reserved cells count, because a turn that has just ended is cached only in the next report.
     */
    static boolean holdsLongChat(ShardStatus shard) {
        return shard.occupiedPositions() >= LONG_CHAT_POSITIONS;
    }
}
