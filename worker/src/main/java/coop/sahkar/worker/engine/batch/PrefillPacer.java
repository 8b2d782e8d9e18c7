package coop.sahkar.worker.engine.batch;

import coop.sahkar.worker.stage.StageTimes;
import java.util.concurrent.TimeUnit;

/**
 * Pauses a head's long prompts so that chats keep most of their speed. A token cannot overtake a
 * chunk, so it takes as long round the ring as one. If chunks that are worth their batch take too
 * long for that, the head sends them in bursts.
 */
final class PrefillPacer {
    /** The part of its speed that a chat keeps. Above a half, because no pause follows a prompt. */
    private static final double CHAT_SHARE = 0.6;

    /** A stage may hold a token up for longer only if that makes rows cheaper by as much. */
    private static final long MAX_STALL_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** A new request waits for the running chunk, so a longer one must make rows far cheaper. */
    private static final long MAX_ARRIVAL_WAIT_NANOS = TimeUnit.SECONDS.toNanos(5);

    private static final long MAX_PAUSE_NANOS = TimeUnit.SECONDS.toNanos(30);

    /** A client that has received a tool call or a response often sends its next turn at once. */
    private static final long NEXT_TURN_NANOS = TimeUnit.SECONDS.toNanos(1);

    /**
     * A burst of equal chunks, and the pause after it.
     *
     * @param chunks infinite if the chats need no pause
     * @param chunkNanos the time of each at the bottleneck
     * @param pauseNanos for the last chunk to reach the tail, and for the chats to catch up
     * @param slowdown what the pauses and the stalls of the chats multiply a prompt's cost by
     */
    record Cycle(double chunks, double chunkNanos, double pauseNanos, double slowdown) {

        static Cycle of(RouteTimes route, int rows, double chatNanos) {
            double chunk = route.bottleneckNanos(rows);
            if (chatNanos == 0) {
                return new Cycle(
                        Double.POSITIVE_INFINITY,
                        chunk,
                        0,
                        Math.sqrt(Math.max(1, chunk / bearableNanos(route))));
            }
            double roundTrip = route.roundTripNanos(rows);
            double token =
                    roundTrip + chatNanos * route.bottleneckNanos(1) / route.roundTripNanos(1);
            double slowdown =
                    token
                            / roundTrip
                            * Math.max(1, chunk / Math.max((double) MAX_STALL_NANOS, chatNanos));
            double deficit = CHAT_SHARE - chatNanos / token;
            if (deficit <= 0) {
                return new Cycle(Double.POSITIVE_INFINITY, chunk, 0, slowdown);
            }
            // A burst at least fills the route, and is the longer the less it delays the chats.
            double chunks = Math.rint(roundTrip / chunk * CHAT_SHARE / deficit);
            double burst = chunks * chunk;
            double drain = roundTrip - chunk;
            double pause = drain + (burst + drain) * deficit / (1 - CHAT_SHARE);
            return new Cycle(chunks, chunk, pause, slowdown * (burst + pause) / burst);
        }

        /** On shared cores, a chunk also holds up chats of which the head knows nothing. */
        private static double bearableNanos(RouteTimes route) {
            return !route.sharesCores()
                    ? Math.max(
                            (double) MAX_ARRIVAL_WAIT_NANOS,
                            route.bottleneckNanos(2 * StageTimes.TILE_ROWS))
                    : route.bottleneckNanos(StageTimes.TILE_ROWS);
        }
    }

    private int chunks;

    /** The work that the bottleneck had left when the last chunk left the head. */
    private double backlogNanos;

    private long lastChunkAtNanos;
    private double pauseNanos;

    /**
     * Records a chunk that has left the head.
     *
     * @param headNanos how long it took there
     */
    void onChunk(Cycle cycle, long headNanos, long nowNanos) {
        double elapsed = (double) Math.abs(nowNanos - lastChunkAtNanos);
        backlogNanos =
                Math.max(
                        0,
                        Math.max(backlogNanos - elapsed, (double) -headNanos) + cycle.chunkNanos);
        lastChunkAtNanos = nowNanos;
        chunks = cycle.pauseNanos == 0 ? 0 : chunks + 1;
        pauseNanos = Math.max(0, pauseNanos - elapsed); // a short prompt may pass during a pause
        if (chunks >= cycle.chunks) {
            chunks = 0;
            pauseNanos =
                    Math.clamp(
                            backlogNanos + cycle.pauseNanos, pauseNanos, (double) MAX_PAUSE_NANOS);
        }
    }

    /** Ends the pause once no session has been decoding or starting for a moment. */
    void onNoneDecoding(long nanosSinceLastBatch) {
        if (nanosSinceLastBatch >= NEXT_TURN_NANOS) {
            pauseNanos = 0;
        }
    }

    boolean isPaused(long nowNanos) {
        return pauseNanos > 0 && nowNanos - lastChunkAtNanos < pauseNanos;
    }
}
