package coop.sahkar.coordinator.state.command;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/** Takes a worker that will not return out of the placement. */
public final class WorkerRemoval {
    /** Retries are needed because the leader may adopt another placement concurrently. */
    private static final int MAX_ATTEMPTS = 8;

    private WorkerRemoval() {}

    /** Blocks on the log; returns the refusal if the worker still has shards. */
    public static Optional<Refusal> unassign(ReplicatedLog log, String workerId) {
        for (int i = 1; !log.state().placement().of(workerId).isEmpty(); i++) {
            Placement current = log.state().placement();
            SortedMap<String, List<AssignedShard>> others = new TreeMap<>(current.assignments());
            others.remove(workerId);
            Placement next = new Placement(current.generation() + 1, current.generation(), others);
            Optional<Refusal> refusal = log.propose(new AdoptPlacement(next));
            if (refusal.isPresent()
                    && (i == MAX_ATTEMPTS || refusal.get().reason() != Refusal.Reason.STALE)) {
                return refusal;
            }
        }
        return Optional.empty();
    }
}
