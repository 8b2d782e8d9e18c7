package coop.sahkar.worker.engine.session;

import coop.sahkar.worker.stage.StageTimes;
import org.jspecify.annotations.Nullable;

/**
 * A snapshot of a stage's statistics, for reports.
 *
 * @param kvCells KV cache size, in tokens
 * @param kvReserved KV cells reserved by sessions
 * @param sessions open sessions
 * @param queuedRows rows waiting to be computed
 * @param decodeMicros mean decode batch time in the last interval; 0 when idle
 * @param rowsComputed rows computed since the shard was loaded
 * @param rowsRecomputed computed rows that had been computed for their session before, here or on a
 *     lost worker
 * @param batches batches computed since the shard was loaded
 * @param droppedMessages messages dropped for an unknown session or epoch
 * @param gapDroppedFrames frames dropped after a gap because they will be resent
 * @param resendRequests requests to upstream to resend positions
 * @param resentFrames frames resent downstream
 * @param reopened sessions moved to a newer route with their KV cache
 * @param repairs routes that this head has repaired
 * @param hops decode rows whose overhead was measured
 * @param hopMicrosP50 median time from arrival to sending, excluding compute and waiting for
 *     another batch
 * @param hopMicrosP99 99th percentile of that time
 * @param soloDecodeMicros median recent compute time per token while only one session was open
 * @param soloRoundTripMicros median time between two such tokens: one round trip through the route
 * @param soloOverheadMicros median part of that time in which no stage computed; head only
 * @param cachedSessions sessions in the prefix cache, not counted in {@code sessions}
 * @param cachedCells positions they hold, evicted on demand
 * @param cachedBytes memory they use outside the KV cache
 * @param rowsReused positions served from the prefix cache instead of being recomputed
 * @param handovers sessions taken over from a leaving worker after a replay in advance
 * @param rowsHandedOver the positions that those sessions held by then
 * @param handoverFailures sessions that this head moved without a replay in advance
 * @param drafts draft tokens sent by this head
 * @param draftsAccepted draft tokens accepted; each saved one round trip
 * @param preemptions sessions that were paused because the KV cache was full
 * @param times what batches cost; null before the first, and for an encoder
 * @param turns the responses that this head has finished
 * @param flex its idle-only work
 */
public record StageStats(
        int kvCells,
        int kvReserved,
        int sessions,
        int queuedRows,
        int decodeMicros,
        long rowsComputed,
        long rowsRecomputed,
        long batches,
        long droppedMessages,
        long gapDroppedFrames,
        long resendRequests,
        long resentFrames,
        long reopened,
        long repairs,
        long hops,
        int hopMicrosP50,
        int hopMicrosP99,
        int soloDecodeMicros,
        int soloRoundTripMicros,
        int soloOverheadMicros,
        int cachedSessions,
        int cachedCells,
        long cachedBytes,
        long rowsReused,
        long handovers,
        long rowsHandedOver,
        long handoverFailures,
        long drafts,
        long draftsAccepted,
        long preemptions,
        @Nullable StageTimes times,
        Turns turns,
        Flex flex) {
    /** The flex sessions, the KV cells that they reserve, and how many the stage can run. */
    public record Flex(int sessions, int cells, int maxSessions) {}

    /** The totals of finished responses; {@code promptTokens} excludes the cached ones. */
    public record Turns(
            long count,
            long cachedTokens,
            long promptTokens,
            long responseTokens,
            double tokensPerTrip) {}
}
