package coop.sahkar.worker.agent.reconcile;

import java.util.List;

/**
 * The shards that the pool assigns to this worker.
 *
 * @param generation the placement generation of this assignment
 * @param shards all assigned shards
 */
public record DesiredState(long generation, List<DesiredShard> shards) {
    /** The state before the first assignment. */
    public static final DesiredState EMPTY = new DesiredState(0, List.of());

    public DesiredState {
        shards = List.copyOf(shards);
    }

    /** Returns the assignment with the higher generation; {@code next} wins a tie. */
    public DesiredState newest(DesiredState next) {
        return next.generation < generation ? this : next;
    }
}
