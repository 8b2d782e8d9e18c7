package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** Assigns a chain of shards that are already on the workers' disks, by backtracking. */
final class DiskChainFinder {
    private static final int MAX_STEPS = 2_000;

    private final ModelAllocation model;
    private final int minStages;

    /** By first layer, longest spans first. */
    private final Map<Integer, List<StoredShard>> stored = new TreeMap<>();

    private int steps;

    private record StoredShard(WorkerAllocation worker, Span span) {}

    DiskChainFinder(ModelAllocation model, List<WorkerAllocation> workers, int minStages) {
        this.model = model;
        this.minStages = minStages;
        workers.stream()
                .flatMap(worker ->
                        worker.spansOnDisk(model.id()).stream()
                                .map(span -> new StoredShard(worker, span)))
                .filter(shard -> model.spec().cuts().allow(shard.span()))
                .sorted(Comparator.comparingInt(shard -> -shard.span().end()))
                .forEach(shard ->
                        stored.computeIfAbsent(shard.span().first(), _ -> new ArrayList<>())
                                .add(shard));
    }

    /**
     * Returns true if the model, which has no shards, is now covered; otherwise nothing changes.
     *
     * @param evict whether replicas of other models may be removed
     */
    boolean assign(int kvCells, boolean evict) {
        steps = 0;
        return extend(0, kvCells, evict);
    }

    private boolean extend(int first, int kvCells, boolean evict) {
        if (first == model.blockCount()) {
            return model.shards().size() >= minStages;
        }
        for (StoredShard next : stored.getOrDefault(first, List.of())) {
            if (++steps > MAX_STEPS) {
                return false;
            }
            List<PlannedShard> evicted = evict ? makeRoom(next, kvCells) : List.of();
            if (model.canAssign(next.worker(), next.span(), kvCells)) {
                PlannedShard shard = model.assign(next.worker(), next.span(), kvCells);
                if (extend(next.span().end(), kvCells, evict)) {
                    return true;
                }
                model.remove(shard);
            }
            evicted.forEach(shard -> shard.model().add(shard));
        }
        return false;
    }

    /** Removes replicas from the worker until the shard fits, and returns them. */
    private List<PlannedShard> makeRoom(StoredShard wanted, int kvCells) {
        List<PlannedShard> evicted = new ArrayList<>();
        for (PlannedShard shard : List.copyOf(wanted.worker().shards())) {
            ModelAllocation other = shard.model();
            if (other != model && !model.canAssign(wanted.worker(), wanted.span(), kvCells)) {
                int cells = other.kvCells();
                other.remove(shard);
                if (other.isCovered() && other.kvCells() >= cells) {
                    evicted.add(shard);
                } else {
                    other.add(shard);
                }
            }
        }
        return evicted;
    }
}
