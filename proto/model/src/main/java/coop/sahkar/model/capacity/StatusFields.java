package coop.sahkar.model.capacity;

import coop.sahkar.proto.LinkKinds;
import coop.sahkar.proto.v1.AssignedShard;
import coop.sahkar.proto.v1.AuditsStatus;
import coop.sahkar.proto.v1.EngineReport;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.PeerLatency;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.RelayUsage;
import coop.sahkar.proto.v1.RepairStatus;
import coop.sahkar.proto.v1.RepairsStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.UnaryOperator;

/**
 * Converts a pool's status to the fields that {@code GET /status} and {@code sahkar status --json}
 * print.
 */
public final class StatusFields {
    private StatusFields() {}

    /** Returns nested maps, lists, strings and numbers, in a fixed order. */
    public static Map<String, Object> of(PoolStatus status) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("coordinator", status.getCoordinatorId());
        fields.put("leader", status.getLeaderId());
        fields.put("software", status.getSoftware());
        fields.put("generation", status.getGeneration());
        fields.put("running", status.getRunning());
        fields.put("waiting", status.getWaiting());
        fields.put("workers", status.getWorkersList().stream().map(StatusFields::worker).toList());
        fields.put("models", status.getModelsList().stream().map(StatusFields::model).toList());
        fields.put("repairs", repairs(status.getRepairs()));
        fields.put("audits", audits(status.getAudits()));
        fields.put("relay", relay(status.getRelay()));
        if (!status.getLockdown().isEmpty()) {
            fields.put("lockdown", status.getLockdown());
        }
        return fields;
    }

    /** Lists the models that a worker's external engine serves. */
    public static List<Map<String, Object>> engines(WorkerStatus worker) {
        return worker.getEnginesList().stream().map(StatusFields::engine).toList();
    }

    private static Map<String, Object> engine(EngineReport engine) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("model", engine.getShard().getModelId());
        fields.put("product", engine.getProduct());
        fields.put("own_weights", engine.getOwnWeights());
        fields.put("slots", engine.getShard().getMaxSessions());
        fields.put("context_length", engine.getShard().getKvCells());
        return fields;
    }

    private static Map<String, Object> worker(WorkerStatus worker) {
        var hello = worker.getHello();
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("id", hello.getWorkerId());
        fields.put("name", hello.getName());
        fields.put("endpoint", hello.getEndpoint());
        fields.put("software", hello.getSoftware());
        fields.put("library", hello.getLibrary());
        fields.put("memory_bytes", PoolCapacity.lentBytes(worker));
        fields.put("card_bytes", worker.getCardBytes());
        fields.put("threads", hello.getThreads());
        fields.put("owner", hello.getOwner());
        fields.put("owner_verified", worker.getOwnerVerified());
        fields.put("guest", worker.getGuest());
        fields.put("present", worker.getPresent());
        fields.put("leaving", worker.getLeaving());
        fields.put("unsteady", worker.getUnsteady());
        fields.put("excluded", worker.getExcluded());
        fields.put("quarantined", worker.getQuarantined());
        fields.put("on_probation", worker.getOnProbation());
        fields.put("dispute", worker.getChecks().getDispute());
        fields.put("silent_millis", worker.getSilentMillis());
        fields.put(
                "reached",
                worker.getReach().name().replace("REACH_STATE_", "").toLowerCase(Locale.ROOT));
        fields.put("relayed_bytes", worker.getRelayedBytes());
        fields.put("shards", worker.getShardsList().stream().map(StatusFields::shard).toList());
        if (hello.getLendsEngine()) {
            fields.put("engines", engines(worker));
        }
        fields.put(
                "assigned", worker.getAssignedList().stream().map(StatusFields::assigned).toList());
        Map<String, Object> latencies = new LinkedHashMap<>();
        for (PeerLatency latency : worker.getLatenciesList()) {
            latencies.put(
                    latency.getWorkerId(), latency.getMicros() == 0 ? null : latency.getMicros());
        }
        fields.put("one_way_micros", latencies);
        Map<String, Object> links = new LinkedHashMap<>();
        worker.getLatenciesList()
                .forEach(link -> links.put(link.getWorkerId(), LinkKinds.name(link.getKind())));
        fields.put("links", links);
        return fields;
    }

    private static Map<String, Object> shard(ShardReport shard) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("model", shard.getModelId());
        fields.put("blocks", pair(shard.getSpan()));
        fields.put("state", state(shard));
        fields.put("failure", shard.getFailure());
        fields.put("bytes_done", shard.getBytesDone());
        fields.put("bytes_total", shard.getBytesTotal());
        fields.put("kv_cells", shard.getKvCells());
        fields.put("kv_reserved", shard.getKvReserved());
        fields.put("sessions", shard.getSessions());
        fields.put("queued_rows", shard.getQueuedRows());
        fields.put("decode_micros", shard.getDecodeMicros());
        fields.put("repairs", shard.getRepairs());
        fields.put("reopened", shard.getReopened());
        fields.put("rows_again", shard.getRowsAgain());
        fields.put("resting", shard.getResting());
        fields.put("resting_cells", shard.getRestingCells());
        fields.put("rows_reused", shard.getRowsReused());
        fields.put("draft_model", shard.getDraftModel());
        fields.put("draft_problem", shard.getDraftProblem());
        fields.put("encodes_images", shard.getEncodesImages());
        fields.put("projector_problem", shard.getProjectorProblem());
        return fields;
    }

    private static Map<String, Object> assigned(AssignedShard shard) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("model", shard.getModelId());
        fields.put("blocks", pair(shard.getSpan()));
        return fields;
    }

    private static Map<String, Object> model(ModelCoverage model) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("id", model.getModelId());
        fields.put("block_count", model.getBlockCount());
        fields.put("missing_blocks", pairs(model.getMissingList()));
        fields.put("checked_blocks", pairs(model.getCheckedList()));
        fields.put("unchecked_blocks", pairs(model.getUncheckedList()));
        fields.put("explanation", model.getExplanation());
        fields.put("fault", model.getFault());
        fields.put("move", Moves.fields(model));
        fields.put("layout", ModelLayouts.fields(model, UnaryOperator.identity()));
        fields.put("state", ModelStates.label(model.getState()));
        fields.put("pinned", model.getPinned());
        fields.put("vision", model.getVision());
        fields.put("coordinator_has_copy", model.getCopy().getComplete());
        return fields;
    }

    private static Map<String, Object> relay(RelayUsage usage) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("token_bytes", usage.getTokenBytes());
        fields.put("request_bytes", usage.getRequestBytes());
        fields.put("download_bytes", usage.getDownloadBytes());
        fields.put("budget_bytes", usage.getBudgetBytes());
        fields.put("refuses_downloads", usage.getRefusesDownloads());
        fields.put("refuses_tokens", usage.getRefusesTokens());
        return fields;
    }

    private static Map<String, Object> audits(AuditsStatus audits) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("agreed", audits.getAgreed());
        fields.put("outvoted", audits.getOutvoted());
        fields.put("open", audits.getOpen());
        fields.put("last_open", audits.getLastOpen());
        return fields;
    }

    private static Map<String, Object> repairs(RepairsStatus repairs) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("running", repairs.getRunning());
        fields.put("finished", repairs.getFinished());
        fields.put("failed", repairs.getFailed());
        fields.put("last", repairs.getLastList().stream().map(StatusFields::repair).toList());
        return fields;
    }

    private static Map<String, Object> repair(RepairStatus repair) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("ago_millis", repair.getAgoMillis());
        fields.put("model", repair.getModelId());
        fields.put("epoch", repair.getEpoch());
        fields.put("lost_workers", List.copyOf(repair.getLostWorkersList()));
        fields.put("state", state(repair));
        fields.put("cause", repair.getCause());
        return fields;
    }

    /** A shard's state in lower case, for example {@code serving}. */
    public static String state(ShardReport shard) {
        return shard.getState().name().replace("SHARD_STATE_", "").toLowerCase(Locale.ROOT);
    }

    /** A repair's state in lower case, for example {@code finished}. */
    public static String state(RepairStatus repair) {
        return repair.getStage().name().replace("REPAIR_STAGE_", "").toLowerCase(Locale.ROOT);
    }

    /** Returns each span as {@code [first, end]}. */
    public static List<List<Integer>> pairs(List<SpanMessage> spans) {
        return spans.stream().map(StatusFields::pair).toList();
    }

    private static List<Integer> pair(SpanMessage span) {
        return List.of(span.getFirst(), span.getEnd());
    }
}
