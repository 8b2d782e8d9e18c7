package coop.sahkar.worker.engine;

import coop.sahkar.worker.stage.HandoverMessage;
import coop.sahkar.worker.stage.StageMessage;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;

/**
 * An engine's multi-producer, single-consumer queue. Bounded in messages and bytes: work offered to
 * a full mailbox is rejected. Events that free resources (cancellation, peer loss, stop) are always
 * accepted.
 */
final class Mailbox {
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition notEmpty = lock.newCondition();
    private final ArrayDeque<EngineEvent> queue = new ArrayDeque<>();
    private final int maxMessages;
    private volatile long maxBytes;
    private int rows;
    private int backlogRows;
    private long bytes;
    private long backlogBytes;
    private boolean closed;

    Mailbox(int maxMessages, long maxBytes) {
        this.maxMessages = maxMessages;
        this.maxBytes = maxBytes;
    }

    void setMaxBytes(long value) {
        maxBytes = value;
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
        long eventBytes = bytesOf(event);
        lock.lock();
        try {
            if (closed) {
                return OfferResult.CLOSED;
            }
            long queued = bytes + backlogBytes;
            boolean overBudget = eventBytes > 0 && queued > 0 && queued + eventBytes > maxBytes;
            if (queue.size() >= maxMessages || overBudget) {
                return OfferResult.FULL;
            }
            add(event);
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
                add(event);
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
            if (backlog != backlogRows) {
                // A stage's rows differ in size only by their codec.
                backlogBytes = backlogRows == 0 ? 0 : backlogBytes * backlog / backlogRows;
                backlogRows = backlog;
            }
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
            backlogBytes = 0;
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

    /** Returns the bytes of the rows that {@link #queuedRows} counts. */
    long queuedBytes() {
        lock.lock();
        try {
            return bytes + backlogBytes;
        } finally {
            lock.unlock();
        }
    }

    /** Returns the probes that are waiting. */
    List<StageMessage.Probe> probes() {
        lock.lock();
        try {
            List<StageMessage.Probe> probes = new ArrayList<>();
            for (EngineEvent event : queue) {
                if (event instanceof EngineEvent.FromPeer(StageMessage.Probe probe, long _)) {
                    probes.add(probe);
                }
            }
            return probes;
        } finally {
            lock.unlock();
        }
    }

    private void add(EngineEvent event) {
        queue.addLast(event);
        rows += rowsOf(event);
        bytes += bytesOf(event);
        notEmpty.signal();
    }

    private List<EngineEvent> takeAll() {
        List<EngineEvent> all = new ArrayList<>(queue);
        queue.clear();
        backlogRows += rows;
        backlogBytes += bytes;
        rows = 0;
        bytes = 0;
        return all;
    }

    private static int rowsOf(EngineEvent event) {
        if (event instanceof EngineEvent.FromPeer(StageMessage.Frames(var frames), long _)) {
            return frames.stream().mapToInt(frame -> frame.tokens().length).sum();
        }
        if (event instanceof EngineEvent.FromPeer(HandoverMessage.StandbyRows rows, long _)) {
            return rows.frame().tokens().length;
        }
        if (event instanceof EngineEvent.FromPeer(StageMessage.DraftFrames(var frames), long _)) {
            return frames.stream().mapToInt(frame -> frame.drafts().size()).sum();
        }
        return 0;
    }

    private static long bytesOf(EngineEvent event) {
        if (event instanceof EngineEvent.FromPeer(HandoverMessage.StandbyRows rows, long _)) {
            return rows.frame().hidden().remaining();
        }
        if (event instanceof EngineEvent.FromPeer(StageMessage.Frames(var frames), long _)) {
            return frames.stream().mapToLong(frame -> frame.hidden().remaining()).sum();
        }
        if (event instanceof EngineEvent.FromPeer(StageMessage.DraftFrames(var frames), long _)) {
            return frames.stream().mapToLong(frame -> frame.hidden().remaining()).sum();
        }
        return 0;
    }
}
