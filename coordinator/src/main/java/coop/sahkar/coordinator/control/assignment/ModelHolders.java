package coop.sahkar.coordinator.control.assignment;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * An index of the workers that have shards of each model, loaded or on disk. It is built in one
 * pass, so that building each worker's assignment does not scan all workers.
 */
public final class ModelHolders {
    private final Map<String, Holdings> models = new HashMap<>();

    /** The ids of the workers whose reports members do not rely on. */
    private final Set<String> guests = new HashSet<>();

    /** The holders of one model. */
    private static final class Holdings {
        final List<WorkerPresence> workers = new ArrayList<>();

        /** By block: the first member's worker with a copy on disk. */
        final @Nullable String[] firstHolder;

        /** By block: whether a second member's worker has a copy. */
        final boolean[] replicated;

        /** The blocks that are on any disk. */
        final BitSet onDisks = new BitSet();

        Holdings(int blocks) {
            firstHolder = new String[blocks];
            replicated = new boolean[blocks];
        }

        void addWorker(WorkerPresence worker) {
            if (workers.isEmpty() || !workers.getLast().workerId().equals(worker.workerId())) {
                workers.add(worker);
            }
        }

        void addDiskCopy(String worker, Span span, boolean guest) {
            for (int block = span.first();
                    block < Math.min(span.end(), firstHolder.length);
                    block++) {
                onDisks.set(block);
                if (!guest) {
                    String first = firstHolder[block];
                    firstHolder[block] = first == null ? worker : first;
                    replicated[block] |= first != null && !first.equals(worker);
                }
            }
        }
    }

    /** Indexes the workers' reports for the pool's models. */
    public ModelHolders(PoolState state, Collection<WorkerPresence> workers) {
        for (ModelRecord model : state.models().values()) {
            models.put(model.id(), new Holdings(model.manifest().blockCount()));
        }
        if (state.accounts().access().guests().needConsent()) {
            WorkerStandings standings = new WorkerStandings(state);
            workers.stream()
                    .map(WorkerPresence::workerId)
                    .filter(standings::isStranger)
                    .forEach(guests::add);
        }
        for (WorkerPresence worker : workers) {
            for (ShardStatus shard : worker.shards()) {
                Holdings holdings = models.get(shard.modelId());
                if (holdings != null && shard.serving()) {
                    holdings.addWorker(worker);
                }
            }
            for (HeldShard held : worker.onDisk()) {
                Holdings holdings = models.get(held.modelId());
                if (holdings != null) {
                    holdings.addWorker(worker);
                    holdings.addDiskCopy(
                            worker.workerId(), held.span(), isGuest(worker.workerId()));
                }
            }
        }
    }

    /** Returns the workers with any shard of a model, ordered by id. */
    public List<WorkerPresence> of(String modelId) {
        Holdings holdings = models.get(modelId);
        return holdings == null ? List.of() : holdings.workers;
    }

    /** Returns whether every layer of a model is on some worker's disk. */
    public boolean isOnDisks(String modelId) {
        Holdings holdings = models.get(modelId);
        return holdings != null && holdings.onDisks.cardinality() == holdings.firstHolder.length;
    }

    boolean isGuest(String workerId) {
        return guests.contains(workerId);
    }

    /**
     * Returns whether a shard on a worker's disk has blocks that no other member's worker has. A
     * guest's claim to have a copy counts for no worker.
     */
    boolean isLastCopy(String workerId, HeldShard held) {
        Holdings holdings = models.get(held.modelId());
        if (holdings != null) {
            int end = Math.min(held.span().end(), holdings.replicated.length);
            for (int block = held.span().first(); block < end; block++) {
                if (isGuest(workerId)
                        ? holdings.firstHolder[block] == null
                        : !holdings.replicated[block]) {
                    return true;
                }
            }
        }
        return false;
    }
}
