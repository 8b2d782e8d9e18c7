package coop.sahkar.worker.engine.batch;

import static coop.sahkar.worker.stage.StageTimes.TILE_ROWS;

import java.util.concurrent.TimeUnit;

/**
 * Chooses the chunk size with which a prompt gets through a route soonest. Each chunk costs the
 * bottleneck a batch, and the largest one also has to pass all other stages and links. Pure.
 *
 * @param rows the rows to divide
 * @param laterRows those that follow, of this prompt or others, and keep the route busy
 * @param previousRows the size of the chunk before them, which smaller ones cannot overtake
 * @param chatNanos the round trip of the chats on an idle route; 0 if there are none to spare
 */
record ChunkPlanner(RouteTimes route, int rows, int laterRows, int previousRows, double chatNanos) {
    /** The smallest tile of the matrix kernels. */
    private static final int MIN_ROWS = 4;

    /** The sizes that are compared between two powers of two. */
    private static final int SIZES_PER_DOUBLING = 4;

    /** Chunks below a tile round differently, so they must save at least this. */
    private static final long MIN_NARROW_GAIN_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    private static final double TIE = 1e-6;

    /** Returns the size of the next chunk. */
    int nextRows() {
        int maxRows = route.maxChunkRows();
        int best = Math.min(rows, maxRows);
        double bestNanos = Double.POSITIVE_INFINITY;
        for (int size = minRows();
                size < 2 * Math.min(rows, maxRows);
                size += Math.max(MIN_ROWS, Integer.highestOneBit(size) / SIZES_PER_DOUBLING)) {
            int count = Math.max(Math.max(1, rows / size), Math.ceilDiv(rows, maxRows));
            int even = rows / count;
            // All chunks are equal, or the remainder joins the last one, or follows it.
            double evenNanos = nanos(count, even, rows % count, Math.ceilDiv(rows, count));
            double unevenNanos =
                    size > maxRows
                            ? Double.POSITIVE_INFINITY
                            : Math.min(
                                    nanosWithRest(count, size),
                                    nanosWithRest(Math.ceilDiv(rows, size), size));
            // Among equally fast sizes, the one nearest to the previous chunk's wins.
            double margin = size <= previousRows ? 1 - TIE : RouteTimes.MIN_GAIN;
            if (Math.min(evenNanos, unevenNanos) * margin < bestNanos) {
                best = unevenNanos < evenNanos ? size : even;
                bestNanos = Math.min(evenNanos, unevenNanos);
            }
        }
        return best;
    }

    /** A prompt that fills the route twice with whole tiles gains too little from less. */
    private int minRows() {
        boolean underfills = rows + laterRows < 2 * TILE_ROWS * route.hops().size();
        boolean narrow =
                route.hops().getFirst().times().measured() && (chatNanos > 0 || underfills);
        return narrow && route.maxChunkRows() >= TILE_ROWS ? MIN_ROWS : TILE_ROWS;
    }

    private double nanosWithRest(int count, int size) {
        int last = rows - (count - 1) * size;
        return count > 1 && last > 0 && last <= route.maxChunkRows()
                ? nanos(count, size, 1, last)
                : Double.POSITIVE_INFINITY;
    }

    /** Returns the time of {@code count} chunks of one size, of which the last few have another. */
    private double nanos(int count, int size, int lastCount, int last) {
        double busy =
                (count - lastCount) * route.bottleneckNanos(size)
                        + lastCount * route.bottleneckNanos(last);
        int largest = Math.max(previousRows, Math.max(size, last));
        double drain = route.roundTripNanos(largest) - route.bottleneckNanos(largest);
        boolean startsNarrow =
                count > 1
                        && Math.min(size, last) < TILE_ROWS
                        && (previousRows == 0 || previousRows >= TILE_ROWS);
        PrefillPacer.Cycle cycle = PrefillPacer.Cycle.of(route, Math.max(size, last), chatNanos);

        // No pause makes up for the last burst, so it counts twice.
        double lastBurst = cycle.pauseNanos() == 0 ? 0 : Math.min(1, cycle.chunks() / count);
        return busy * cycle.slowdown() * (1 + lastBurst)
                + drain * rows / (rows + laterRows)
                + (startsNarrow ? MIN_NARROW_GAIN_NANOS : 0);
    }
}
