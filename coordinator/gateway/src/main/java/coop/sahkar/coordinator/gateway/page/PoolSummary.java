package coop.sahkar.coordinator.gateway.page;

import coop.sahkar.model.capacity.ModelLayouts;
import coop.sahkar.model.capacity.ModelStates;
import coop.sahkar.model.capacity.Moves;
import coop.sahkar.model.capacity.Outages;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.model.capacity.StatusFields;
import coop.sahkar.proto.v1.ModelCoverage;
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
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Summarizes the pool for the web UI: worker totals, computed once for all viewers, and each
 * model's layer coverage. Returns maps, lists, strings and numbers, ready for JSON.
 */
public final class PoolSummary {
    private PoolSummary() {}

    /** Returns worker counts by activity and the total contributed memory. */
    public static Map<String, Object> workerTotals(PoolStatus status) {
        Map<WorkerListing.WorkerActivity, Integer> byActivity =
                new EnumMap<>(WorkerListing.WorkerActivity.class);
        int present = 0;
        int leaving = 0;

        int relayed = 0;
        long contributedBytes = 0;
        for (WorkerStatus worker : status.getWorkersList()) {
            present += worker.getPresent() ? 1 : 0;
            byActivity.merge(WorkerListing.activity(worker), 1, Integer::sum);
            leaving += worker.getLeaving() ? 1 : 0;

            relayed += WorkerListing.isRelayed(worker) ? 1 : 0;
            contributedBytes += worker.getPresent() ? PoolCapacity.lentBytes(worker) : 0;
        }
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("known", status.getWorkersCount());
        fields.put("present", present);
        fields.put("serving", byActivity.getOrDefault(WorkerListing.WorkerActivity.SERVING, 0));
        fields.put("failing", byActivity.getOrDefault(WorkerListing.WorkerActivity.FAILING, 0));
        fields.put(
                "unreachable",
                byActivity.getOrDefault(WorkerListing.WorkerActivity.UNREACHABLE, 0));
        fields.put("relayed", relayed);
        fields.put("leaving", leaving);
        fields.put("excluded", byActivity.getOrDefault(WorkerListing.WorkerActivity.EXCLUDED, 0));
        fields.put("suspended", byActivity.getOrDefault(WorkerListing.WorkerActivity.SUSPENDED, 0));
        fields.put("away", byActivity.getOrDefault(WorkerListing.WorkerActivity.AWAY, 0));
        fields.put(
                "quarantined",
                status.getWorkersList().stream().filter(WorkerStatus::getQuarantined).count());
        fields.put(
                "disputed",
                status.getWorkersList().stream()
                        .filter(worker -> !worker.getChecks().getDispute().isEmpty())
                        .count());
        fields.put("lent_bytes", contributedBytes);
        return fields;
    }

    /** Returns the accounts that {@code served_by} can name, each with its number of machines. */
    public static Map<String, Long> owners(PoolStatus status) {
        return status.getWorkersList().stream()
                .filter(WorkerStatus::getOwnerVerified)
                .collect(
                        Collectors.groupingBy(
                                worker -> worker.getHello().getOwner(),
                                TreeMap::new,
                                Collectors.counting()));
    }

    /** Returns the offline workers that may explain an outage. */
    public static List<Map<String, Object>> absentWorkers(PoolStatus status, boolean named) {
        return Outages.absentWorkers(status).stream()
                .map(worker -> {
                    Map<String, Object> fields = new LinkedHashMap<>();
                    fields.put("name", named ? Outages.label(worker) : "");
                    fields.put("memory_bytes", PoolCapacity.lentBytes(worker));
                    fields.put("paused", worker.getPaused());
                    fields.put("resumes_at", worker.getResumesAtMillis() / 1_000);
                    return fields;
                })
                .toList();
    }

    /** Returns every model with the number of workers that serve each layer. */
    public static List<Map<String, Object>> models(PoolStatus status, List<ModelStatus> models) {
        Map<String, int[]> deltas = new TreeMap<>();
        models.forEach(model -> deltas.put(model.getModelId(), new int[model.getBlockCount() + 1]));
        for (WorkerStatus worker : status.getWorkersList()) {
            if (isReachable(worker)) {
                worker.getShardsList()
                        .forEach(shard -> addShard(deltas.get(shard.getModelId()), shard));
            }
        }
        Map<String, ModelCoverage> coverage = new TreeMap<>();
        status.getModelsList().forEach(model -> coverage.put(model.getModelId(), model));
        UnaryOperator<String> names = Outages.names(status);
        List<Map<String, Object>> result = new ArrayList<>();
        for (ModelStatus model : models) {
            int[] modelDeltas = deltas.getOrDefault(model.getModelId(), new int[1]);
            ModelCoverage details =
                    coverage.getOrDefault(model.getModelId(), ModelCoverage.getDefaultInstance());
            Map<String, Object> fields = modelJson(model, modelDeltas);
            fields.put("outage", !model.getReady() && Outages.isOutage(status, details));
            fields.put("checked", StatusFields.pairs(details.getCheckedList()));
            fields.put("unchecked", StatusFields.pairs(details.getUncheckedList()));
            fields.put("wanted_context", details.getWantedContext());
            fields.put(
                    "context_missing_bytes",
                    ModelStates.hasReducedContext(details) ? details.getContextMissingBytes() : 0);
            fields.put("move", Moves.fields(details));
            fields.put("layout", ModelLayouts.fields(details, names));
            fields.put("file_problem", ModelStates.fileProblem(details).orElse(""));
            result.add(fields);
        }
        return result;
    }

    private static boolean isReachable(WorkerStatus worker) {
        return (worker.getPresent() || worker.getLeaving())
                && (worker.getReach() == ReachState.REACH_STATE_DIRECT
                        || worker.getReach() == ReachState.REACH_STATE_RELAYED);
    }

    /** Adds a shard to a difference array, which takes constant time per shard. */
    private static void addShard(int @Nullable [] deltas, ShardReport shard) {
        SpanMessage span = shard.getSpan();
        if (deltas != null
                && shard.getState() == ShardState.SHARD_STATE_SERVING
                && span.getFirst() < span.getEnd()
                && span.getEnd() < deltas.length) {
            deltas[span.getFirst()]++;
            deltas[span.getEnd()]--;
        }
    }

    private static Map<String, Object> modelJson(ModelStatus model, int[] deltas) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("id", model.getModelId());
        fields.put("name", model.getName());
        fields.put("ready", model.getReady());
        fields.put("state", ModelStates.label(model));
        fields.put("first_load", model.getFirstLoad());
        fields.put("load_percent", model.getLoadPercent());
        fields.put("pinned", model.getPinned());
        fields.put("vision", model.getVision());
        fields.put("name_is_taken", model.getNameIsTaken());
        fields.put("needed_bytes", model.getNeededBytes());
        fields.put("quantization", model.getQuantization());
        fields.put("file_bytes", model.getFileBytes());
        fields.put("context_length", model.getContextLength());
        fields.put("block_count", model.getBlockCount());
        fields.put("holders", coverageRuns(deltas));
        fields.put("explanation", model.getExplanation());
        fields.put("needs_anyone", model.getNeedsAnyone());
        fields.put("withdrawn_at", model.getGoneAtMillis() / 1_000);
        return fields;
    }

    /** Returns runs of layers with equal replica counts, each as {@code [first, end, holders]}. */
    private static List<List<Integer>> coverageRuns(int[] deltas) {
        List<List<Integer>> coverageRuns = new ArrayList<>();
        int first = 0;
        int holders = deltas[0];
        for (int block = 1; block < deltas.length; block++) {
            if (deltas[block] != 0 || block == deltas.length - 1) {
                coverageRuns.add(List.of(first, block, holders));
                first = block;
                holders += deltas[block];
            }
        }
        return coverageRuns;
    }
}
