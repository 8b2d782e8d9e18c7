package coop.sahkar.coordinator.control.assignment;

import coop.sahkar.coordinator.cost.StageTime;
import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.ReasoningSupport;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.BatchTimes;
import coop.sahkar.proto.v1.EngineReport;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerReport;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Validates workers' messages and converts them to and from the coordinator's types. */
public final class WorkerAdapter {
    /** The maximum number of shards in one report; a worker normally holds a few. */
    static final int MAX_SHARDS = 1024;

    /** A worker's error messages are truncated to this length. */
    private static final int MAX_MESSAGE_CHARS = 500;

    private static final int MAX_MODEL_ID_LENGTH = Limits.MAX_MODEL_NAME + 65;

    private static final double MAX_TERM_NANOS = 60e9;

    /** An engine's product is sent in an HTTP header. */
    private static final Pattern PRODUCT = Pattern.compile("\\w[\\w .+-]{0,63}");

    private WorkerAdapter() {}

    /**
     * Converts a hello.
     *
     * @throws IllegalArgumentException with a message that names the invalid field
     */
    public static WorkerRecord worker(WorkerHello hello, long nowMillis) {
        return new WorkerRecord(
                hello.getWorkerId(),
                hello.getEndpoint(),
                hello.getSoftware(),
                hello.getLibrary(),
                hello.getMemoryBytes(),
                hello.getDecodeBytesPerSecond(),
                hello.getThreads(),
                nowMillis,
                hello.getOwner(),
                hello.getName());
    }

    public static WorkerHello hello(WorkerRecord worker) {
        return WorkerHello.newBuilder()
                .setProtocol(ProtocolVersions.ours())
                .setWorkerId(worker.id())
                .setEndpoint(worker.endpoint())
                .setSoftware(worker.software())
                .setLibrary(worker.library())
                .setMemoryBytes(worker.memoryBytes())
                .setDecodeBytesPerSecond(worker.decodeBytesPerSecond())
                .setThreads(worker.threads())
                .setOwner(worker.owner())
                .setName(worker.name())
                .build();
    }

    /**
     * Converts the reported shards.
     *
     * @throws IllegalArgumentException if the report exceeds a limit
     */
    public static List<ShardStatus> shards(WorkerReport report) {
        return shards(report.getShardsList());
    }

    /**
     * Converts the reported prefetches.
     *
     * @throws IllegalArgumentException if the report exceeds a limit
     */
    public static List<ShardStatus> prefetches(WorkerReport report) {
        return shards(report.getPrefetchesList()).stream()
                .filter(shard -> shard.phase() == Phase.FETCHING || shard.phase() == Phase.FAILED)
                .toList();
    }

    private static List<ShardStatus> shards(List<ShardReport> reports) {
        if (reports.size() > MAX_SHARDS) {
            throw new IllegalArgumentException(
                    "a report lists %d shards; at most %d are allowed"
                            .formatted(reports.size(), MAX_SHARDS));
        }
        return reports.stream().map(shard -> shard(shard, ShardStatus.Engine.NONE)).toList();
    }

    /**
     * Converts the models that the worker's external engine serves.
     *
     * @throws IllegalArgumentException if the report exceeds a limit, or an engine has no capacity
     */
    public static List<ShardStatus> engines(WorkerReport report) {
        if (report.getEnginesCount() > Limits.MAX_ASSIGNED_SHARDS) {
            throw new IllegalArgumentException(
                    "a report lists %d models of an engine; at most %d are allowed"
                            .formatted(report.getEnginesCount(), Limits.MAX_ASSIGNED_SHARDS));
        }
        return report.getEnginesList().stream().map(WorkerAdapter::engine).toList();
    }

    private static ShardStatus engine(EngineReport report) {
        ShardReport shard = report.getShard();
        if (shard.getMaxSessions() == 0
                || shard.getKvCells() == 0
                || !PRODUCT.matcher(report.getProduct()).matches()) {
            throw new IllegalArgumentException(
                    "a report names an engine without slots, a context or a valid product name");
        }
        return shard(
                shard,
                new ShardStatus.Engine(
                        report.getProduct(),
                        report.getOwnWeights(),
                        saturate(shard.getMaxSessions())));
    }

    /** Returns the GPU memory that the worker contributes. */
    public static GpuMemory gpuMemory(WorkerReport report) {
        boolean hasGpu = report.getCardBytes() > 0 && report.getCardBytesPerSecond() > 0;
        return hasGpu
                ? new GpuMemory(report.getCardBytes(), report.getCardBytesPerSecond())
                : GpuMemory.NONE;
    }

    /**
     * Converts the shards on the worker's disk.
     *
     * @throws IllegalArgumentException if the report exceeds a limit
     */
    public static List<HeldShard> heldShards(List<coop.sahkar.proto.v1.HeldShard> shards) {
        if (shards.size() > Limits.MAX_HELD_SHARDS) {
            throw new IllegalArgumentException(
                    "a report lists %d shards on disk; at most %d are allowed"
                            .formatted(shards.size(), Limits.MAX_HELD_SHARDS));
        }
        List<HeldShard> held = new ArrayList<>(shards.size());
        for (coop.sahkar.proto.v1.HeldShard shard : shards) {
            checkModelId(shard.getModelId());
            held.add(new HeldShard(shard.getModelId(), Wire.fromWire(shard.getSpan())));
        }
        return held;
    }

    private static void checkModelId(String modelId) {
        if (modelId.length() > MAX_MODEL_ID_LENGTH) {
            throw new IllegalArgumentException("a report has a model id that is too long");
        }
    }

    private static ShardStatus shard(ShardReport shard, ShardStatus.Engine engine) {
        checkModelId(shard.getModelId());
        checkModelId(shard.getDraftModel());
        return new ShardStatus(
                shard.getModelId(),
                Wire.fromWire(shard.getSpan()),
                phase(shard.getState()),
                shard.getBytesDone(),
                shard.getBytesTotal(),
                truncate(shard.getFailure()),
                saturate(shard.getKvCells()),
                saturate(shard.getKvReserved()),
                saturate(shard.getSessions()),
                saturate(shard.getQueuedRows()),
                saturate(shard.getDecodeMicros()),
                shard.getRowsComputed(),
                new ShardStatus.TokenTimings(
                        saturate(shard.getLoneDecodeMicros()),
                        saturate(shard.getLoneTokenMicros()),
                        saturate(shard.getLoneOutsideMicros()),
                        saturate(shard.getInnerHopMicros())),
                new ShardStatus.RepairStats(
                        shard.getRepairs(), shard.getReopened(), shard.getRowsAgain()),
                new ShardStatus.PrefixCacheStats(
                        saturate(shard.getResting()),
                        saturate(shard.getRestingCells()),
                        shard.getRowsReused()),
                new ShardStatus.Draft(
                        shard.getDraftModel(),
                        truncate(shard.getDraftProblem()),
                        shard.getTokensPerTrip() >= 1
                                ? Math.min(shard.getTokensPerTrip(), Limits.MAX_POSITIONS)
                                : 0),
                new ShardStatus.Projector(
                        shard.getEncodesImages(), truncate(shard.getProjectorProblem())),
                stageTime(shard.getBatchTimes()),
                new ShardStatus.TurnCounts(
                        shard.getTurns(),
                        shard.getTurnCachedTokens(),
                        shard.getTurnPromptTokens(),
                        shard.getTurnResponseTokens()),
                ReasoningSupport.named(shard.getReasoning()).orElse(null),
                new ShardStatus.Flex(
                        saturate(shard.getFlexSessions()),
                        saturate(shard.getFlexReserved()),
                        saturate(shard.getMaxSessions())),
                engine);
    }

    /** Until it has measured both kinds of batches, a worker repeats one kind's terms. */
    private static @Nullable StageTime stageTime(BatchTimes times) {
        BatchTimes.Terms narrow = times.getNarrow();
        BatchTimes.Terms wide = times.getWide();
        if (!times.getMeasured() || narrow.getRowNanos() == wide.getRowNanos()) {
            return null;
        }
        return new StageTime(
                Math.max(1, nanos(narrow.getBatchNanos()) + nanos(narrow.getRowNanos())),
                nanos(narrow.getAttentionNanos()),
                nanos(wide.getBatchNanos()),
                nanos(wide.getRowNanos()),
                nanos(wide.getAttentionNanos()),
                Math.max(1, times.getMaxRows()));
    }

    /** A reported time counts as between 0 and a minute, even if it is not a number. */
    private static double nanos(float reported) {
        return reported > 0 ? Math.min(reported, MAX_TERM_NANOS) : 0;
    }

    public static String truncate(String message) {
        return message.substring(0, Math.min(MAX_MESSAGE_CHARS, message.length()));
    }

    /** Unsigned values above the int range appear negative; no real count is that large. */
    private static int saturate(int unsigned) {
        return unsigned < 0 ? Integer.MAX_VALUE : unsigned;
    }

    private static Phase phase(ShardState state) {
        return switch (state) {
            case SHARD_STATE_FETCHING -> Phase.FETCHING;
            case SHARD_STATE_LOADING -> Phase.LOADING;
            case SHARD_STATE_SERVING -> Phase.SERVING;
            case SHARD_STATE_DRAINING -> Phase.DRAINING;
            case SHARD_STATE_FAILED -> Phase.FAILED;
            case SHARD_STATE_UNSPECIFIED, UNRECOGNIZED ->
                    throw new IllegalArgumentException("a report names a shard without its state");
        };
    }

    public static ShardReport report(ShardStatus shard) {
        return ShardReport.newBuilder()
                .setModelId(shard.modelId())
                .setSpan(Wire.toWire(shard.span()))
                .setState(state(shard.phase()))
                .setBytesDone(shard.bytesDone())
                .setBytesTotal(shard.bytesTotal())
                .setFailure(shard.failure())
                .setKvCells(shard.kvCells())
                .setKvReserved(shard.kvReserved())
                .setSessions(shard.sessions())
                .setQueuedRows(shard.queuedRows())
                .setDecodeMicros(shard.decodeMicros())
                .setRowsComputed(shard.rowsComputed())
                .setLoneDecodeMicros(shard.timings().soloDecodeMicros())
                .setLoneTokenMicros(shard.timings().soloTokenMicros())
                .setLoneOutsideMicros(shard.timings().soloTransitMicros())
                .setInnerHopMicros(shard.timings().stageOverheadMicros())
                .setRepairs(shard.repairStats().repairs())
                .setReopened(shard.repairStats().reopened())
                .setRowsAgain(shard.repairStats().rowsRecomputed())
                .setResting(shard.prefixCache().sessions())
                .setRestingCells(shard.prefixCache().cells())
                .setRowsReused(shard.prefixCache().rowsReused())
                .setDraftModel(shard.draft().modelId())
                .setDraftProblem(shard.draft().problem())
                .setTokensPerTrip(shard.draft().tokensPerTrip())
                .setEncodesImages(shard.projector().loaded())
                .setProjectorProblem(shard.projector().problem())
                .build();
    }

    public static EngineReport engineReport(ShardStatus engine) {
        return EngineReport.newBuilder()
                .setShard(report(engine).toBuilder().setMaxSessions(engine.engine().slots()))
                .setProduct(engine.engine().product())
                .setOwnWeights(engine.engine().ownWeights())
                .build();
    }

    public static ReachState reach(Reach reach) {
        return switch (reach) {
            case DIRECT -> ReachState.REACH_STATE_DIRECT;
            case TESTING -> ReachState.REACH_STATE_TESTING;
            case RELAYED -> ReachState.REACH_STATE_RELAYED;
            case UNREACHABLE -> ReachState.REACH_STATE_UNREACHABLE;
        };
    }

    private static ShardState state(Phase phase) {
        return switch (phase) {
            case FETCHING -> ShardState.SHARD_STATE_FETCHING;
            case LOADING -> ShardState.SHARD_STATE_LOADING;
            case SERVING -> ShardState.SHARD_STATE_SERVING;
            case DRAINING -> ShardState.SHARD_STATE_DRAINING;
            case FAILED -> ShardState.SHARD_STATE_FAILED;
        };
    }

    public static Map<String, Long> storedBytes(WorkerReport report) {
        Map<String, Long> stored = report.getStoredBytesMap();
        if (stored.size() > Limits.MAX_HELD_SHARDS
                || stored.values().stream().anyMatch(bytes -> bytes < 0)) {
            throw new IllegalArgumentException(
                    "a worker reported too many files, or an invalid size");
        }
        stored.keySet().forEach(coop.sahkar.model.store.piece.ShardKey::requireModelId);
        return stored;
    }
}
