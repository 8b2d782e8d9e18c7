package coop.sahkar.worker.draft;

import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.engine.BatchInput;
import coop.sahkar.worker.engine.LoadedStage;
import coop.sahkar.worker.engine.Stage;
import coop.sahkar.worker.engine.StageException;
import coop.sahkar.worker.engine.StageFactory;
import coop.sahkar.worker.engine.TokenLogprob;
import java.lang.foreign.Arena;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A small model, whole, that guesses what a large one will say whose head is on the same worker.
 * While a token is on its way round the ring it reads what was said and goes on from there by
 * itself. One platform thread loads it, owns it and closes it; it sleeps when no guess is of use.
 */
public final class DraftModel implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DraftModel.class);

    /** Generations that it follows at once; where more run, stages have enough to do. */
    public static final int SEQUENCES = 4;

    /** Rows that it computes at once: of a long text somebody else's turn comes in between. */
    public static final int MOST_ROWS = 64;

    /** A generation that says nothing for so long has gone. */
    private static final long IDLE_NANOS = TimeUnit.MINUTES.toNanos(5);

    private static final long LOOK_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final long CLOSE_MILLIS = 10_000;

    /** A guess counts so much beside those before in how long one takes. */
    private static final double FRESH = 0.2;

    private final Time time;
    private final String name;
    private final StageFactory factory;
    private final int vocabulary;
    private final CompletableFuture<Void> ready = new CompletableFuture<>();
    private final CompletableFuture<Throwable> lost = new CompletableFuture<>();
    private final Thread thread;
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition changed = lock.newCondition();
    private final List<Slot> seats = new ArrayList<>(SEQUENCES);
    private boolean closing;
    private double eachNanos;
    private int turn;

    /** One sequence of its KV and whose text that is. Guarded by the lock. */
    private static final class Slot {
        final int sequence;
        @Nullable SessionId session;
        @Nullable SlotSource follower;
        DraftSequence line = new DraftSequence(new int[0]);
        long untilNanos;

        Slot(int sequence) {
            this.sequence = sequence;
        }
    }

    /** Rows to compute, none to forget what the seat's KV holds. */
    @SuppressWarnings("ArrayRecordComponent")
    private record Work(Slot seat, DraftSequence line, int from, int[] tokens, boolean guesses) {}

    /**
     * Prepares it; {@link #launch} sets it to work.
     *
     * @param name for the thread and the log
     * @param factory loads it, on its own thread
     * @param vocabulary tokens of the large model
     * @param time expires idle sequences; compute time is measured on the system clock
     */
    public DraftModel(String name, StageFactory factory, int vocabulary, Time time) {
        this.time = time;
        this.name = name;
        this.factory = factory;
        this.vocabulary = vocabulary;
        this.thread = Thread.ofPlatform().name("draft-" + name).daemon(true).unstarted(this::run);
        for (int i = 0; i < SEQUENCES; i++) {
            seats.add(new Slot(i));
        }
    }

    /** Starts the thread. Once. */
    public void launch() {
        thread.start();
    }

    /** Which model it is. */
    public String name() {
        return name;
    }

    /** Done when it is loaded; exceptionally if it cannot be. */
    public CompletableFuture<Void> ready() {
        return ready.copy();
    }

    /** Done, and with what, if it fails after it was loaded; it guesses nothing from then on. */
    public CompletableFuture<Throwable> lost() {
        return lost.copy();
    }

    /**
     * Has a generation guessed, if there is a seat for it.
     *
     * @param session whose text it is; what an earlier turn of it has left is gone on from
     * @param text its tokens so far
     * @param restMillis how long what it has read may be kept after the generation's end
     * @param more called when a guess is there that somebody waits for; must not block
     */
    public void follow(
            SessionId session, int[] text, long restMillis, Drafter drafter, Runnable more) {
        lock.lock();
        try {
            Optional<Slot> free = closing || !drafter.guesses() ? Optional.empty() : seat(session);
            free.ifPresent(seat -> {
                if (session.equals(seat.session)) {
                    seat.line.begins(text);
                } else {
                    seat.line = new DraftSequence(text);
                }
                seat.session = session;
                SlotSource follower =
                        new SlotSource(seat, TimeUnit.MILLISECONDS.toNanos(restMillis), more);
                seat.follower = follower;
                drafter.uses(follower);
            });
        } finally {
            lock.unlock();
        }
    }

    private Optional<Slot> seat(SessionId session) {
        long now = time.nanoTime();
        return seats.stream()
                .filter(seat -> session.equals(seat.session))
                .findFirst()
                .or(() ->
                        seats.stream()
                                .filter(seat -> seat.follower == null || now - seat.untilNanos >= 0)
                                .min(Comparator.comparingLong(seat -> seat.untilNanos - now)));
    }

    /** What a generation's drafter has of it. */
    private final class SlotSource implements DraftSource {
        private final Slot seat;
        private final long restNanos;
        private final Runnable more;
        private boolean tell;

        SlotSource(Slot seat, long restNanos, Runnable more) {
            this.seat = seat;
            this.restNanos = restNanos;
            this.more = more;
            seat.untilNanos = time.nanoTime() + IDLE_NANOS;
        }

        private boolean seated() {
            return seat.follower == this;
        }

        @Override
        public DraftTokens behind(int[] tokens, int known) {
            lock.lock();
            try {
                if (!seated()) {
                    return DraftTokens.NONE;
                }
                seat.untilNanos = time.nanoTime() + IDLE_NANOS;
                seat.line.says(tokens, known);
                return seat.line.guesses();
            } finally {
                lock.unlock();
            }
        }

        @Override
        public void wants(int ahead, boolean toldOfNext) {
            lock.lock();
            try {
                if (seated()) {
                    tell = toldOfNext;
                    seat.line.wants(ahead);
                    if (seat.line.works()) {
                        changed.signal();
                    }
                }
            } finally {
                lock.unlock();
            }
        }

        @Override
        public long nanosEach() {
            lock.lock();
            try {
                boolean reads = seat.line.end() - seat.line.held() > MOST_ROWS;
                return seated() && !reads ? (long) eachNanos : 0;
            } finally {
                lock.unlock();
            }
        }

        @Override
        public void close() {
            lock.lock();
            try {
                if (seated()) {
                    seat.follower = null;
                    seat.line.wants(0);
                    seat.untilNanos = time.nanoTime() + restNanos;
                    changed.signal();
                }
            } finally {
                lock.unlock();
            }
        }
    }

    private void run() {
        try {
            LoadedStage loaded = factory.open();
            try (Stage stage = loaded.stage();
                    Arena arena = Arena.ofConfined()) {
                if (stage.recurrent()) {
                    throw new StageException(
                            name
                                    + " keeps a running state and cannot take a wrong guess back;"
                                    + " take a draft model with attention in every block");
                }
                int most = Math.min(MOST_ROWS, stage.shape().maxRows());
                BatchInput rows = new BatchInput(arena, most, stage.shape().width());
                ready.complete(null);
                for (Work next = next(most); next != null; next = next(most)) {
                    compute(stage, rows, next);
                }
            }
        } catch (StageException e) {
            ready.completeExceptionally(e);
        } catch (InterruptedException e) {
            LOG.info("{}: interrupted, ends", name);
        } catch (Throwable e) { // one place for every fault of ours, whatever it is
            LOG.error("{}: the draft model failed; answers go on without it", name, e);
            if (!ready.completeExceptionally(e)) {
                lost.complete(e);
            }
        } finally {
            leaveAll();
        }
    }

    /** Nobody is to wait for a guess that will not come. */
    private void leaveAll() {
        lock.lock();
        try {
            closing = true;
            seats.forEach(seat -> seat.follower = null);
        } finally {
            lock.unlock();
        }
    }

    /** Waits for something to compute, or to forget; null at the end. */
    private @Nullable Work next(int most) throws InterruptedException {
        lock.lock();
        try {
            while (!closing) {
                for (int i = 0; i < seats.size(); i++) {
                    Slot seat = seats.get((turn + i) % seats.size());
                    Work work = work(seat, most);
                    if (work != null) {
                        turn = seat.sequence + 1;
                        return work;
                    }
                }
                var _ = changed.awaitNanos(LOOK_NANOS);
            }
            return null;
        } finally {
            lock.unlock();
        }
    }

    private @Nullable Work work(Slot seat, int most) {
        if (seat.session != null && time.nanoTime() - seat.untilNanos >= 0) {
            seat.follower = null;
            seat.session = null;
            seat.line = new DraftSequence(new int[0]);
            return new Work(seat, seat.line, 0, new int[0], false);
        }
        if (seat.follower == null || !seat.line.works()) {
            return null;
        }
        int[] tokens = seat.line.take(most);
        int from = seat.line.held();
        return new Work(seat, seat.line, from, tokens, from + tokens.length == seat.line.end());
    }

    private void compute(Stage stage, BatchInput rows, Work work) {
        int sequence = work.seat.sequence;
        stage.truncate(sequence, work.from);
        int count = work.tokens.length;
        if (count == 0) {
            return;
        }
        rows.clear();
        for (int i = 0; i < count; i++) {
            rows.add(work.tokens[i], work.from + i, sequence, work.guesses && i == count - 1);
        }
        long began = Time.system().nanoTime();
        try {
            stage.compute(rows);
        } catch (StageException e) {
            LOG.debug("{}: {}", name, e.getMessage());
            stage.truncate(sequence, 0);
            noRoom(work.seat);
            return;
        }
        TokenLogprob next =
                work.guesses
                        ? TokenLogprob.of(stage.logits(count - 1), stage.shape().vocabulary(), 0, 1)
                                .getLast()
                        : null;
        computed(work, next, Time.system().nanoTime() - began);
    }

    private void computed(Work work, @Nullable TokenLogprob next, long nanos) {
        Runnable told = null;
        lock.lock();
        try {
            work.line.computed(work.tokens.length);
            if (next != null) {
                if (next.token() < vocabulary) {
                    int sure = (int) (100 * Math.exp(next.logProbability()));
                    work.line.guessed(next.token(), sure);
                } else {
                    work.line.wants(0); // until the text goes on
                }
                eachNanos = eachNanos == 0 ? nanos : eachNanos + (nanos - eachNanos) * FRESH;
                told = waiting(work.seat);
            }
        } finally {
            lock.unlock();
        }
        if (told != null) {
            told.run();
        }
    }

    /**
     * The KV has no room for that text. What generations that are over have left there goes; if
     * there is no such thing, this one goes on without guesses.
     */
    private void noRoom(Slot seat) {
        Runnable told;
        lock.lock();
        try {
            told = waiting(seat);
            seat.line.forget();
            List<Slot> resting =
                    seats.stream()
                            .filter(other -> other.session != null && other.follower == null)
                            .toList();
            resting.forEach(other -> other.untilNanos = time.nanoTime());
            if (resting.isEmpty()) {
                seat.follower = null;
                seat.untilNanos = time.nanoTime();
            }
        } finally {
            lock.unlock();
        }
        if (told != null) {
            told.run();
        }
    }

    private static @Nullable Runnable waiting(Slot seat) {
        SlotSource follower = seat.follower;
        if (follower == null || !follower.tell) {
            return null;
        }
        follower.tell = false;
        return follower.more;
    }

    /** Ends it and waits for that, but not for ever. */
    @Override
    public void close() {
        lock.lock();
        try {
            closing = true;
            changed.signal();
        } finally {
            lock.unlock();
        }
        if (thread == Thread.currentThread() || thread.getState() == Thread.State.NEW) {
            return;
        }
        long closeMillis = time.stretch(CLOSE_MILLIS);
        try {
            if (!thread.join(Duration.ofMillis(closeMillis))) {
                LOG.warn("{}: the draft model still computes after {} ms", name, closeMillis);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
