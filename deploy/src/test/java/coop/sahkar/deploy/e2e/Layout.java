package coop.sahkar.deploy.e2e;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.IntStream;

/**
 * A placement that a test chooses instead of the planner; see {@link Pool#place}.
 *
 * @param stages the number of shards, into which the layers are split evenly
 * @param workers the workers of the first chain from head to tail, then those of the next chain
 */
record Layout(int stages, List<String> workers) {
    /** A third of the bundled model with this KV cache fits {@link TestPool#ONE_SHARD_MEMORY}. */
    private static final int KV_CELLS = 8192;

    static Layout of(int stages, String... workers) {
        return new Layout(stages, List.of(workers));
    }

    /** Disjoint chains of worker-1, worker-2 and so on. */
    static Layout chains(int chains, int stages) {
        return numbered(stages, IntStream.range(0, chains * stages));
    }

    /** One worker per stage, which is also the spare for the preceding stage. */
    static Layout twoShardsEach(int stages) {
        return numbered(stages, IntStream.range(0, 2 * stages).map(i -> (i + i / stages) % stages));
    }

    private static Layout numbered(int stages, IntStream indexes) {
        return new Layout(stages, indexes.mapToObj(i -> "worker-" + (i + 1)).toList());
    }

    /** The shards of a model, by worker id. */
    SortedMap<String, List<AssignedShard>> assignments(ModelManifest model) {
        Cuts cuts = model.cuts();
        SortedMap<String, List<AssignedShard>> assignments = new TreeMap<>();
        for (int stage = 0; stage < stages; stage++) {
            Span span =
                    cuts.span(stage * cuts.units() / stages, (stage + 1) * cuts.units() / stages);
            for (int i = stage; i < workers.size(); i += stages) {
                assignments
                        .computeIfAbsent(workers.get(i), _ -> new ArrayList<>())
                        .add(new AssignedShard(model.id(), span, KV_CELLS));
            }
        }
        return assignments;
    }
}
