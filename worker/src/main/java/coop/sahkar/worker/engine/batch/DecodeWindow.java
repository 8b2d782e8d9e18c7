package coop.sahkar.worker.engine.batch;

import coop.sahkar.worker.engine.session.StageSession;
import java.util.ArrayList;
import java.util.List;

/**
 * Limits the decode batches that a head has in the ring. Sessions that start at different times
 * would otherwise keep circling in more and smaller batches than pay.
 */
final class DecodeWindow {
    /** A batch that takes this many round trips holds up no other any more. */
    private static final double OVERDUE_FACTOR = 1.5;

    /**
     * How a head divides its decoding sessions.
     *
     * @param rows the sessions in a full batch
     */
    record Grouping(int rows, int batches, double roundTripNanos) {
        static final Grouping SINGLE = new Grouping(1, 1, 0);
    }

    /** A batch has returned once the session that started it has moved on. */
    private record InFlight(StageSession first, int end, long overdueAtNanos) {}

    /** At most one for each session. */
    private final List<InFlight> batches = new ArrayList<>();

    void onSent(StageSession first, Grouping grouping, long nowNanos) {
        batches.removeIf(batch -> batch.first == first || hasLeft(batch, nowNanos));
        batches.add(
                new InFlight(
                        first,
                        first.end(),
                        nowNanos + (long) (OVERDUE_FACTOR * grouping.roundTripNanos)));
    }

    /** True if this many sessions should wait for the next batch to return, and join it. */
    boolean mustWait(int sessions, Grouping grouping, long nowNanos) {
        batches.removeIf(batch -> hasLeft(batch, nowNanos));
        return sessions < grouping.rows && batches.size() >= grouping.batches;
    }

    private static boolean hasLeft(InFlight batch, long nowNanos) {
        return !batch.first.state().isActive()
                || batch.first.waitingRows() > 0
                || batch.first.end() != batch.end
                || nowNanos - batch.overdueAtNanos >= 0;
    }
}
