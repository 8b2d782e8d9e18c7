package coop.sahkar.worker.draft;

import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.KvCacheFullException;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.SequencePool;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageFactory;
import coop.sahkar.worker.stage.StageLostException;
import coop.sahkar.worker.stage.Vocabulary;
import java.lang.foreign.Arena;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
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
 * grows each generation's {@link DraftTree}, one level of all trees per batch. It may have any
 * vocabulary; see {@link Translation}. One platform thread loads, owns and closes the model, and
 * sleeps when no draft tokens are requested.
 */
public final class DraftModel implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DraftModel.class);

    /**
     * Maximum concurrent generations; with more, the stages are busy enough without speculation.
     */
    public static final int SEQUENCES = 4;

    /** Maximum rows per batch, so that a long prompt does not starve other generations. */
    public static final int MAX_ROWS = 64;

    /** The nodes of one tree that a batch expands. */
    public static final int LEVEL_ROWS = 8;

    /**
     * The most tokens of a text that the model reads. Earlier ones add little, and slow every row.
     */
    public static final int MAX_WINDOW = 4096;

    /** The KV cells, and the positions beyond the window, that one tree may need. */
    static final int TREE_CELLS = 256;

    /** A generation that wants no drafts for this long is considered gone. */
    private static final long IDLE_TIMEOUT_NANOS = TimeUnit.MINUTES.toNanos(5);

    private static final long POLL_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final long CLOSE_TIMEOUT_MILLIS = 10_000;

    /** Weight of a new sample in the moving average of the time per draft token. */
    private static final double EWMA_WEIGHT = 0.2;

    private final Time time;
    private final String name;
    private final StageFactory factory;
    private final Pairing pairing;
    private final CompletableFuture<Void> ready = new CompletableFuture<>();
    private final CompletableFuture<String> failure = new CompletableFuture<>();
    private final CompletableFuture<Void> stopped = new CompletableFuture<>();
    private final Thread thread;
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition changed = lock.newCondition();
    private final List<Slot> slots = new ArrayList<>(SEQUENCES);
    private boolean closing;
    private double nanosPerToken;
    private int nextSlot;

    /** Both are set with the slots. */
    private Translation.@Nullable Factory translations;

    private int window;

    /** One KV cache sequence and the session that uses it. Guarded by the lock. */
    private static final class Slot {
        /** Confined to the model's thread. */
        final DraftCache cache;

        @Nullable SessionId session;
        @Nullable SlotSource source;
        long expiresAtNanos;

        Slot(DraftCache cache) {
            this.cache = cache;
        }
    }

    /**
     * What the model needs to know in order to draft for a target.
     *
     * @param template the draft model's chat template
     * @param contextLength the context that the draft model was trained for
     */
    public record Pairing(Vocabulary target, ChatTemplate template, int contextLength) {}

    /** One generation's part of a batch. */
    private record Work(Slot slot, SlotSource source, DraftTree.Request request) {}

    /**
     * Creates the model; call {@link #launch} to load it.
     *
     * @param name for the thread and the log
     * @param factory loads the model, on the model's own thread
     * @param time expires idle sequences; compute time is measured on the system clock
     */
    public DraftModel(String name, StageFactory factory, Pairing pairing, Time time) {
        this.time = time;
        this.name = name;
        this.factory = factory;
        this.pairing = pairing;
        this.thread = Thread.ofPlatform().name("draft-" + name).daemon(true).unstarted(this::run);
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
     * Completes with an error message if the model fails after loading; it drafts nothing from then
     * on.
     */
    public CompletableFuture<String> failure() {
        return failure.copy();
    }

    /**
     * Completes when the thread has closed its stage, which may be after {@link #close} returns.
     */
    public CompletableFuture<Void> stopped() {
        return stopped.copy();
    }

    /**
     * Starts drafting for a generation if the model is loaded and a slot is free.
     *
     * @param session the generation's session; KV cached from its earlier turn is reused
     * @param text its tokens so far
     * @param sampling how the tail selects its tokens
     * @param retainMillis how long the KV may stay cached after the generation ends
     * @param onDraftReady called when an awaited draft token is ready; must not block
     */
    public void attach(
            SessionId session,
            int[] text,
            Sampling sampling,
            long retainMillis,
            Drafter drafter,
            Runnable onDraftReady) {
        DraftTree tree = new DraftTree(text, this::wakeUp, onDraftReady);
        lock.lock();
        try {
            Slot slot = closing || !drafter.candidates() ? null : findSlot(session).orElse(null);
            if (slot != null && translations != null) {
                Translation translation =
                        translations.start(drafter.promptLength(), drafter.prompt());
                SlotSource source =
                        new SlotSource(
                                slot,
                                tree,
                                new TreeExpander(tree, slot.cache, translation, sampling),
                                TimeUnit.MILLISECONDS.toNanos(retainMillis),
                                text.length);
                slot.session = session;
                slot.source = source;
                drafter.setDraftSource(source);
            }
        } finally {
            lock.unlock();
        }
    }

    private void wakeUp() {
        lock.lock();
        try {
            changed.signal();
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
    private final class SlotSource extends TreeDraftSource {
        private final Slot slot;
        private final TreeExpander expander;
        private final long retainNanos;
        private boolean started;

        /** The committed tokens that the model has yet to compute, as of its last batch. */
        private int backlog;

        SlotSource(
                Slot slot, DraftTree tree, TreeExpander expander, long retainNanos, int backlog) {
            super(tree);
            this.slot = slot;
            this.expander = expander;
            this.retainNanos = retainNanos;
            this.backlog = backlog;
            slot.expiresAtNanos = time.nanoTime() + IDLE_TIMEOUT_NANOS;
        }

        private boolean ownsSlot() {
            return slot.source == this;
        }

        @Override
        public long nanosPerDraft() {
            lock.lock();
            try {
                boolean prefilling = backlog > MAX_ROWS;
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
                SequencePool pool = createSlots(stage, Objects.requireNonNull(loaded.vocabulary()));
                int maxRows = Math.min(MAX_ROWS, stage.shape().maxRows());
                BatchInput rows = new BatchInput(arena, maxRows, stage.shape().width());
                ready.complete(null);
                for (List<Work> next = awaitWork(pool); !next.isEmpty(); next = awaitWork(pool)) {
                    // A recurrent model computes several rows of only one sequence at a time.
                    compute(stage, rows, stage.recurrent() ? next.subList(0, 1) : next);
                }
            }
        } catch (StageException | StageLostException e) {
            fail(e, String.valueOf(e.getMessage()));
        } catch (InterruptedException e) {
            LOG.info("{}: interrupted, stopping", name);
        } catch (Throwable e) { // single handler for all internal errors
            LOG.error("{}: the draft model failed; generations continue without it", name, e);
            fail(e, "internal error: " + e);
        } finally {
            stopped.complete(null);
            detachAll();
        }
    }

    private void fail(Throwable cause, String reason) {
        if (!ready.completeExceptionally(cause)) {
            failure.complete(reason);
        }
    }

    /** Each generation needs one sequence for its committed tokens and at least one for drafts. */
    private SequencePool createSlots(Stage stage, Vocabulary vocabulary) throws StageException {
        int sequences = stage.shape().maxSequences();
        if (sequences < 2) {
            throw new StageException(
                    name
                            + " has no memory for the state of its drafts; raise the pool's KV cache size");
        }
        SequencePool pool = new SequencePool(sequences);
        Translation.Factory paired =
                Translation.between(pairing.target, vocabulary, pairing.template);
        int positions = Math.min(stage.shape().kvCells(), pairing.contextLength);
        lock.lock();
        try {
            translations = paired;
            window = Math.clamp(Math.max(positions / 2, positions - TREE_CELLS), 2, MAX_WINDOW);
            while (slots.size() < Math.min(SEQUENCES, sequences / 2)) {
                slots.add(new Slot(new DraftCache(stage, pool)));
            }
        } finally {
            lock.unlock();
        }
        return pool;
    }

    /** Detaches all generations so that none waits for a draft token that will never come. */
    private void detachAll() {
        List<SlotSource> attached;
        lock.lock();
        try {
            closing = true;
            attached = slots.stream().map(slot -> slot.source).filter(Objects::nonNull).toList();
            slots.forEach(slot -> slot.source = null);
        } finally {
            lock.unlock();
        }
        attached.forEach(source -> source.tree().notifyHead());
    }

    /**
     * Blocks until a generation wants drafts, and frees what finished ones hold; empty on shutdown.
     */
    private List<Work> awaitWork(SequencePool pool) throws InterruptedException {
        lock.lock();
        try {
            while (!closing) {
                slots.forEach(this::freeIfFinished);
                pool.share(
                        slots.size(),
                        (int) slots.stream().filter(slot -> slot.source != null).count(),
                        0);
                List<Work> work = new ArrayList<>();
                for (int i = 0; i < slots.size(); i++) {
                    Slot slot = slots.get((nextSlot + i) % slots.size());
                    SlotSource source = slot.source;
                    DraftTree.Request request =
                            source == null ? null : source.tree().nextRequest(LEVEL_ROWS);
                    if (source != null && request != null && !request.paths().isEmpty()) {
                        slot.expiresAtNanos = time.nanoTime() + IDLE_TIMEOUT_NANOS;
                        if (!source.started) {
                            source.started = true;
                            slot.cache.reset(window);
                        }
                        work.add(new Work(slot, source, request));
                    }
                }
                if (!work.isEmpty()) {
                    nextSlot = slots.indexOf(work.getFirst().slot) + 1;
                    return work;
                }
                var _ = changed.awaitNanos(POLL_NANOS);
            }
            return List.of();
        } finally {
            lock.unlock();
        }
    }

    private void freeIfFinished(Slot slot) {
        if (slot.session != null && time.nanoTime() - slot.expiresAtNanos >= 0) {
            slot.source = null;
            slot.session = null;
            slot.cache.truncate(0);
        } else if (slot.source == null) {
            slot.cache.releaseDrafts();
        }
    }

    private void compute(Stage stage, BatchInput rows, List<Work> batch) throws StageException {
        long startNanos = Time.system().nanoTime();
        rows.clear();
        batch.forEach(work -> work.source.expander.fill(work.request, rows));
        try {
            if (rows.count() > 0) {
                stage.compute(rows);
            }
        } catch (KvCacheFullException e) {
            LOG.debug("{}: {}", name, e.getMessage());
            onKvCacheFull(batch);
            return;
        }
        batch.forEach(work -> work.source.expander.onComputed());
        onComputed(batch, rows.count(), Time.system().nanoTime() - startNanos);
    }

    private void onComputed(List<Work> batch, int rows, long nanos) {
        lock.lock();
        try {
            batch.forEach(work -> work.source.backlog = work.slot.cache.backlog());
            if (rows > 0 && (nanosPerToken == 0 || rows <= LEVEL_ROWS)) {
                nanosPerToken =
                        nanosPerToken == 0
                                ? (double) nanos / rows
                                : nanosPerToken + (nanos - nanosPerToken) * EWMA_WEIGHT;
            }
        } finally {
            lock.unlock();
        }
        batch.forEach(work -> work.source.tree().notifyHead());
    }

    /**
     * Handles a full KV cache by evicting finished generations; if there are none, the longest text
     * gets a smaller window, or in the end no draft tokens.
     */
    private void onKvCacheFull(List<Work> batch) {
        lock.lock();
        try {
            batch.forEach(work -> work.slot.cache.releaseDrafts());
            List<Slot> idle =
                    slots.stream()
                            .filter(other -> other.session != null && other.source == null)
                            .toList();
            Slot longest =
                    Collections.max(
                            slots,
                            Comparator.comparingInt(
                                    slot -> slot.source == null ? 0 : slot.cache.length()));
            if (!idle.isEmpty() || !longest.cache.shrink()) {
                (idle.isEmpty() ? List.of(longest) : idle)
                        .forEach(slot -> slot.expiresAtNanos = time.nanoTime());
            }
        } finally {
            lock.unlock();
        }
        batch.forEach(work -> work.source.tree().notifyHead());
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
