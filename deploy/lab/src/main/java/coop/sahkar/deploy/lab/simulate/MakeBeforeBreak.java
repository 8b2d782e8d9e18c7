package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.placement.PlacementSnapshot;
import coop.sahkar.coordinator.routing.Coverage;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * Checks that a model which the coordinator knows to be usable stays usable while a new placement
 * takes effect, or at least waits for no download.
 */
final class MakeBeforeBreak {
    private static final int MAX_CHARS_SHOWN = 2000;

    private final PlacementSnapshot snapshot;
    private final Placement current;
    private final Placement next;
    private final SortedMap<String, Model> models = new TreeMap<>();

    /** Workers that support being several stages of one route. */
    private final SortedSet<String> multiStageWorkers = new TreeSet<>();

    /** The workers that hold each span of one model. */
    private static final class Holders {
        final SortedMap<Span, SortedSet<String>> bySpan = new TreeMap<>();
        private final SortedMap<String, Integer> shardCounts = new TreeMap<>();

        void add(Span span, String worker) {
            if (bySpan.computeIfAbsent(span, _ -> new TreeSet<>()).add(worker)) {
                shardCounts.merge(worker, 1, Integer::sum);
            }
        }

        /** Whether these workers cover all blocks, if each may appear several times. */
        boolean hasChainWithin(Set<String> workers, int blocks) {
            SortedSet<Integer> reached = new TreeSet<>(List.of(0));
            bySpan.forEach((span, holders) -> {
                if (reached.contains(span.first())
                        && holders.stream().anyMatch(workers::contains)) {
                    reached.add(span.end());
                }
            });
            return reached.contains(blocks);
        }

        /**
         * Whether all blocks are covered with no worker appearing twice, which not all workers
         * support.
         */
        boolean hasChainOfDistinctWorkers(int blocks) {
            return hasChainOfDistinctWorkers(0, blocks, new TreeSet<>());
        }

        private boolean hasChainOfDistinctWorkers(
                int from, int blocks, SortedSet<String> usedWorkers) {
            if (from == blocks) {
                return true;
            }
            for (var entry : bySpan.entrySet()) {
                int end = entry.getKey().end();
                if (entry.getKey().first() != from) {
                    continue;
                }
                if (entry.getValue().stream()
                        .anyMatch(worker -> shardCounts.getOrDefault(worker, 0) == 1)) {
                    if (hasChainOfDistinctWorkers(end, blocks, usedWorkers)) {
                        return true;
                    }
                    continue;
                }
                for (String worker : entry.getValue()) {
                    if (usedWorkers.add(worker)) {
                        if (hasChainOfDistinctWorkers(end, blocks, usedWorkers)) {
                            return true;
                        }
                        usedWorkers.remove(worker);
                    }
                }
            }
            return false;
        }
    }

    /** One model's spans. Draining workers are included only in the {@code all...} fields. */
    private static final class Model {
        final Holders serving = new Holders();
        final Holders retained = new Holders();
        final Holders allServing = new Holders();
        final Holders allRetained = new Holders();
        final Holders assigned = new Holders();

        /** The assigned shards that need no download. */
        final Holders stored = new Holders();

        boolean onlyDrainingRemoved = true;

        /** Whether a worker gets a new shard in place of one that it serves. */
        boolean reloads;
    }

    /**
     * Prepares the check.
     *
     * @param snapshot the pool snapshot that the placement was planned from
     */
    MakeBeforeBreak(PlacementSnapshot snapshot, Placement next) {
        this.snapshot = snapshot;
        this.current = snapshot.state().placement();
        this.next = next;
        snapshot.state().models().keySet().forEach(id -> models.put(id, new Model()));
        snapshot.presence().values().stream()
                .filter(WorkerPresence::multiStage)
                .forEach(worker -> multiStageWorkers.add(worker.workerId()));
    }

    /** Throws if a model loses coverage before its replacement shards serve. */
    void check() {
        snapshot.presence().values().forEach(this::count);
        models.forEach(this::check);
    }

    private void count(WorkerPresence worker) {
        boolean draining = worker.state() == State.LEAVING;
        List<AssignedShard> oldShards = current.of(worker.workerId());
        List<AssignedShard> newShards = next.of(worker.workerId());
        for (ShardStatus shard : worker.shards()) {
            Model model = models.get(shard.modelId());
            if (model != null && shard.serving() && contains(oldShards, shard)) {
                boolean retained = contains(newShards, shard);
                model.reloads |=
                        !retained
                                && newShards.stream()
                                        .anyMatch(other ->
                                                other.modelId().equals(shard.modelId())
                                                        && !oldShards.contains(other));
                count(model, shard.span(), worker.workerId(), draining, retained);
            }
        }
        boolean active = worker.state() != State.GONE && !draining;
        for (AssignedShard shard : active ? newShards : List.<AssignedShard>of()) {
            Model model = models.get(shard.modelId());
            if (model != null) {
                model.assigned.add(shard.span(), worker.workerId());
                if (isStored(worker, shard)) {
                    model.stored.add(shard.span(), worker.workerId());
                }
            }
        }
    }

    private static boolean isStored(WorkerPresence worker, AssignedShard shard) {
        List<Span> spans =
                Stream.concat(
                                worker.onDisk().stream(),
                                worker.shards().stream()
                                        .filter(ShardStatus::serving)
                                        .map(status ->
                                                new HeldShard(status.modelId(), status.span())))
                        .filter(held -> held.modelId().equals(shard.modelId()))
                        .map(HeldShard::span)
                        .toList();
        return Coverage.missing(shard.span().end(), spans).stream()
                .noneMatch(shard.span()::overlaps);
    }

    private static void count(
            Model model, Span span, String worker, boolean draining, boolean retained) {
        model.allServing.add(span, worker);
        if (retained) {
            model.allRetained.add(span, worker);
        }
        if (!draining) {
            model.serving.add(span, worker);
            model.onlyDrainingRemoved &= retained;
            if (retained) {
                model.retained.add(span, worker);
            }
        }
    }

    private void check(String id, Model model) {
        if (model.reloads
                && hasChain(id, model.stored)
                && breaks(id, model.serving, model.retained)) {
            return; // It stops only for a load.
        }
        if (breaks(id, model.serving, model.retained)) {
            throw violation("breaks %s before its replacement is made", id, model.retained);
        }
        // A draining worker need not wait if no other worker can replace it.
        if (model.onlyDrainingRemoved
                && hasChain(id, model.assigned)
                && breaks(id, model.allServing, model.allRetained)) {
            throw violation("lets a leaver go before others serve %s", id, model.allRetained);
        }
    }

    private boolean breaks(String id, Holders before, Holders after) {
        return hasChain(id, before) && !hasChain(id, after);
    }

    private boolean hasChain(String id, Holders holders) {
        var model = snapshot.state().models().get(id);
        int blocks = model == null ? 0 : model.manifest().blockCount();
        return blocks > 0
                && (holders.hasChainOfDistinctWorkers(blocks)
                        || holders.hasChainWithin(multiStageWorkers, blocks));
    }

    private static boolean contains(List<AssignedShard> shards, ShardStatus status) {
        for (AssignedShard shard : shards) {
            boolean same =
                    shard.span().equals(status.span()) && shard.kvCells() == status.kvCells();
            if (same && shard.modelId().equals(status.modelId())) {
                return true;
            }
        }
        return false;
    }

    private InvariantViolation violation(String format, String id, Holders retained) {
        return new InvariantViolation(
                "placement %d %s: only spans %s remain; from %s to %s"
                        .formatted(
                                next.generation(),
                                format.formatted(id.substring(0, id.indexOf('@'))),
                                retained.bySpan.keySet(),
                                describe(current),
                                describe(next)));
    }

    static String describe(Placement placement) {
        StringBuilder text = new StringBuilder();
        placement
                .assignments()
                .forEach((worker, shards) -> {
                    text.append(worker);
                    shards.forEach(s ->
                            text.append(' ')
                                    .append(s.modelId(), 0, s.modelId().indexOf('@'))
                                    .append(s.span())
                                    .append('x')
                                    .append(s.kvCells()));
                    text.append("; ");
                });
        return text.substring(0, Math.min(MAX_CHARS_SHOWN, text.length()));
    }
}
