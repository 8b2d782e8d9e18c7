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

    private final ContextBindings calls;
    private final @Nullable TensorName tensor;
    private MemorySegment hidden = MemorySegment.NULL;
    private boolean injected;

    private HiddenStateInjector(ContextBindings calls, @Nullable TensorName tensor) {
        this.calls = calls;
        this.tensor = tensor;
    }

    /** Creates the injector for a shard; it is inactive for a head, which takes tokens. */
    static HiddenStateInjector of(LlamaModel model, boolean head) {
        @Nullable TensorName tensor =
                head ? null : model.metadata(ENTRY_TENSOR_KEY).map(TensorName::new).orElse(null);
        return new HiddenStateInjector(model.library().contexts(), tensor);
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
        injected = rows.image() != null;
    }

    /** True if the last batch received its hidden states or needed no injection. */
    boolean wasInjected() {
        return injected || tensor == null;
    }

    /** True if the tensor name at this address is that of the tensor to overwrite. */
    boolean matches(long nameAddress) {
        return tensor != null && tensor.matchesAt(nameAddress);
    }

    /** Overwrites the tensor at {@code address}. */
    void inject(long address) {
        long bytes = calls.tensorBytes(address);
        if (bytes != hidden.byteSize()) {
            throw new IllegalStateException(
                    "got %d bytes of hidden states, expected %d"
                            .formatted(hidden.byteSize(), bytes));
        }
        calls.writeTensor(address, hidden, bytes);
        injected = true;
    }
}
