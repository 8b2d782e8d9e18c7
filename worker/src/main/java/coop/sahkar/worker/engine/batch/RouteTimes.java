package coop.sahkar.worker.engine.batch;

import coop.sahkar.worker.stage.HopCost;
import java.util.List;

/**
 * The time that rows take on a route, as a pipeline of stages and links. Pure.
 *
 * @param depth the context depth of the rows
 * @param sharesCores whether the first stage takes turns with other workers
 */
record RouteTimes(List<HopCost> hops, double depth, boolean sharesCores) {
    /** Measurements cannot tell smaller gains apart. */
    static final double MIN_GAIN = 1.01;

    private static final int MAX_CHUNKS_IN_FLIGHT = 256;

    /**
     * The chunks in flight cover this many round trips. A link that stalls, as after a lost packet,
     * lengthens the round trip, and a head that waits for it passes the stall on to every stage.
     */
    private static final double ROUND_TRIPS_IN_FLIGHT = 1.5;

    /** Returns the time for which a batch occupies the slowest machine or link. */
    double bottleneckNanos(int rows) {
        double nanos = 1;
        for (HopCost hop : hops) {
            double machineNanos = hop.coresId() == 0 ? hop.times().nanos(rows, depth) : 0;
            for (HopCost other : hops) {
                machineNanos += takeTurns(hop, other) ? other.times().nanos(rows, depth) : 0;
            }
            nanos = Math.max(nanos, Math.max(machineNanos, rows * hop.linkRowNanos()));
        }
        return nanos;
    }

    private static boolean takeTurns(HopCost one, HopCost other) {
        return one.coresId() != 0 && one.coresId() == other.coresId();
    }

    /** Returns the time that a batch takes round an idle ring. */
    double roundTripNanos(int rows) {
        double nanos = 1;
        for (HopCost hop : hops) {
            nanos += hop.times().nanos(rows, depth) + rows * hop.linkRowNanos() + hop.delayNanos();
        }
        return nanos;
    }

    /** Returns the largest chunk that one stage can compute at once, and all can queue. */
    int maxChunkRows() {
        int batchRows = 1;
        int creditRows = Integer.MAX_VALUE;
        for (HopCost hop : hops) {
            batchRows = Math.max(batchRows, hop.times().maxRows());
            creditRows = Math.min(creditRows, hop.creditRows());
        }
        return hops.size() == 1 ? batchRows : Math.min(batchRows, creditRows);
    }

    /**
     * Returns how many chunks keep the bottleneck busy, with at least one more for jitter.
     *
     * @param besideChats whether to keep to that one, since tokens travel behind the chunks
     */
    int chunksInFlight(int rows, boolean besideChats) {
        if (hops.size() > 1 && hops.stream().allMatch(hop -> takeTurns(hop, hops.getFirst()))) {
            return 1; // nothing overlaps, and new requests would wait for every further chunk
        }
        double chunks = roundTripNanos(rows) / bottleneckNanos(rows);
        return Math.clamp(
                (long)
                        Math.ceil(
                                Math.max(
                                        chunks + 1,
                                        besideChats ? 0 : ROUND_TRIPS_IN_FLIGHT * chunks)),
                2,
                MAX_CHUNKS_IN_FLIGHT);
    }

    /**
     * Returns the decode rows per batch with which all sessions get their next token soonest. Few
     * batches leave stages idle, and many pay too often for a batch.
     */
    int decodeRows(int sessions) {
        int best = sessions;
        double bestNanos = roundTripNanos(sessions);
        for (int batches = 2; batches <= sessions; batches++) {
            int rows = Math.ceilDiv(sessions, batches);
            int rest = sessions % rows;
            double busyNanos =
                    Math.floorDiv(sessions, rows) * bottleneckNanos(rows)
                            + (rest == 0 ? 0 : bottleneckNanos(rest));
            if (busyNanos > bestNanos) {
                break;
            }
            double nanos = Math.max(busyNanos, roundTripNanos(rows));
            if (nanos * MIN_GAIN < bestNanos) {
                best = rows;
                bestNanos = nanos;
            }
        }
        return best;
    }
}
