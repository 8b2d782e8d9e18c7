package coop.sahkar.worker.llama;

import coop.sahkar.worker.engine.BatchInput;
import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;

/**
 * How hidden states come into a shard. Most architectures take them through the batch as they are.
 * Some do something to what comes in there: they scale it, add positions, or end the process. Of
 * those the shard names the tensor that its first block reads ({@code sahkar.entry}): tokens go in,
 * no matter which, and what llama.cpp makes of them is overwritten.
 */
final class HiddenStateInjector {
    /** Of a shard's metadata: the tensor that is overwritten. */
    private static final String KEY = "sahkar.entry";

    private final ContextBindings calls;
    private final DeferredInput late;
    private final @Nullable TensorName tensor;
    private MemorySegment hidden = MemorySegment.NULL;
    private boolean filled;

    private HiddenStateInjector(
            ContextBindings calls, DeferredInput late, @Nullable TensorName tensor) {
        this.calls = calls;
        this.late = late;
        this.tensor = tensor;
    }

    /** Of a shard that takes hidden states, or of a head, which takes tokens. */
    static HiddenStateInjector of(LlamaModel model, boolean head, DeferredInput late) {
        @Nullable TensorName tensor =
                head ? null : model.metadata(KEY).map(TensorName::new).orElse(null);
        return new HiddenStateInjector(model.library().contexts(), late, tensor);
    }

    /** Whether tokens go in, and hidden states are put in the place of what comes of them. */
    boolean overwrites() {
        return tensor != null;
    }

    /** The next batch has the hidden states of these rows, if it has any. */
    void expect(BatchInput rows, int width) {
        hidden = rows.hidden.asSlice(0, (long) rows.count() * width * Float.BYTES);
        filled = false;
    }

    /** Whether the last batch had what it was to compute with. */
    boolean filled() {
        return filled || tensor == null;
    }

    /** Whether the tensor whose name stands there is to be overwritten once it is computed. */
    boolean isAt(long nameAddress) {
        return tensor != null && tensor.standsAt(nameAddress);
    }

    /**
     * Overwrites it.
     *
     * @return whether the rest of the graph is to be computed
     */
    boolean fill(long address) {
        if (late.underWay()) {
            return late.entered(address);
        }
        long bytes = calls.tensorBytes(address);
        if (bytes != hidden.byteSize()) {
            throw new IllegalStateException(
                    "%d bytes go in instead of %d".formatted(hidden.byteSize(), bytes));
        }
        calls.writeTensor(address, hidden, bytes);
        filled = true;
        return true;
    }
}
