package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/** Collects the shards that workers download before a change that would otherwise wait for them. */
final class Prefetches {
    private final PlanInput input;
    private final SortedMap<String, List<HeldShard>> byWorker = new TreeMap<>();
    private final Map<String, PlanModel> models = new TreeMap<>();

    /** Whether a chain can start without a wait for downloads. */
    enum Readiness {
        /** All of its layers are on its workers' disks. */
        READY,
        /** Some of its shards can be downloaded beside the assigned ones. */
        PENDING,
        /** It needs a download for which a disk has no room until an assigned shard is gone. */
        NO_ROOM,
        /** It needs a download by a worker of a release that cannot prefetch. */
        UNSUPPORTED
    }

    /** Creates an empty collection; the input's active placement keeps its disk space. */
    Prefetches(PlanInput input) {
        this.input = input;
        input.models().forEach(model -> models.put(model.id(), model));
    }

    SortedMap<String, List<HeldShard>> byWorker() {
        return byWorker;
    }

    /** Returns the worst readiness among the shards of a chain. */
    Readiness check(List<PlannedShard> chain) {
        return chain.stream()
                .map(this::check)
                .max(Comparator.naturalOrder())
                .orElse(Readiness.READY);
    }

    private Readiness check(PlannedShard shard) {
        WorkerAllocation worker = shard.worker();
        if (worker.storedSpans(shard.model().id()).contains(shard.span())) {
            return Readiness.READY;
        }
        Set<HeldShard> needed = new LinkedHashSet<>(byWorker.getOrDefault(worker.id(), List.of()));
        input.current()
                .of(worker.id())
                .forEach(
                        assigned -> needed.add(new HeldShard(assigned.modelId(), assigned.span())));
        needed.add(new HeldShard(shard.model().id(), shard.span()));
        if (worker.supportsPrefetch()
                && worker.diskHolds(needed.stream().mapToLong(this::weightBytes).sum())) {
            return Readiness.PENDING;
        }
        if (worker.missingBytes(shard.model(), shard.span()) == 0) {
            return Readiness.READY;
        }
        return worker.supportsPrefetch() ? Readiness.NO_ROOM : Readiness.UNSUPPORTED;
    }

    private long weightBytes(HeldShard shard) {
        PlanModel model = models.get(shard.modelId());
        return model == null ? 0 : model.footprint().weightBytes(shard.span());
    }

    /** Adds the shards of a chain that can be prefetched, and returns true if there are any. */
    boolean add(List<PlannedShard> chain) {
        List<PlannedShard> pending =
                chain.stream().filter(shard -> check(shard) == Readiness.PENDING).toList();
        pending.forEach(shard ->
                byWorker.computeIfAbsent(shard.worker().id(), _ -> new ArrayList<>())
                        .add(new HeldShard(shard.model().id(), shard.span())));
        return !pending.isEmpty();
    }
}
