package coop.sahkar.worker.agent.control;

import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.AssignedShard;
import coop.sahkar.proto.v1.Assignment;
import coop.sahkar.worker.agent.reconcile.DesiredDraft;
import coop.sahkar.worker.agent.reconcile.DesiredShard;
import coop.sahkar.worker.agent.reconcile.DesiredState;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Converts and validates assignments received over the wire. */
public final class AssignmentAdapter {
    private static final int MAX_SOURCES = 256;

    private AssignmentAdapter() {}

    /**
     * Reads an assignment.
     *
     * @throws IllegalArgumentException if it violates the protocol
     */
    public static DesiredState read(Assignment wire) {
        if (wire.getShardsCount() > Limits.MAX_ASSIGNED_SHARDS) {
            throw new IllegalArgumentException(
                    "an assignment of %d shards; at most %d are allowed"
                            .formatted(wire.getShardsCount(), Limits.MAX_ASSIGNED_SHARDS));
        }
        List<DesiredShard> shards = new ArrayList<>();
        for (AssignedShard shard : wire.getShardsList()) {
            int cells = shard.getKvCells();
            if (cells < 1 || cells > Limits.MAX_POSITIONS) {
                throw new IllegalArgumentException(
                        "an assignment asks for %s positions; 1 to %d are possible"
                                .formatted(Integer.toUnsignedString(cells), Limits.MAX_POSITIONS));
            }
            ShardKey key = new ShardKey(shard.getModelId(), Wire.fromWire(shard.getSpan()));
            shards.add(
                    new DesiredShard(
                            key,
                            cells,
                            limitSources(shard.getSourcesList()),
                            draft(shard),
                            shard.getMtp()));
        }
        return new DesiredState(wire.getGeneration(), shards);
    }

    /**
     * Reads the shards to download ahead of a change; empty unless the leader sent the assignment.
     *
     * @throws IllegalArgumentException if an entry is not a valid shard
     */
    public static Optional<List<DesiredShard>> prefetches(Assignment wire) {
        List<DesiredShard> shards =
                wire.getPrefetches().getShardsList().stream()
                        .limit(Limits.MAX_ASSIGNED_SHARDS)
                        .map(AssignmentAdapter::download)
                        .toList();
        return wire.hasPrefetches() ? Optional.of(shards) : Optional.empty();
    }

    /**
     * Reads a shard that is downloaded, but not served.
     *
     * @throws IllegalArgumentException if it is not a valid shard
     */
    public static DesiredShard download(AssignedShard shard) {
        return new DesiredShard(
                new ShardKey(shard.getModelId(), Wire.fromWire(shard.getSpan())),
                0,
                limitSources(shard.getSourcesList()),
                null,
                shard.getMtp());
    }

    /**
     * The shards of which this worker has the only copy.
     *
     * @throws IllegalArgumentException if an entry is not a valid shard
     */
    public static List<ShardKey> lastCopies(Assignment wire) {
        return wire.getLastCopiesList().stream()
                .limit(Limits.MAX_HELD_SHARDS)
                .map(held -> new ShardKey(held.getModelId(), Wire.fromWire(held.getSpan())))
                .toList();
    }

    private static List<String> limitSources(List<String> sources) {
        return sources.subList(0, Math.min(MAX_SOURCES, sources.size()));
    }

    private static @Nullable DesiredDraft draft(AssignedShard shard) {
        return shard.hasDraft() && shard.getSpan().getFirst() == 0
                ? new DesiredDraft(
                        shard.getDraft().getModelId(),
                        limitSources(shard.getDraft().getSourcesList()))
                : null;
    }
}
