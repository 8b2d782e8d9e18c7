package coop.sahkar.coordinator.liveness;

import coop.sahkar.coordinator.cost.StageTime;
import coop.sahkar.proto.ReasoningSupport;
import coop.sahkar.proto.Span;
import org.jspecify.annotations.Nullable;

/**
 * A shard's status from its worker's last report.
 *
 * @param modelId {@code name@digest}
 * @param span the layer range
 * @param phase the lifecycle phase
 * @param bytesDone bytes downloaded and verified
 * @param bytesTotal the shard's size
 * @param failure the error message; empty unless it failed
 * @param kvCells the KV cache capacity in positions; 0 if unknown
 * @param kvReserved positions reserved by sessions
 * @param sessions open sessions
 * @param queuedRows rows (token positions) waiting in its queue
 * @param decodeMicros the mean time of one decode call; 0 if idle
 * @param rowsComputed rows computed since it was loaded
 * @param timings timings of sessions that ran alone on the stage
 * @param repairStats the cost of route repairs at this stage
 * @param prefixCache prefix cache usage
 * @param draft the draft model loaded with it
 * @param projector the projector loaded with it
 * @param batchTimes its batches' times at a depth of one position; null if not reported
 * @param turns the responses that it has finished as a head
 * @param reasoning what its chat template supports; null unless it is a head that reports this
 * @param flex its idle-only work
 * @param engine the external engine that serves the whole model in place of a shard, if any
 */
public record ShardStatus(
        String modelId,
        Span span,
        Phase phase,
        long bytesDone,
        long bytesTotal,
        String failure,
        int kvCells,
        int kvReserved,
        int sessions,
        int queuedRows,
        int decodeMicros,
        long rowsComputed,
        TokenTimings timings,
        RepairStats repairStats,
        PrefixCacheStats prefixCache,
        Draft draft,
        Projector projector,
        @Nullable StageTime batchTimes,
        TurnCounts turns,
        @Nullable ReasoningSupport reasoning,
        Flex flex,
        Engine engine) {

    /** Fewer positions are quickly recomputed. */
    private static final int LONG_CHAT_POSITIONS = 4096;

    /**
     * An inference server that a donor lends. Its {@code kvCells} are the context of one slot.
     *
     * @param product such as "Ollama"
     * @param ownWeights whether its weights may differ from the published file
     * @param slots how many sessions it runs at once
     */
    public record Engine(String product, boolean ownWeights, int slots) {
        /** The worker computes the shard itself. */
        public static final Engine NONE = new Engine("", false, 0);

        public boolean isPresent() {
            return slots > 0;
        }
    }

    /** Creates the status of a shard that the worker computes itself. */
    public ShardStatus(
            String modelId,
            Span span,
            Phase phase,
            long bytesDone,
            long bytesTotal,
            String failure,
            int kvCells,
            int kvReserved,
            int sessions,
            int queuedRows,
            int decodeMicros,
            long rowsComputed,
            TokenTimings timings,
            RepairStats repairStats,
            PrefixCacheStats prefixCache,
            Draft draft,
            Projector projector,
            @Nullable StageTime batchTimes,
            TurnCounts turns,
            @Nullable ReasoningSupport reasoning,
            Flex flex) {
        this(
                modelId,
                span,
                phase,
                bytesDone,
                bytesTotal,
                failure,
                kvCells,
                kvReserved,
                sessions,
                queuedRows,
                decodeMicros,
                rowsComputed,
                timings,
                repairStats,
                prefixCache,
                draft,
                projector,
                batchTimes,
                turns,
                reasoning,
                flex,
                Engine.NONE);
    }

    /**
     * The part of the load that is idle-only work.
     *
     * @param maxSessions how many sessions the stage can run; 0 if unknown
     */
    public record Flex(int sessions, int positions, int maxSessions) {
        public static final Flex NONE = new Flex(0, 0, 0);
    }

    /** Totals since the shard was loaded; {@code promptTokens} excludes the cached ones. */
    public record TurnCounts(
            long turns, long cachedTokens, long promptTokens, long responseTokens) {
        public static final TurnCounts NONE = new TurnCounts(0, 0, 0, 0);
    }

    /**
     * The cost of route repairs since the shard was loaded.
     *
     * @param repairs routes that this head replaced
     * @param reopened sessions carried over to a newer route
     * @param rowsRecomputed rows that had to be recomputed
     */
    public record RepairStats(long repairs, long reopened, long rowsRecomputed) {}

    /**
     * Finished sessions that are cached for the chat's next turn, in addition to running ones.
     *
     * @param sessions cached sessions
     * @param cells KV positions they occupy, which are evicted on demand
     * @param rowsReused positions served from the cache since the shard was loaded
     */
    public record PrefixCacheStats(int sessions, int cells, long rowsReused) {}

    /**
     * The state of this head's draft model for speculative decoding.
     *
     * @param modelId the active draft model; empty if none
     * @param problem why the configured draft model is not active; empty otherwise
     * @param tokensPerTrip of its recent responses; 0 if unknown
     */
    public record Draft(String modelId, String problem, float tokensPerTrip) {
        /** No draft model is loaded or configured. */
        public static final Draft NONE = new Draft("", "", 0);
    }

    /**
     * The state of this head's projector.
     *
     * @param loaded whether the head encodes images
     * @param problem why it does not, although the model has a projector; empty otherwise
     */
    public record Projector(boolean loaded, String problem) {
        /** The shard is not a head, or its model reads text only. */
        public static final Projector NONE = new Projector(false, "");
    }

    /**
     * Medians over recent tokens of sessions that ran alone on the stage; 0 if unknown.
     *
     * @param soloDecodeMicros the compute time per token
     * @param soloTokenMicros the time from the start of one token to the start of the next
     * @param soloTransitMicros the part of that time in which no stage computed; measured only by
     *     the head
     * @param stageOverheadMicros the time spent in this stage outside computation
     */
    public record TokenTimings(
            int soloDecodeMicros,
            int soloTokenMicros,
            int soloTransitMicros,
            int stageOverheadMicros) {
        /** No measurements. */
        public static final TokenTimings UNKNOWN = new TokenTimings(0, 0, 0, 0);
    }

    /** The lifecycle phase of a shard. */
    public enum Phase {
        /** Its tensors are being downloaded and verified. */
        FETCHING,
        /** llama.cpp is loading it. */
        LOADING,
        /** It accepts sessions. */
        SERVING,
        /** It accepts no new sessions and is unloaded when the last one ends. */
        DRAINING,
        /** Downloading or loading failed. */
        FAILED
    }

    public ShardKey key() {
        return new ShardKey(modelId, span);
    }

    public boolean isEngine() {
        return engine.isPresent();
    }

    /** True if the shard accepts sessions. */
    public boolean serving() {
        return phase == Phase.SERVING;
    }

    /** The positions that sessions reserve, and those of cached prefixes. */
    public long occupiedPositions() {
        return (long) kvReserved + prefixCache.cells();
    }

    /** Reserved cells count: a turn that has just ended is cached only in the next report. */
    public boolean holdsLongChat() {
        return occupiedPositions() >= LONG_CHAT_POSITIONS;
    }

    /** Returns its batch times; from an older worker, only a token's time. Null without either. */
    public @Nullable StageTime measuredTime() {
        return batchTimes != null || timings.soloDecodeMicros() == 0
                ? batchTimes
                : new StageTime(1e3 * timings.soloDecodeMicros(), 0, 0, 0, 0, 0);
    }
}
