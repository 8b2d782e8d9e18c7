package coop.sahkar.worker.draft;

import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageFactory;
import coop.sahkar.worker.stage.TokenLogprob;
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
 * Runs a small, unsplit draft model for speculative decoding on the same worker as the target
 * model's head. While a token travels through the route, it catches up on the committed tokens and
 * drafts further ones. One platform thread loads, owns and closes the model, and sleeps when no
 * draft tokens are requested.
 */
public final class DraftModel implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DraftModel.class);

    /**
     * Maximum concurrent generations; with more, the stages are busy enough without speculation.
     */
    public static final int SEQUENCES = 4;

    /** Maximum rows per batch, so that a long prompt does not starve other generations. */
    public static final int MAX_ROWS = 64;

    /** A generation that commits nothing for this long is considered gone. */
    private static final long IDLE_TIMEOUT_NANOS = TimeUnit.MINUTES.toNanos(5);

    private static final long POLL_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final long CLOSE_TIMEOUT_MILLIS = 10_000;

    /** Weight of a new sample in the moving average of the time per draft token. */
    private static final double EWMA_WEIGHT = 0.2;

    private final Time time;
    private final String name;
    private final StageFactory factory;
    private final int targetVocabularySize;
    private final CompletableFuture<Void> ready = new CompletableFuture<>();
    private final CompletableFuture<Throwable> failure = new CompletableFuture<>();
    private final Thread thread;
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition changed = lock.newCondition();
    private final List<Slot> slots = new ArrayList<>(SEQUENCES);
    private boolean closing;
    private double nanosPerToken;
    private int nextSlot;

    /** One KV cache sequence and the session that uses it. Guarded by the lock. */
    private static final class Slot {
        final int sequence;
        @Nullable SessionId session;
        @Nullable SlotSource source;
        DraftSequence draft = new DraftSequence(new int[0]);
        long expiresAtNanos;

        Slot(int sequence) {
            this.sequence = sequence;
        }
    }

    /** A batch to compute; with no tokens, it clears the slot's KV cache. */
    @SuppressWarnings("ArrayRecordComponent")
    private record Work(
            Slot slot, DraftSequence draft, int from, int[] tokens, boolean wantsLogits) {}

    /**
     * Creates the model; call {@link #launch} to load it.
     *
     * @param name for the thread and the log
     * @param factory loads the model, on the model's own thread
     * @param targetVocabularySize vocabulary size of the target model
     * @param time expires idle sequences; compute time is measured on the system clock
     */
    public DraftModel(String name, StageFactory factory, int targetVocabularySize, Time time) {
        this.time = time;
        this.name = name;
        this.factory = factory;
        this.targetVocabularySize = targetVocabularySize;
        this.thread = Thread.ofPlatform().name("draft-" + name).daemon(true).unstarted(this::run);
        for (int i = 0; i < SEQUENCES; i++) {
            slots.add(new Slot(i));
        }
    }

    /** Starts the thread. Call only once. */
    public void launch() {
        thread.start();
    }

    /** Returns the model id. */
    public String name() {
        return name;
    }

    /** Completes when the model is loaded, or exceptionally if loading fails. */
    public CompletableFuture<Void> ready() {
        return ready.copy();
    }

    /**
     * Completes with the cause if the model fails after loading; it drafts nothing from then on.
     */
    public CompletableFuture<Throwable> failure() {
        return failure.copy();
    }

    /**
     * Starts drafting for a generation if a slot is free.
     *
     * @param session the generation's session; KV cached from its earlier turn is reused
     * @param text its tokens so far
     * @param retainMillis how long the KV may stay cached after the generation ends
     * @param onDraftReady called when an awaited draft token is ready; must not block
     */
    public void attach(
            SessionId session,
            int[] text,
            long retainMillis,
            Drafter drafter,
            Runnable onDraftReady) {
        lock.lock();
        try {
            Optional<Slot> free =
                    closing || !drafter.candidates() ? Optional.empty() : findSlot(session);
            free.ifPresent(slot -> {
                if (session.equals(slot.session)) {
                    slot.draft.reset(text);
                } else {
                    slot.draft = new DraftSequence(text);
                }
                slot.session = session;
                SlotSource source =
                        new SlotSource(
                                slot, TimeUnit.MILLISECONDS.toNanos(retainMillis), onDraftReady);
                slot.source = source;
                drafter.setDraftSource(source);
            });
        } finally {
            lock.unlock();
        }
    }

    private Optional<Slot> findSlot(SessionId session) {
        long now = time.nanoTime();
        return slots.stream()
                .filter(slot -> session.equals(slot.session))
                .findFirst()
                .or(() ->
                        slots.stream()
                                .filter(slot ->
                                        slot.source == null || now - slot.expiresAtNanos >= 0)
                                .min(Comparator.comparingLong(slot -> slot.expiresAtNanos - now)));
    }

    /** A generation's handle on its slot. */
    private final class SlotSource implements DraftSource {
        private final Slot slot;
        private final long retainNanos;
        private final Runnable onDraftReady;
        private boolean notifyOnDraft;

        SlotSource(Slot slot, long retainNanos, Runnable onDraftReady) {
            this.slot = slot;
            this.retainNanos = retainNanos;
            this.onDraftReady = onDraftReady;
            slot.expiresAtNanos = time.nanoTime() + IDLE_TIMEOUT_NANOS;
        }

        private boolean ownsSlot() {
            return slot.source == this;
        }

        @Override
        public DraftTokens draftsAfter(int[] tokens, int length) {
            lock.lock();
            try {
                if (!ownsSlot()) {
                    return DraftTokens.NONE;
                }
                slot.expiresAtNanos = time.nanoTime() + IDLE_TIMEOUT_NANOS;
                slot.draft.commit(tokens, length);
                return slot.draft.drafts();
            } finally {
                lock.unlock();
            }
        }

        @Override
        public void requestDrafts(int lookahead, boolean notifyOnNext) {
            lock.lock();
            try {
                if (ownsSlot()) {
                    notifyOnDraft = notifyOnNext;
                    slot.draft.setLookahead(lookahead);
                    if (slot.draft.hasWork()) {
                        changed.signal();
                    }
                }
            } finally {
                lock.unlock();
            }
        }

        @Override
        public long nanosPerDraft() {
            lock.lock();
            try {
                boolean prefilling = slot.draft.end() - slot.draft.cached() > MAX_ROWS;
                return ownsSlot() && !prefilling ? (long) nanosPerToken : 0;
            } finally {
                lock.unlock();
            }
        }

        @Override
        public void close() {
            lock.lock();
            try {
                if (ownsSlot()) {
                    slot.source = null;
                    slot.draft.setLookahead(0);
                    slot.expiresAtNanos = time.nanoTime() + retainNanos;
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
                                    + " is a recurrent model and cannot roll back rejected draft tokens;"
                                    + " use a draft model with attention in every layer");
                }
                int maxRows = Math.min(MAX_ROWS, stage.shape().maxRows());
                BatchInput rows = new BatchInput(arena, maxRows, stage.shape().width());
                ready.complete(null);
                for (Work next = awaitWork(maxRows); next != null; next = awaitWork(maxRows)) {
                    compute(stage, rows, next);
                }
            }
        } catch (StageException e) {
            ready.completeExceptionally(e);
        } catch (InterruptedException e) {
            LOG.info("{}: interrupted, stopping", name);
        } catch (Throwable e) { // single handler for all internal errors
            LOG.error("{}: the draft model failed; generations continue without it", name, e);
            if (!ready.completeExceptionally(e)) {
                failure.complete(e);
            }
        } finally {
            detachAll();
        }
    }

    /** Detaches all generations so that none waits for a draft token that will never come. */
    private void detachAll() {
        lock.lock();
        try {
            closing = true;
            slots.forEach(slot -> slot.source = null);
        } finally {
            lock.unlock();
        }
    }

    /** Blocks until there is a batch to compute or a slot to clear; null on shutdown. */
    private @Nullable Work awaitWork(int maxRows) throws InterruptedException {
        lock.lock();
        try {
            while (!closing) {
                for (int i = 0; i < slots.size(); i++) {
                    Slot slot = slots.get((nextSlot + i) % slots.size());
                    Work work = workFor(slot, maxRows);
                    if (work != null) {
                        nextSlot = slot.sequence + 1;
                        return work;
                    }
                }
                var _ = changed.awaitNanos(POLL_NANOS);
            }
            return null;
        } finally {
            lock.unlock();
        }
    }

    private @Nullable Work workFor(Slot slot, int maxRows) {
        if (slot.session != null && time.nanoTime() - slot.expiresAtNanos >= 0) {
            slot.source = null;
            slot.session = null;
            slot.draft = new DraftSequence(new int[0]);
            return new Work(slot, slot.draft, 0, new int[0], false);
        }
        if (slot.source == null || !slot.draft.hasWork()) {
            return null;
        }
        int[] tokens = slot.draft.nextBatch(maxRows);
        int from = slot.draft.cached();
        return new Work(slot, slot.draft, from, tokens, from + tokens.length == slot.draft.end());
    }

    private void compute(Stage stage, BatchInput rows, Work work) {
        int sequence = work.slot.sequence;
        stage.truncate(sequence, work.from);
        int count = work.tokens.length;
        if (count == 0) {
            return;
        }
        rows.clear();
        for (int i = 0; i < count; i++) {
            rows.add(work.tokens[i], work.from + i, sequence, work.wantsLogits && i == count - 1);
        }
        long startNanos = Time.system().nanoTime();
        try {
            stage.compute(rows);
        } catch (StageException e) {
            LOG.debug("{}: {}", name, e.getMessage());
            stage.truncate(sequence, 0);
            onKvCacheFull(work.slot);
            return;
        }
        TokenLogprob next =
                work.wantsLogits
                        ? TokenLogprob.of(
                                        stage.logits(count - 1),
                                        stage.shape().vocabularySize(),
                                        0,
                                        1)
                                .getLast()
                        : null;
        onComputed(work, next, Time.system().nanoTime() - startNanos);
    }

    private void onComputed(Work work, @Nullable TokenLogprob next, long nanos) {
        Runnable callback = null;
        lock.lock();
        try {
            work.draft.onComputed(work.tokens.length);
            if (next != null) {
                if (next.token() < targetVocabularySize) {
                    int confidence = (int) (100 * Math.exp(next.logprob()));
                    work.draft.appendDraft(next.token(), confidence);
                } else {
                    work.draft.setLookahead(0); // until the next token is committed
                }
                nanosPerToken =
                        nanosPerToken == 0
                                ? nanos
                                : nanosPerToken + (nanos - nanosPerToken) * EWMA_WEIGHT;
                callback = takeCallback(work.slot);
            }
        } finally {
            lock.unlock();
        }
        if (callback != null) {
            callback.run();
        }
    }

    /**
     * Handles a full KV cache by evicting finished generations; if there are none, this generation
     * continues without draft tokens.
     */
    private void onKvCacheFull(Slot slot) {
        Runnable callback;
        lock.lock();
        try {
            callback = takeCallback(slot);
            slot.draft.clearCache();
            List<Slot> idle =
                    slots.stream()
                            .filter(other -> other.session != null && other.source == null)
                            .toList();
            idle.forEach(other -> other.expiresAtNanos = time.nanoTime());
            if (idle.isEmpty()) {
                slot.source = null;
                slot.expiresAtNanos = time.nanoTime();
            }
        } finally {
            lock.unlock();
        }
        if (callback != null) {
            callback.run();
        }
    }

    private static @Nullable Runnable takeCallback(Slot slot) {
        SlotSource source = slot.source;
        if (source == null || !source.notifyOnDraft) {
            return null;
        }
        source.notifyOnDraft = false;
        return source.onDraftReady;
    }

    /** Stops the thread and waits for it, up to a timeout. */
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
        long closeMillis = time.stretch(CLOSE_TIMEOUT_MILLIS);
        try {
            if (!thread.join(Duration.ofMillis(closeMillis))) {
                LOG.warn("{}: the draft model is still computing after {} ms", name, closeMillis);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
