package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.proto.Cuts;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** Validates the invariants of every placement, whichever coordinator proposed it. */
final class PlacementRules {
    private PlacementRules() {}

    static Optional<Refusal> validate(PoolState state, Placement placement) {
        for (Map.Entry<String, List<AssignedShard>> entry : placement.assignments().entrySet()) {
            if (!state.workers().containsKey(entry.getKey())) {
                return stale("worker %s is not known".formatted(entry.getKey()));
            }
            Set<AssignedShard> seen = new LinkedHashSet<>();
            for (AssignedShard shard : entry.getValue()) {
                Optional<Refusal> error = validate(state, shard);
                if (error.isPresent()) {
                    return error;
                }
                if (!seen.add(shard)) {
                    return invalid("worker %s has a shard twice".formatted(entry.getKey()));
                }
            }
        }
        return Optional.empty();
    }

    private static Optional<Refusal> validate(PoolState state, AssignedShard shard) {
        ModelRecord model = state.models().get(shard.modelId());
        if (model == null) {
            return stale("model %s is not published".formatted(shard.modelId()));
        }
        Cuts cuts = model.manifest().cuts(state.cluster().level());
        if (!cuts.allow(shard.span()) || shard.kvCells() < 1) {
            return invalid(
                    "%s of %s with %s KV cells is no shard of a model of %s blocks cut by %s"
                            .formatted(
                                    shard.span(),
                                    shard.modelId(),
                                    shard.kvCells(),
                                    cuts.blockCount(),
                                    cuts.grain()));
        }
        return Optional.empty();
    }

    private static Optional<Refusal> stale(String detail) {
        return Optional.of(new Refusal(Reason.STALE, "the placement does not fit: " + detail));
    }

    private static Optional<Refusal> invalid(String detail) {
        return Optional.of(new Refusal(Reason.INVALID, "the placement is wrong: " + detail));
    }
}
