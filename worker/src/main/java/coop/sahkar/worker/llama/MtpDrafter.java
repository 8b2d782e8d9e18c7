package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import coop.sahkar.worker.llama.binding.ContextBindings;
import coop.sahkar.worker.llama.binding.ContextConfig;
import coop.sahkar.worker.llama.binding.LlamaAbi;
import coop.sahkar.worker.llama.binding.MtpBindings;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.llama.kv.PartRange;
import coop.sahkar.worker.llama.kv.StateParts;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.MtpDrafts;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageShape;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Drafts tokens with the multi-token prediction (MTP) block of a tail. Owned by the stage's thread.
 *
 * <p>The block is one more layer, with a context and a KV cache of its own. Its row at position p
 * takes token p and the trunk's hidden state at p - 1, and predicts token p + 1. To draft further,
 * the block takes its own hidden state in place of the trunk's. Every cache operation of the stage
 * is repeated here, on sequences with the same ids. Rows are queued until a prediction or such an
 * operation needs them, so that a block that is rarely asked computes few batches. Batches without
 * {@link BatchInput#requestMtp} are not computed at all.
 *
 * <p>Drafts never change the output, so the block's input may be incomplete:
 *
 * <ul>
 *   <li>After a truncation beyond the {@link RecentHiddenStates}, one row gets zeros.
 *   <li>A sequence that came from another worker has no KV here for its earlier positions.
 *   <li>An image row has a placeholder token, and its index as its position.
 * </ul>
 *
 * <p>The block of a hybrid model has no recurrent layer, but llama.cpp may give its context the
 * limits of one: only whole sequences are copied, and one that shares its state is not truncated.
 *
 * <p>A failure switches drafting off for the stage, and never fails a batch.
 */
final class MtpDrafter implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(MtpDrafter.class);

    /** Tokens whose logits are this far below the largest do not affect a percentage. */
    private static final float NEGLIGIBLE_LOGIT_GAP = 20;

    private static final int DROPPED = -1;

    private final LlamaModel model;
    private final LlamaAbi abi;
    private final ContextBindings calls;
    private final MtpBindings bindings;
    private final MemorySegment trunk;
    private final MemorySegment context;
    private final int vocabulary;
    private final boolean hybrid;
    private final long rowBytes;
    private final RecentHiddenStates history;
    private final Batch batch;

    /** The rows that the block has yet to compute, with the hidden state before each. */
    private final BatchInput queued;

    private final BatchInput draft;

    /** Holds a sequence's later positions while drafts take their place. */
    private final int scratch;

    /** For each row of the last batch, its sequence; {@link #DROPPED} once that has removed it. */
    private final int[] lastSequences;

    private final int[] lastPositions;
    private int lastRows;

    private boolean active = true;

    /**
     * A sequence outside the context: the index of its KV among the parts, and its hidden states.
     */
    record Saved(int part, RecentHiddenStates history, Arena arena) {}

    private MtpDrafter(
            LlamaModel model,
            MtpBindings bindings,
            MemorySegment trunk,
            MemorySegment context,
            StageOptions options,
            Arena arena) {
        this.model = model;
        this.bindings = bindings;
        this.trunk = trunk;
        this.context = context;
        abi = model.library().abi();
        calls = model.library().contexts();
        vocabulary = model.vocabulary().size();
        hybrid = model.isHybrid();
        int width = bindings.width(trunk);
        int rows = options.maxRows();
        rowBytes = (long) width * Float.BYTES;
        scratch = options.maxSequences() - 1;
        history = new RecentHiddenStates(scratch, rowBytes, arena);
        StageShape shape =
                new StageShape(
                        new Span(0, 1), 1, width, vocabulary, options.kvCells(), scratch, rows);
        batch = new Batch(shape, true, arena);
        queued = new BatchInput(arena, rows, width);
        draft = new BatchInput(arena, 1, width);
        lastSequences = new int[rows];
        lastPositions = new int[rows];
        bindings.setOutput(trunk, true, false);
        bindings.setOutput(context, true, true);
    }

    /**
     * Opens the block's context.
     *
     * @param trunk the stage's context
     * @return null if the model was loaded without a block, or the context cannot be opened
     */
    static @Nullable MtpDrafter open(
            LlamaModel model,
            MemorySegment trunk,
            StageOptions stage,
            @Nullable TiledAttention attention,
            Arena arena) {
        MtpBindings bindings = model.library().mtp();
        if (bindings == null || !model.hasMtp()) {
            return null;
        }
        StageOptions options =
                new StageOptions(
                        stage.threads(),
                        model.library().contexts().cells(trunk) + Limits.MAX_DRAFTS,
                        stage.maxSequences() + 1,
                        stage.maxRows(),
                        stage.kvType());
        // The block is the last layer, so it is on the GPU if any is.
        MemorySegment callback =
                attention == null || model.usesGpu()
                        ? MemorySegment.NULL
                        : attention.pointer(arena);
        try {
            MemorySegment context =
                    model.openContext(ContextConfig.ofMtp(options, callback, model.usesGpu()));
            return new MtpDrafter(model, bindings, trunk, context, options, arena);
        } catch (StageException e) {
            LOG.warn("Multi-token prediction is off: {}", e.getMessage());
            return null;
        }
    }

    boolean isActive() {
        return active;
    }

    /** Forgets the last batch, whose hidden states the trunk is about to overwrite. */
    void beforeBatch() {
        lastRows = 0;
    }

    /** Queues the rows that the trunk has just computed for the block's KV cache. */
    void afterBatch(BatchInput rows) {
        if (!rows.mtpRequested()) {
            for (int row = 0; row < rows.count(); row++) {
                rows.forEachSequence(row, sequence -> truncate(sequence, 0));
            }
            return;
        }
        if (queued.count() + rows.count() > queued.capacity()) {
            flush();
        }
        MemorySegment states = active ? hiddenStates(trunk, rows.count()) : null;
        if (states == null) {
            return;
        }
        for (int i = 0; i < rows.count(); i++) {
            int position = rows.position[i];
            int row = queued.add(known(rows.token[i]), position, rows.sequence[i], false);
            queued.sharedWith[row] = rows.sharedWith[i];
            lastSequences[i] = rows.sequence[i];
            lastPositions[i] = position;
            history.read(rows.sequence[i], position - 1, queued.hiddenOf(row));
            MemorySegment state = states.asSlice(i * rowBytes, rowBytes);
            rows.forEachSequence(i, sequence -> history.put(sequence, position, state));
        }
        lastRows = rows.count();
    }

    private void flush() {
        if (active && queued.count() > 0 && decode(queued) != 0) {
            // llama.cpp rejects a gap in a sequence, which a branch of an incomplete one may have.
            for (int row = 0; row < queued.count(); row++) {
                queued.forEachSequence(row, sequence -> abi.truncate(context, sequence, 0));
            }
            succeeded(decode(queued));
        }
        queued.clear();
    }

    private boolean isQueued(int sequence) {
        for (int row = 0; row < queued.count(); row++) {
            if (queued.sequence[row] == sequence || queued.sharedWith[row] != 0) {
                return true;
            }
        }
        return false;
    }

    /** Replaces an id outside the vocabulary, such as the placeholder of an image row. */
    private int known(int token) {
        return token >= 0 && token < vocabulary ? token : 0;
    }

    /** See {@link coop.sahkar.worker.stage.Stage#predict}. */
    MtpDrafts predict(int row, int token, int count) {
        flush();
        if (!active || row < 0 || row >= lastRows || lastSequences[row] == DROPPED || count < 1) {
            return MtpDrafts.NONE;
        }
        int sequence = lastSequences[row];
        int first = lastPositions[row] + 1;
        MemorySegment states = hiddenStates(trunk, row + 1);
        MemorySegment state = states == null ? null : states.asSlice(row * rowBytes);
        List<Integer> tokens = new ArrayList<>();
        List<Integer> percents = new ArrayList<>();
        // Drafting in the sequence itself saves sharing its whole prefix with another.
        // A hybrid model never continues from the rejected rows after the sampled one.
        if (!hybrid) {
            abi.copy(context, sequence, scratch, first, -1);
        }
        abi.truncate(context, sequence, first);
        while (state != null && tokens.size() < Math.min(count, Limits.MAX_DRAFTS)) {
            int input = tokens.isEmpty() ? known(token) : tokens.getLast();
            draft.clear();
            draft.hiddenOf(draft.add(input, first + tokens.size(), sequence, true)).copyFrom(state);
            if (!succeeded(decode(draft))) {
                break;
            }
            MemorySegment logits =
                    calls.logits(context, 0).reinterpret((long) vocabulary * Float.BYTES);
            tokens.add(argmax(logits));
            percents.add(percent(logits, tokens.getLast()));
            state = hiddenStates(context, 1);
        }
        abi.truncate(context, sequence, first);
        if (!hybrid) {
            abi.copyAll(context, scratch, sequence);
            abi.truncate(context, scratch, 0);
        }
        return active ? new MtpDrafts(tokens, percents) : MtpDrafts.NONE;
    }

    private int argmax(MemorySegment logits) {
        int best = 0;
        float max = Float.NEGATIVE_INFINITY;
        for (int token = 0; token < vocabulary; token++) {
            float logit = logits.getAtIndex(JAVA_FLOAT, token);
            if (logit > max) {
                max = logit;
                best = token;
            }
        }
        return best;
    }

    /** The probability of the most likely token; 0 if the logits are not finite. */
    private int percent(MemorySegment logits, int best) {
        float max = logits.getAtIndex(JAVA_FLOAT, best);
        double sum = 0;
        for (int token = 0; token < vocabulary; token++) {
            float gap = max - logits.getAtIndex(JAVA_FLOAT, token);
            if (gap < NEGLIGIBLE_LOGIT_GAP) {
                sum += Math.exp(-gap);
            }
        }
        return sum < 1 ? 0 : (int) Math.round(100 / sum);
    }

    /** Removes a sequence's positions from {@code length} on. */
    void truncate(int sequence, int length) {
        if (isQueued(sequence)) {
            flush();
        }
        abi.truncate(context, sequence, length);
        history.truncate(sequence, length);
        for (int row = 0; row < lastRows; row++) {
            if (lastSequences[row] == sequence && lastPositions[row] >= length) {
                lastSequences[row] = DROPPED;
            }
        }
    }

    /** Gives {@code to}, which holds {@code shared} positions, the later ones up to {@code end}. */
    void branch(int from, int to, int shared, int end) {
        flush();
        if (hybrid) {
            abi.copyAll(context, from, to);
            // A copy of an empty sequence removes the shared recurrent state, and keeps the KV.
            abi.copyAll(context, scratch, to);
        } else {
            abi.copy(context, from, to, shared, end);
        }
        history.copy(from, end, history, to);
    }

    /** The size of the part that {@link #save} adds. */
    long savedBytes(int sequence) {
        flush();
        return active ? calls.stateBytes(context, sequence) : 0;
    }

    /** Adds a sequence's KV to {@code parts}; null on failure. The caller closes the arena. */
    @SuppressWarnings("MustBeClosedChecker")
    @Nullable Saved save(int sequence, StateParts parts) {
        if (!active
                || !parts.add(
                        PartRange.WHOLE,
                        savedBytes(sequence),
                        kv -> calls.readState(context, kv, sequence) == kv.byteSize())) {
            return null;
        }
        Arena arena = Arena.ofShared(); // may outlive the stage and its thread
        RecentHiddenStates states = new RecentHiddenStates(1, rowBytes, arena);
        history.copy(sequence, Integer.MAX_VALUE, states, 0);
        return new Saved(parts.count() - 1, states, arena);
    }

    /** Restores into an empty sequence; if its KV does not fit, the sequence continues without. */
    void restore(Saved saved, StateParts parts, int sequence) {
        if (!parts.read(
                saved.part(), kv -> calls.writeState(context, kv, sequence) == kv.byteSize())) {
            abi.truncate(context, sequence, 0);
        }
        saved.history().copy(0, Integer.MAX_VALUE, history, sequence);
    }

    private int decode(BatchInput rows) {
        return model.decode(context, batch.fillWithHiddenStates(rows));
    }

    private boolean succeeded(int code) {
        if (code != 0) {
            switchOff("llama.cpp did not compute the block (code %d)".formatted(code));
        }
        return code == 0;
    }

    private @Nullable MemorySegment hiddenStates(MemorySegment source, int rows) {
        MemorySegment states = bindings.hiddenStates(source);
        if (states.address() == 0) {
            switchOff("llama.cpp did not output hidden states");
            return null;
        }
        return states.reinterpret(rows * rowBytes);
    }

    private void switchOff(String reason) {
        LOG.warn(
                "Multi-token prediction is off for {} until it is loaded again: {}",
                model.file(),
                reason);
        active = false;
        bindings.setOutput(trunk, false, false);
    }

    @Override
    public void close() {
        calls.free(context);
        model.onContextClosed();
    }
}
