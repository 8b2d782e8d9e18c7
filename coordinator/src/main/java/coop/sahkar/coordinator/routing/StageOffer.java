package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.cost.StageEstimator;
import coop.sahkar.coordinator.cost.StageTime;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.Span;

/**
 * A shard that could be a stage of a route.
 *
 * @param workerId the worker that serves it
 * @param endpoint the worker's address, or its relay address if it is not directly reachable
 * @param span the layer range
 * @param time its times with no other sessions
 * @param kvCells the KV cache capacity in positions; 0 if unknown
 * @param freePositions the free KV positions; {@link #UNKNOWN} if not reported
 * @param sessions sessions competing for the worker's compute, including those just routed there;
 *     sessions in its other shards count extra
 * @param queuedRows rows waiting to be computed
 */
public record StageOffer(
        String workerId,
        String endpoint,
        Span span,
        StageTime time,
        int kvCells,
        long freePositions,
        int sessions,
        int queuedRows) {

    /** The worker has not reported its free capacity. */
    static final long UNKNOWN = -1;

    /** The free positions of a shard that takes no session of this kind now, however short. */
    static final long CLOSED = Integer.MIN_VALUE;

    /** Creates an offer of which only a token's time is known. */
    public StageOffer(
            String workerId,
            String endpoint,
            Span span,
            long computeMicros,
            int kvCells,
            long freePositions,
            int sessions,
            int queuedRows) {
        this(
                workerId,
                endpoint,
                span,
                StageEstimator.ofToken(1e3 * computeMicros),
                kvCells,
                freePositions,
                sessions,
                queuedRows);
    }

    /** Returns the time per token with no other sessions. */
    long computeMicros() {
        return Math.round(time.decode() / 1e3);
    }

    /** True unless the shard is known to lack capacity for that many positions. */
    boolean hasCapacity(int positions) {
        return freePositions == UNKNOWN || freePositions >= positions;
    }

    /** True if its traffic goes through a coordinator, which routing avoids where possible. */
    boolean isRelayed() {
        return RelayEndpoint.relayed(endpoint);
    }

    /**
     * Returns the offer as seen by a session that has already reserved this many positions in the
     * shard.
     */
    StageOffer plusReserved(int positions) {
        return freePositions == UNKNOWN
                ? this
                : new StageOffer(
                        workerId,
                        endpoint,
                        span,
                        time,
                        kvCells,
                        Math.min(kvCells, freePositions + positions),
                        sessions,
                        queuedRows);
    }

    /** Returns the same shard with capacity for any session. */
    StageOffer withoutLimit() {
        return new StageOffer(
                workerId, endpoint, span, time, kvCells, UNKNOWN, sessions, queuedRows);
    }

    /** Returns the same shard with no sessions. */
    StageOffer withoutLoad() {
        long capacity = kvCells > 0 ? kvCells : UNKNOWN;
        return new StageOffer(workerId, endpoint, span, time, kvCells, capacity, 0, 0);
    }
}
