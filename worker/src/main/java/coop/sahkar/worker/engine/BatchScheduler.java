package coop.sahkar.worker.engine;

import coop.sahkar.worker.head.HeadGeneration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.LongSupplier;

/**
 * Picks the rows of the next batch from the sessions that have some: decode rows first, then chunks
 * of prompts, each kind in the order in which sessions became ready. A {@link Stage#recurrent}
 * stage computes single rows and chunks in turns, and one chunk at a time.
 */
final class BatchScheduler {
    private final StageShape shape;
    private final BatchPolicy policy;
    private final BatchInput rows;
    private final Set<StageSession> ready = new LinkedHashSet<>();
    private final boolean recurrent;
    private final LongSupplier nanoClock;
    private final BatchWidthTuner width = new BatchWidthTuner();
    private boolean chunkLast;

    BatchScheduler(Stage stage, BatchPolicy policy, BatchInput rows, LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
        this.shape = stage.shape();
        this.recurrent = stage.recurrent();
        this.policy = policy;
        this.rows = rows;
    }

    /** The session may have rows that wait. */
    void ready(StageSession session) {
        ready.add(session);
    }

    void forget(StageSession session) {
        ready.remove(session);
    }

    boolean empty() {
        ready.removeIf(session -> session.waitingRows() == 0);
        return ready.isEmpty();
    }

    /** Rows that wait in all sessions. */
    int waitingRows() {
        return ready.stream().mapToInt(StageSession::waitingRows).sum();
    }

    /** Fills the rows and says whose they are; what was picked goes to the end of the line. */
    List<BatchSlice> pick(List<StageSession> all) {
        rows.clear();
        List<BatchSlice> slices = new ArrayList<>();
        boolean prefillWaits = ready.stream().anyMatch(session -> !session.decodes());
        int stages = stages(all);
        if (!recurrent) {
            pickDecodes(slices, all, stages, prefillWaits);
            pickPrefill(slices, shape.head() ? policy.enoughPrefillRows(stages) : shape.maxRows());
        } else if (prefillWaits && !(chunkLast && ready.stream().anyMatch(StageSession::decodes))) {
            pickPrefill(slices, 1);
            chunkLast = true;
        } else {
            pickDecodes(slices, all, stages, false);
            chunkLast = false;
        }
        slices.forEach(slice -> ready.add(slice.session()));
        return slices;
    }

    private void pickDecodes(
            List<BatchSlice> slices, List<StageSession> all, int stages, boolean prefillWaits) {
        int decoding = shape.head() ? decoding(all) : 0;
        int most =
                Math.min(share(decoding, stages), policy.decodeRows(shape.maxRows(), prefillWaits));
        Iterator<StageSession> line = ready.iterator();
        while (line.hasNext() && rows.count() < most) {
            StageSession session = line.next();
            int more = session.waitingRows();
            if (session.decodes() && rows.count() + more <= shape.maxRows()) {
                slices.add(session.fill(rows, shape.width(), more));
                line.remove();
            }
        }
        if (shape.head()) {
            width.fed(rows.count(), decoding, nanoClock.getAsLong());
        }
    }

    private void pickPrefill(List<BatchSlice> slices, int enough) {
        int room = policy.prefillRows(shape.maxRows(), rows.count());
        int left = room;
        Iterator<StageSession> line = ready.iterator();
        while (line.hasNext() && left > 0 && room - left < enough) {
            StageSession session = line.next();
            if (!session.decodes()) {
                BatchSlice slice = session.fill(rows, shape.width(), left);
                slices.add(slice);
                left -= slice.count();
                line.remove();
            }
        }
    }

    /** Stages of the longest route. */
    private static int stages(List<StageSession> all) {
        return all.stream().mapToInt(session -> session.ticket().stages().size()).max().orElse(1);
    }

    /** The head's share of decode rows; every other stage takes all that come. */
    private int share(int decoding, int stages) {
        return shape.head()
                ? width.of(policy.decodeShare(decoding, stages), policy.wideShare(decoding, stages))
                : Integer.MAX_VALUE;
    }

    /** The head's generations whose prompt is through. */
    private static int decoding(List<StageSession> all) {
        int decoding = 0;
        for (StageSession session : all) {
            HeadGeneration generation = session.generation();
            if (generation != null && generation.decoding()) {
                decoding++;
            }
        }
        return decoding;
    }
}
