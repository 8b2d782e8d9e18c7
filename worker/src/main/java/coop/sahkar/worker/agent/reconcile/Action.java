package coop.sahkar.worker.agent.reconcile;

import coop.sahkar.model.store.piece.ShardKey;

/** A step that moves a worker's shards towards the desired state. */
public sealed interface Action {
    /** Downloads the shard file. Also used to retry a failed shard. */
    record Fetch(DesiredShard shard) implements Action {}

    /** Loads the shard into memory. */
    record Load(ShardKey key) implements Action {}

    /** Registers the shard so that it accepts sessions. */
    record Serve(ShardKey key) implements Action {}

    /** Stops accepting new sessions. */
    record Drain(ShardKey key) implements Action {}

    /**
     * Cancels all work on the shard, frees its memory and removes it. Its file stays cached for a
     * while.
     */
    record Drop(ShardKey key) implements Action {}

    /**
     * Marks the shard as failed.
     *
     * @param reason a user-facing message
     */
    record Fail(ShardKey key, String reason) implements Action {}
}
