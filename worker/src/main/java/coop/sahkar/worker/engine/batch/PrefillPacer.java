package coop.sahkar.worker.engine.batch;

import static coop.sahkar.worker.head.AttentionTiles.ATTENTION_ROWS;

import java.util.concurrent.TimeUnit;

/**
 * Paces prefill while other sessions are decoding. A token that arrives during a chunk waits for it
 * at every stage, so chunks shrink to the duration of a few decode steps.
 *
 * <p>In a long context, fewer than 64 rows cost two to five times as much each. Such chunks stay
 * whole if they are quick, and the head pauses between runs of them instead.
 */
final class PrefillPacer {
    /** A chunk's duration, in decode steps, unless far more sessions prefill than decode. */
    private static final int DECODE_STEPS = 3;

    /** Chunks are multiples of the matrix kernels' smallest tile. */
    private static final int TILE_ROWS = 4;

    /** A chunk that takes longer shrinks, unless that makes its rows dearer by as much. */
    private static final long MAX_WHOLE_CHUNK_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** A chunk that takes this many times as long shrinks whatever that costs. */
    private static final int MAX_SHRINK_PENALTY = 4;

    /** Chunks may delay a token by this many round trips before the head pauses them. */
    private static final int MAX_DELAY_ROUND_TRIPS = 3;

    private static final long MAX_PAUSE_NANOS = TimeUnit.SECONDS.toNanos(30);

    /** Above a half, because no pause follows the last chunks of a prompt. */
    private static final double DECODE_SHARE = 0.6;

    /** A client that has received a tool call or a response often sends its next turn at once. */
    private static final long NEXT_TURN_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** The weight of a new batch in the moving averages. */
    private static final double WEIGHT = 0.25;

    private double decodeNanos;
    private double rowNanos;
    private double longContextRowNanos;
    private double wholeChunkNanos;
    private double smallChunkRowNanos;
    private long fastestRoundTripNanos;
    private long rowsSincePause;
    private boolean decodedSincePause;
    private long pausedAtNanos;
    private long pauseNanos;

    /** Records a batch of decode steps or drafts. */
    void onDecode(long nanos) {
        decodeNanos = average(decodeNanos, (double) nanos);
        decodedSincePause = true;
    }

    /** Records a batch with prompt rows. */
    void onPrefill(int rows, boolean longContext, long nanos) {
        if (longContext) {
            rowsSincePause += rows;
            longContextRowNanos = average(longContextRowNanos, (double) nanos / rows);
        } else {
            rowNanos = average(rowNanos, (double) nanos / rows);
        }
        if (longContext && rows >= ATTENTION_ROWS) {
            wholeChunkNanos = average(wholeChunkNanos, (double) nanos / rows * ATTENTION_ROWS);
        } else if (longContext) {
            smallChunkRowNanos = average(smallChunkRowNanos, (double) nanos / rows);
        }
    }

    /** Records a generation's usual round trip through its route; 0 if it has had none. */
    void onRoundTrip(long nanos) {
        if (nanos > 0 && (fastestRoundTripNanos == 0 || nanos < fastestRoundTripNanos)) {
            fastestRoundTripNanos = nanos;
        }
    }

    private static double average(double old, double sample) {
        return old == 0 ? sample : old + WEIGHT * (sample - old);
    }

    /**
     * Returns the most prefill rows for the next batch.
     *
     * @param decoding the stage's sessions that are past their prompts
     * @param prefilling its sessions with prompt rows waiting
     */
    int maxRows(int decoding, int prefilling, boolean longContext) {
        double cost = longContext && longContextRowNanos > 0 ? longContextRowNanos : rowNanos;
        if (decoding == 0 || decodeNanos == 0 || cost == 0) {
            return Integer.MAX_VALUE;
        }
        double rows = Math.max(DECODE_STEPS, prefilling / decoding) * decodeNanos / cost;
        int minRows = longContext && keepsChunksWhole() ? ATTENTION_ROWS : TILE_ROWS;
        return Math.max(minRows, (int) rows / TILE_ROWS * TILE_ROWS);
    }

    private boolean keepsChunksWhole() {
        double penalty = smallChunkRowNanos * ATTENTION_ROWS / Math.max(1, wholeChunkNanos);
        return wholeChunkNanos
                <= MAX_WHOLE_CHUNK_NANOS * Math.clamp(penalty, 1, MAX_SHRINK_PENALTY);
    }

    /**
     * Starts a pause if a head has sent enough whole chunks to fill a route. The pause lets them
     * reach the tail, and then lasts until the decoding sessions have kept {@link #DECODE_SHARE} of
     * their speed.
     */
    void pauseIfDue(int stages, long nowNanos) {
        int chunks = stages + 1;
        if (decodedSincePause
                && keepsChunksWhole()
                && rowsSincePause >= (long) chunks * ATTENTION_ROWS
                && stages * wholeChunkNanos > MAX_DELAY_ROUND_TRIPS * fastestRoundTripNanos) {
            pausedAtNanos = nowNanos;
            double toTail = (stages - 1) * wholeChunkNanos;
            double busy = chunks * wholeChunkNanos + toTail;
            double shareWhileBusy =
                    fastestRoundTripNanos / (fastestRoundTripNanos + stages * wholeChunkNanos);
            double free = busy * (DECODE_SHARE - shareWhileBusy) / (1 - DECODE_SHARE);
            pauseNanos = Math.min(MAX_PAUSE_NANOS, Math.round(toTail + free));
            rowsSincePause = 0;
            decodedSincePause = false;
        }
    }

    /** Ends the pause once no session has been decoding or starting for a moment. */
    void onNoneDecoding(long nanosSinceLastBatch) {
        if (nanosSinceLastBatch >= NEXT_TURN_NANOS) {
            pauseNanos = 0;
        }
    }

    boolean isPaused(long nowNanos) {
        return pauseNanos > 0 && nowNanos - pausedAtNanos < pauseNanos;
    }
}
