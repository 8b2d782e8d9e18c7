package coop.sahkar.coordinator.page;

import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The pool as it is shown: totals, reckoned once for all who look, and each model as a strip of its
 * blocks. Maps, lists, strings and numbers, as they go into JSON.
 */
public final class PoolSummary {
    private PoolSummary() {}

    /** How many machines there are, and what they do. */
    public static Map<String, Object> machines(PoolStatus status) {
        Map<WorkerListing.WorkerActivity, Integer> doing =
                new EnumMap<>(WorkerListing.WorkerActivity.class);
        int present = 0;
        int leaving = 0;
        int excluded = 0;
        long lent = 0;
        for (WorkerStatus worker : status.getWorkersList()) {
            present += worker.getPresent() ? 1 : 0;
            doing.merge(WorkerListing.doing(worker), 1, Integer::sum);
            leaving += worker.getLeaving() ? 1 : 0;
            excluded += worker.getExcluded().isEmpty() ? 0 : 1;
            lent += worker.getPresent() ? WorkerListing.lentBytes(worker) : 0;
        }
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("known", status.getWorkersCount());
        fields.put("present", present);
        fields.put("serving", doing.getOrDefault(WorkerListing.WorkerActivity.SERVING, 0));
        fields.put("failing", doing.getOrDefault(WorkerListing.WorkerActivity.FAILING, 0));
        fields.put("unreachable", doing.getOrDefault(WorkerListing.WorkerActivity.UNREACHABLE, 0));
        fields.put("leaving", leaving);
        fields.put("excluded", excluded);
        fields.put("lent_bytes", lent);
        return fields;
    }

    /** Every model, and how many machines serve each of its blocks. */
    public static List<Map<String, Object>> models(PoolStatus status, List<ModelStatus> models) {
        Map<String, int[]> steps = new TreeMap<>();
        models.forEach(model -> steps.put(model.getModelId(), new int[model.getBlockCount() + 1]));
        for (WorkerStatus worker : status.getWorkersList()) {
            if (reached(worker)) {
                worker.getShardsList()
                        .forEach(shard -> count(steps.get(shard.getModelId()), shard));
            }
        }
        List<Map<String, Object>> shown = new ArrayList<>();
        for (ModelStatus model : models) {
            int[] counted = steps.getOrDefault(model.getModelId(), new int[1]);
            shown.add(model(model, counted));
        }
        return shown;
    }

    private static boolean reached(WorkerStatus worker) {
        return (worker.getPresent() || worker.getLeaving())
                && (worker.getReach() == ReachState.REACH_STATE_DIRECT
                        || worker.getReach() == ReachState.REACH_STATE_RELAYED);
    }

    /** Notes where a shard begins and ends, so that a large pool costs one step for each shard. */
    private static void count(int @Nullable [] steps, ShardReport shard) {
        SpanMessage span = shard.getSpan();
        if (steps != null
                && shard.getState() == ShardState.SHARD_STATE_SERVING
                && span.getFirst() < span.getEnd()
                && span.getEnd() < steps.length) {
            steps[span.getFirst()]++;
            steps[span.getEnd()]--;
        }
    }

    private static Map<String, Object> model(ModelStatus model, int[] steps) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("id", model.getModelId());
        fields.put("name", model.getName());
        fields.put("ready", model.getReady());
        fields.put("quantization", model.getQuantization());
        fields.put("file_bytes", model.getFileBytes());
        fields.put("context_length", model.getContextLength());
        fields.put("block_count", model.getBlockCount());
        fields.put("holders", strip(steps));
        fields.put("explanation", model.getExplanation());
        fields.put("withdrawn_at", model.getGoneAtMillis() / 1_000);
        return fields;
    }

    /** Stretches of blocks with the same number of holders: first, end, holders. */
    private static List<List<Integer>> strip(int[] steps) {
        List<List<Integer>> strip = new ArrayList<>();
        int first = 0;
        int holders = steps[0];
        for (int block = 1; block < steps.length; block++) {
            if (steps[block] != 0 || block == steps.length - 1) {
                strip.add(List.of(first, block, holders));
                first = block;
                holders += steps[block];
            }
        }
        return strip;
    }
}
