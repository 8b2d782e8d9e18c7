package coop.sahkar.worker.engine;

import coop.sahkar.worker.stage.StageMessage;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;

/**
 * An engine's multi-producer, single-consumer queue. Bounded in messages and rows: work offered to
 * a full mailbox is rejected. Events that free resources (cancellation, peer loss, stop) are always
 * accepted.
 */
final class Mailbox {
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition notEmpty = lock.newCondition();
    private final ArrayDeque<EngineEvent> queue = new ArrayDeque<>();
    private final int maxMessages;
    private final int maxRows;
    private int rows;
    private int backlogRows;
    private boolean closed;

    Mailbox(int maxMessages, int maxRows) {
        this.maxMessages = maxMessages;
        this.maxRows = maxRows;
    }

    /** The result of {@link #offer}. */
    enum OfferResult {
        /** The event was queued. */
        ACCEPTED,
        /** The mailbox is currently full. */
        FULL,
        /** The engine has stopped. */
        CLOSED
    }

    /** Queues work if there is capacity. An empty mailbox accepts an event of any size. */
    OfferResult offer(EngineEvent event) {
        int eventRows = rowsOf(event);
        lock.lock();
        try {
            if (closed) {
                return OfferResult.CLOSED;
            }
            boolean tooManyRows = eventRows > 0 && rows + backlogRows > 0 && freeRows() < eventRows;
            if (queue.size() >= maxMessages || tooManyRows) {
                return OfferResult.FULL;
            }
            add(event, eventRows);
            return OfferResult.ACCEPTED;
        } finally {
            lock.unlock();
        }
    }

    /** Queues an event regardless of capacity. */
    void put(EngineEvent event) {
        lock.lock();
        try {
            if (!closed) {
                add(event, rowsOf(event));
            }
        } finally {
            lock.unlock();
        }
    }

    /**
     * Removes all queued events, waiting first if there are none.
     *
     * @param backlog rows that the engine took earlier and has not computed yet
     * @param waitNanos maximum wait; 0 for none
     */
    List<EngineEvent> take(int backlog, long waitNanos) throws InterruptedException {
        lock.lock();
        try {
            backlogRows = backlog;
            long remainingNanos = waitNanos;
            while (queue.isEmpty() && remainingNanos > 0) {
                remainingNanos = notEmpty.awaitNanos(remainingNanos);
            }
            return takeAll();
        } finally {
            lock.unlock();
        }
    }

    /** Rejects all further events and returns those still queued. */
    List<EngineEvent> close() {
        lock.lock();
        try {
            closed = true;
            backlogRows = 0;
            return takeAll();
        } finally {
            lock.unlock();
        }
    }

    /** Returns the rows waiting in the mailbox and in the engine's backlog. */
    int queuedRows() {
        lock.lock();
        try {
            return rows + backlogRows;
        } finally {
            lock.unlock();
        }
    }

    private int freeRows() {
        return maxRows - rows - backlogRows;
    }

    private void add(EngineEvent event, int eventRows) {
        queue.addLast(event);
        rows += eventRows;
        notEmpty.signal();
    }

    private List<EngineEvent> takeAll() {
        List<EngineEvent> all = new ArrayList<>(queue);
        queue.clear();
        backlogRows += rows;
        rows = 0;
        return all;
    }

    private static int rowsOf(EngineEvent event) {
        if (event instanceof EngineEvent.FromPeer(StageMessage.Frames(var frames), long _)) {
            return frames.stream().mapToInt(frame -> frame.tokens().length).sum();
        }
        if (event instanceof EngineEvent.FromPeer(StageMessage.DraftFrames(var frames), long _)) {
            return frames.stream().mapToInt(frame -> frame.drafts().size()).sum();
        }
        return 0;
    }
}
