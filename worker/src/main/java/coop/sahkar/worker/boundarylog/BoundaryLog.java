package coop.sahkar.worker.boundarylog;

import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.stage.FrameSlicer;
import coop.sahkar.worker.stage.StageMessage.Frame;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The hidden states that one stage has sent for one session, kept for replay: consecutive positions
 * {@code [start, end)}. Bounded: when memory runs out the oldest positions spill to disk, if there
 * is one, and a full disk {@linkplain LogDisk#allocatePage evicts} the cheapest log.
 *
 * <p>Rows are kept exactly as the next stage received them, in their frame's codec, so an F16 frame
 * takes half the memory and replays bit for bit.
 *
 * <p>In normal operation the log only references frames that were built anyway. Bytes are copied on
 * replay, when single-position decode frames are merged into chunks so that the receiver's cost is
 * that of a prefill.
 */
public final class BoundaryLog {
    /** A prefix is copied in frames of at most this many rows, and in steps of about this size. */
    private static final int COPY_ROWS = 64;

    private static final long COPY_BYTES = 1 << 20;

    private final ArrayDeque<Frame> frames = new ArrayDeque<>();
    private final Object lock;
    private LogBudget budget;
    private final @Nullable LogFile file;
    private int end;
    private long bytes;
    private boolean idle;

    /** Positions below this are retained, but not replayed. */
    private int withheldEnd;

    public BoundaryLog(LogBudget budget) {
        this.budget = budget;
        this.lock = budget.lock();
        synchronized (lock) {
            this.file = budget.newFile();
        }
        budget.register(this);
    }

    /** Appends an outgoing frame, first truncating the log at the frame's first position. */
    public void append(Frame frame) {
        synchronized (lock) {
            truncate(frame.firstPosition());
            frames.addLast(frame);
            end = frame.endPosition();
            addBytes(frame.hidden().remaining());
            budget.evictToFit();
        }
    }

    /** Makes an unused log start at {@code position}; earlier positions will never be sent. */
    public void beginAt(int position) {
        if (end != 0) {
            throw new IllegalStateException("the log already starts at " + start());
        }
        end = position;
    }

    /**
     * Fills an unused log with the first positions of another session's log. If some are missing
     * there, it {@linkplain #beginAt begins after them} instead.
     *
     * @param onProgress called after each step, since a long prefix takes seconds
     */
    public void copyPrefix(
            BoundaryLog source, int positions, SessionId session, Runnable onProgress) {
        while (end < positions) {
            List<Frame> step;
            synchronized (lock) {
                step = end < source.end ? source.read(end, 0, COPY_ROWS, COPY_BYTES) : List.of();
            }
            if (step.isEmpty()) {
                truncate(0);
                beginAt(positions);
            }
            for (Frame frame : step) {
                if (frame.firstPosition() < positions) {
                    int last = Math.min(positions, frame.endPosition());
                    append(
                            forSession(
                                    session,
                                    FrameSlicer.slice(frame, frame.firstPosition(), last)));
                }
            }
            onProgress.run();
        }
    }

    private static Frame forSession(SessionId session, Frame rows) {
        return new Frame(
                session,
                rows.epoch(),
                rows.firstPosition(),
                rows.tokens(),
                false,
                rows.codec(),
                rows.hidden());
    }

    /** Refuses to replay the positions below {@code position}; 0 allows all again. */
    public void withholdBefore(int position) {
        withheldEnd = position;
    }

    /** Moves all rows out of memory and leaves the stage's budget, as the stage is unloaded. */
    public void detach() {
        synchronized (lock) {
            while (!frames.isEmpty()) {
                evict();
            }
            budget.unregister(this);
        }
    }

    /** Adds a {@linkplain #detach detached} log to the budget of a stage with the same storage. */
    public void attach(LogBudget stageBudget) {
        budget = stageBudget;
        budget.register(this);
    }

    /** Discards the positions from {@code position} on. */
    public void truncate(int position) {
        synchronized (lock) {
            while (!frames.isEmpty() && frames.getLast().endPosition() > position) {
                Frame last = countRemoved(frames.removeLast());
                if (last.firstPosition() < position) {
                    addAndCount(
                            frames::addLast,
                            FrameSlicer.slice(last, last.firstPosition(), position));
                }
            }
            if (file != null && frames.isEmpty()) {
                file.truncate(position);
            }
            end = Math.min(end, position);
            withheldEnd = Math.min(withheldEnd, position);
        }
    }

    /** Returns the first retained position; equals {@link #end} if the log is empty. */
    int start() {
        synchronized (lock) {
            if (file != null && !file.isEmpty()) {
                return file.start();
            }
            return frames.isEmpty() ? end : frames.getFirst().firstPosition();
        }
    }

    /** One past the last position sent. */
    public int end() {
        return end;
    }

    /** Returns the bytes held in memory. */
    public long bytes() {
        return bytes;
    }

    /** True if the session is idle, in which case this log is evicted first. */
    boolean isIdle() {
        return idle;
    }

    public void setIdle(boolean idle) {
        synchronized (lock) {
            this.idle = idle;
            if (file != null) {
                file.setIdle(idle);
            }
        }
    }

    /**
     * Returns frames that replay the positions from {@code requested} on, up to about {@code
     * maxBytes} but at least one frame. Only the frame that ends the log may request a token, since
     * the head already has the earlier ones.
     *
     * @param requested below {@link #end}; draft tokens are replayed together with the position
     *     before them
     * @param epoch the epoch of the current route
     * @param maxRows maximum positions per frame
     * @return empty if the position is no longer retained
     */
    public List<Frame> replayFrom(int requested, int epoch, int maxRows, long maxBytes) {
        synchronized (lock) {
            return requested < withheldEnd ? List.of() : read(requested, epoch, maxRows, maxBytes);
        }
    }

    private List<Frame> read(int requested, int epoch, int maxRows, long maxBytes) {
        int position =
                requested < end ? Math.min(requested, end - 1 - lastDraftCount()) : requested;
        if (position < start()) {
            return List.of();
        }
        ReplayFrames replay =
                new ReplayFrames(epoch, maxRows, maxBytes, end, lastWantsToken(), lastDraftCount());
        if (file != null) {
            for (LogPage page : file.pagesFrom(position)) {
                Frame rows = replay.isFull() ? null : file.read(page, position);
                if (rows == null) {
                    // The batch is full or the page is lost: send what was collected so far.
                    return replay.build();
                }
                replay.add(rows);
            }
            if (!replay.isFull()) {
                file.endRead();
            }
        }
        for (Frame frame : frames) {
            if (replay.isFull()) {
                break;
            }
            if (frame.endPosition() > position) {
                int first = Math.max(position, frame.firstPosition());
                replay.add(FrameSlicer.slice(frame, first, frame.endPosition()));
            }
        }
        return replay.build();
    }

    /** Spills a page of the oldest positions to disk, or drops the oldest frame. */
    void evict() {
        if (file == null) {
            countRemoved(frames.removeFirst());
            return;
        }
        List<Frame> page = takeOldest(file.pageBytes());
        if (page.isEmpty()) {
            countRemoved(frames.removeFirst()); // a single row is larger than a page
            file.truncate(0);
        } else {
            file.add(page);
        }
    }

    /** Releases all memory and disk space. */
    public void close() {
        synchronized (lock) {
            frames.clear();
            addBytes(-bytes);
            budget.unregister(this);
            if (file != null) {
                file.close();
            }
        }
    }

    /**
     * Removes up to {@code maxBytes} of the oldest frames with the same codec, splitting the last.
     */
    private List<Frame> takeOldest(int maxBytes) {
        List<Frame> taken = new ArrayList<>();
        int remainingBytes = maxBytes;
        while (!frames.isEmpty()) {
            Frame next = frames.getFirst();
            int rowBytes = next.hidden().remaining() / next.tokens().length;
            int rows = Math.min(next.tokens().length, remainingBytes / rowBytes);
            if (rows == 0 || (!taken.isEmpty() && taken.getFirst().codec() != next.codec())) {
                break;
            }
            countRemoved(frames.removeFirst());
            int splitAt = next.firstPosition() + rows;
            taken.add(FrameSlicer.slice(next, next.firstPosition(), splitAt));
            remainingBytes -= rows * rowBytes;
            if (splitAt < next.endPosition()) {
                addAndCount(frames::addFirst, FrameSlicer.slice(next, splitAt, next.endPosition()));
            }
        }
        return taken;
    }

    private Frame countRemoved(Frame frame) {
        addBytes(-frame.hidden().remaining());
        return frame;
    }

    private void addAndCount(Consumer<Frame> inserter, Frame frame) {
        inserter.accept(frame);
        addBytes(frame.hidden().remaining());
    }

    private void addBytes(long delta) {
        bytes += delta;
        budget.addBytes(delta);
    }

    private int lastDraftCount() {
        if (!frames.isEmpty()) {
            return frames.getLast().drafts();
        }
        return file != null && !file.isEmpty() ? file.draftCount() : 0;
    }

    private boolean lastWantsToken() {
        if (!frames.isEmpty()) {
            return frames.getLast().wantToken();
        }
        return file != null && !file.isEmpty() && file.wantsToken();
    }
}
