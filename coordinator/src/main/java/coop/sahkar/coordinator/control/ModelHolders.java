package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Which workers have parts of each model, served or on a disk. Made in one pass over all workers,
 * so that an assignment to each of them does not take a pass of its own.
 */
final class ModelHolders {
    private final Map<String, Holdings> models = new HashMap<>();

    /** Of one model. */
    private static final class Holdings {
        final List<WorkerPresence> workers = new ArrayList<>();

        /** By block: a worker with a copy on its disk. */
        final @Nullable String[] holder;

        /** By block: whether another worker has one, too. */
        final boolean[] others;

        Holdings(int blocks) {
            holder = new String[blocks];
            others = new boolean[blocks];
        }

        void has(WorkerPresence worker) {
            if (workers.isEmpty() || !workers.getLast().workerId().equals(worker.workerId())) {
                workers.add(worker);
            }
        }

        void onDisk(String worker, Span span) {
            for (int block = span.first(); block < Math.min(span.end(), holder.length); block++) {
                String first = holder[block];
                holder[block] = first == null ? worker : first;
                others[block] |= first != null && !first.equals(worker);
            }
        }
    }

    /** Looks at what the workers report of the models of the pool. */
    ModelHolders(PoolState state, Collection<WorkerPresence> workers) {
        for (ModelRecord model : state.models().values()) {
            models.put(model.id(), new Holdings(model.manifest().blockCount()));
        }
        for (WorkerPresence worker : workers) {
            for (ShardStatus shard : worker.shards()) {
                Holdings parts = models.get(shard.modelId());
                if (parts != null && shard.serving()) {
                    parts.has(worker);
                }
            }
            for (HeldShard held : worker.held()) {
                Holdings parts = models.get(held.modelId());
                if (parts != null) {
                    parts.has(worker);
                    parts.onDisk(worker.workerId(), held.span());
                }
            }
        }
    }

    /** Workers with any part of a model, by id. */
    List<WorkerPresence> of(String modelId) {
        Holdings parts = models.get(modelId);
        return parts == null ? List.of() : parts.workers;
    }

    /** Whether a shard on a worker's disk has blocks that lie on nobody else's. */
    boolean isLastCopy(HeldShard held) {
        Holdings parts = models.get(held.modelId());
        if (parts != null) {
            int end = Math.min(held.span().end(), parts.others.length);
            for (int block = held.span().first(); block < end; block++) {
                if (!parts.others[block]) {
                    return true;
                }
            }
        }
        return false;
    }
}
