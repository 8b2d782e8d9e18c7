package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.JAVA_BOOLEAN;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import org.jspecify.annotations.Nullable;

/**
 * Takes hidden states out of a shard. llama.cpp asks its evaluation callback about every node of
 * the graph. Of a shard that is not the tail this one wants the output of the last block, copies
 * it, and stops the graph there, before the output head is computed; of the tail, and only of
 * batches that ask for it, what the output norm makes.
 *
 * <p>It runs some thirty times per block and batch, so it makes no objects and calls nothing until
 * the name fits: addresses are plain numbers.
 */
final class HiddenStateTap {
    /** For who can wait until the batch is through. */
    static final Runnable NOTHING = () -> {};

    private final ContextBindings calls;
    private final long nameOffset;
    private final TensorName wanted;
    private final MemorySegment hidden;
    private final boolean stops;
    private final DeferredInput late;
    private final HiddenStateInjector entry;
    private long expectedBytes;
    private Runnable then = NOTHING;
    private boolean armed;
    private boolean taken;
    private @Nullable Throwable failure;

    /**
     * Of a shard that is not the tail.
     *
     * @param tensor the output of its last block
     * @param late where a batch may wait for its input
     * @param entry where hidden states come in
     * @param bytes the most hidden states of one batch
     */
    static HiddenStateTap ofBlock(
            ContextBindings calls,
            String tensor,
            DeferredInput late,
            HiddenStateInjector entry,
            long bytes,
            Arena arena) {
        return new HiddenStateTap(calls, tensor, true, late, entry, bytes, arena);
    }

    /** Of the tail: only of rows whose logits are wanted. */
    static HiddenStateTap ofNorm(
            ContextBindings calls,
            DeferredInput late,
            HiddenStateInjector entry,
            long bytes,
            Arena arena) {
        return new HiddenStateTap(calls, "result_norm", false, late, entry, bytes, arena);
    }

    private HiddenStateTap(
            ContextBindings calls,
            String tensor,
            boolean stops,
            DeferredInput late,
            HiddenStateInjector entry,
            long bytes,
            Arena arena) {
        this.calls = calls;
        this.stops = stops;
        this.late = late;
        this.entry = entry;
        wanted = new TensorName(tensor);
        nameOffset = calls.tensorNameOffset();
        hidden = arena.allocate(bytes, 64);
    }

    /** The function pointer for {@code cb_eval}; valid as long as the arena. */
    MemorySegment callback(Arena arena) {
        try {
            return Linker.nativeLinker()
                    .upcallStub(
                            MethodHandles.lookup()
                                    .findVirtual(
                                            HiddenStateTap.class,
                                            "onNode",
                                            MethodType.methodType(
                                                    boolean.class,
                                                    long.class,
                                                    boolean.class,
                                                    long.class))
                                    .bindTo(this),
                            FunctionDescriptor.of(JAVA_BOOLEAN, JAVA_LONG, JAVA_BOOLEAN, JAVA_LONG),
                            arena);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("the evaluation callback is not where it should be", e);
        }
    }

    /**
     * Prepares for a batch.
     *
     * @param bytes of its hidden states; 0 if nobody wants them
     * @param whenTaken is called as soon as they are there, while llama.cpp has yet to tidy up
     */
    void arm(long bytes, Runnable whenTaken) {
        then = whenTaken;
        expectedBytes = bytes;
        armed = bytes > 0;
        taken = false;
        failure = null;
    }

    /** Whether the hidden states of the batch were taken. */
    boolean taken() {
        return taken;
    }

    /** What went wrong in the callback, if anything. */
    @Nullable Throwable failure() {
        return failure;
    }

    /** The hidden states of the last batch. */
    MemorySegment hidden() {
        return hidden.asSlice(0, expectedBytes);
    }

    /**
     * Called by llama.cpp: first to ask whether a node is wanted, then, for a wanted one, with its
     * result, to ask whether to go on. An exception that escaped would end the process. Of a graph
     * whose input does not come no more than the first node is computed.
     */
    @SuppressWarnings("unused")
    private boolean onNode(long tensor, boolean asks, long userData) {
        try {
            if (!late.reached(tensor)) {
                return asks;
            }
            if (entry.isAt(tensor + nameOffset)) {
                return asks || entry.fill(tensor);
            }
            if (!armed || !wanted.standsAt(tensor + nameOffset)) {
                return !asks;
            }
            if (!asks) {
                take(tensor);
            }
            return asks || !stops;
        } catch (Throwable t) {
            failure = t;
            return false;
        }
    }

    private void take(long tensor) {
        long bytes = calls.tensorBytes(tensor);
        if (bytes != expectedBytes) {
            throw new IllegalStateException(
                    "the hidden states have %d bytes instead of %d"
                            .formatted(bytes, expectedBytes));
        }
        calls.readTensor(tensor, hidden, bytes);
        taken = true;
        then.run();
    }
}
