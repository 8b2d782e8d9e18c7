package coop.sahkar.worker.llama;

import coop.sahkar.worker.stage.BatchInput;
import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;

/**
 * Injects hidden states into a shard's graph. Most architectures accept them unchanged through the
 * batch. Some process that input: they scale it, add position embeddings, or abort. For those, the
 * shard names the tensor that its first layer reads ({@code sahkar.entry}); dummy tokens are fed
 * and that tensor is overwritten once llama.cpp has computed it.
 */
final class HiddenStateInjector {
    /** Shard metadata key that names the tensor to overwrite. */
    private static final String ENTRY_TENSOR_KEY = "sahkar.entry";

    private static final TensorName SUM = new TensorName(StreamRows.SUM_TENSOR);

    private final ContextBindings calls;
    private final @Nullable TensorName tensor;
    private final @Nullable StreamRows streamRows;
    private MemorySegment hidden = MemorySegment.NULL;

    /** The tensors of this batch that are still to be overwritten. */
    private int pending;

    private HiddenStateInjector(
            ContextBindings calls, @Nullable TensorName tensor, @Nullable StreamRows streamRows) {
        this.streamRows = streamRows;
        this.calls = calls;
        this.tensor = tensor;
    }

    /** Creates the injector for a shard; it is inactive for a head, which takes tokens. */
    static HiddenStateInjector of(LlamaModel model, boolean head, @Nullable StreamRows streamRows) {
        @Nullable TensorName tensor =
                head ? null : model.metadata(ENTRY_TENSOR_KEY).map(TensorName::new).orElse(null);
        return new HiddenStateInjector(
                model.library().contexts(), tensor, head ? null : streamRows);
    }

    /** True if dummy tokens are fed and the resulting tensor is overwritten with hidden states. */
    boolean isActive() {
        return tensor != null;
    }

    /** Sets the hidden states to inject in the next batch. */
    void expect(BatchInput rows, int width) {
        hidden = rows.hidden.asSlice(0, (long) rows.count() * width * Float.BYTES);
        // Image rows arrive as embeddings. If the tensor is that input itself, it is never
        // computed.
        pending = tensor == null || rows.image() != null ? 0 : streamRows == null ? 1 : 2;
    }

    /** True if the last batch received its hidden states or needed no injection. */
    boolean wasInjected() {
        return pending <= 0;
    }

    /** True if the tensor name at this address is that of the tensor to overwrite. */
    boolean matches(long nameAddress) {
        return (tensor != null && tensor.matchesAt(nameAddress))
                || (streamRows != null && SUM.matchesAt(nameAddress));
    }

    /** Overwrites the tensor at {@code address}. */
    void inject(long address) {
        MemorySegment data = hidden;
        if (streamRows != null) {
            data =
                    SUM.matchesAt(address + calls.tensorNameOffset())
                            ? streamRows.sumsOf(hidden)
                            : streamRows.streamsOf(hidden);
        }
        long bytes = calls.tensorBytes(address);
        if (bytes != data.byteSize()) {
            throw new IllegalStateException(
                    "got %d bytes of hidden states, expected %d".formatted(data.byteSize(), bytes));
        }
        calls.writeTensor(address, data, bytes);
        pending--;
    }
}
