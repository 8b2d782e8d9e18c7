package coop.sahkar.worker.llama;

import coop.sahkar.model.architecture.GraphTaps;
import coop.sahkar.worker.llama.binding.ContextBindings;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;

/**
 * Captures hidden states from a shard through llama.cpp's evaluation callback, which sees every
 * graph node. In a non-tail shard it copies the last layer's output and stops the graph before the
 * output head. In the tail it copies the result of the output norm, only for batches that request
 * it.
 *
 * <p>The callback runs about thirty times per layer and batch, so it allocates nothing and makes no
 * native call until the name matches; addresses are plain longs.
 */
final class HiddenStateTap implements EvalCallback {

    /** In place of a last layer: the graph is computed to its end. */
    private static final int TAIL = -1;

    private final ContextBindings calls;
    private final long nameOffset;
    private final TensorName target;
    private final MemorySegment hidden;
    private final boolean stopsGraph;
    private final HiddenStateInjector injector;
    private final @Nullable StreamRows streamRows;
    private final TensorName streamWeights;
    private @Nullable LayerTap layers;
    private boolean streamsRead;
    private long expectedBytes;
    private boolean armed;
    private boolean captured;
    private @Nullable Throwable failure;

    /**
     * Creates the tap for a non-tail shard.
     *
     * @param tensor the name of a layer's output, without the layer's number
     * @param layer its last layer
     * @param streamRows null if a row is just that output
     * @param injector injects incoming hidden states
     * @param bytes maximum size of one batch's hidden states
     */
    static HiddenStateTap ofBlock(
            ContextBindings calls,
            String tensor,
            int layer,
            @Nullable StreamRows streamRows,
            HiddenStateInjector injector,
            long bytes,
            Arena arena) {
        String name = GraphTaps.exitOf(tensor, layer);
        return new HiddenStateTap(calls, name, layer, streamRows, injector, bytes, arena);
    }

    /** Creates the tap for the tail; it captures only rows whose logits are requested. */
    static HiddenStateTap ofNorm(
            ContextBindings calls, HiddenStateInjector injector, long bytes, Arena arena) {
        return new HiddenStateTap(calls, "result_norm", TAIL, null, injector, bytes, arena);
    }

    private HiddenStateTap(
            ContextBindings calls,
            String tensor,
            int lastLayer,
            @Nullable StreamRows streamRows,
            HiddenStateInjector injector,
            long bytes,
            Arena arena) {
        this.calls = calls;
        this.stopsGraph = lastLayer != TAIL;
        this.streamRows = streamRows;
        streamWeights = new TensorName(StreamRows.WEIGHTS_TENSOR + "-" + lastLayer);
        this.injector = injector;
        target = new TensorName(tensor);
        nameOffset = calls.tensorNameOffset();
        hidden = arena.allocate(bytes, 64);
    }

    /**
     * Prepares for a batch.
     *
     * @param bytes expected size of its hidden states; 0 to capture nothing
     */
    void arm(long bytes) {
        expectedBytes = bytes;
        armed = bytes > 0;
        captured = false;
        streamsRead = false;
        failure = null;
    }

    void observe(LayerTap tap) {
        layers = tap;
    }

    /** True if the last batch's hidden states were captured. */
    boolean captured() {
        return captured;
    }

    /** The exception thrown in the callback, if any. */
    @Nullable Throwable failure() {
        return failure;
    }

    /** The hidden states of the last batch. */
    MemorySegment hidden() {
        return hidden.asSlice(0, expectedBytes);
    }

    @Override
    public boolean onNode(long tensor, boolean isQuery, long userData) {
        try {
            if (injector.matches(tensor + nameOffset)) {
                if (!isQuery) {
                    injector.inject(tensor);
                }
                return true;
            }
            if (layers != null && layers.matches(tensor + nameOffset)) {
                if (isQuery) {
                    return true;
                }
                layers.capture(tensor, injector.keys());
            }
            if (!armed || !(streamsRead ? streamWeights : target).matchesAt(tensor + nameOffset)) {
                return !isQuery;
            }
            if (!isQuery) {
                capture(tensor);
            }
            return isQuery || !stopsGraph || !captured;
        } catch (Throwable t) {
            failure = t;
            return false;
        }
    }

    private void capture(long tensor) {
        ForwardedKeys keys = injector.keys();
        if (keys != null && stopsGraph) {
            keys.join(tensor, hidden());
        } else if (streamRows == null) {
            read(calls, tensor, hidden());
        } else if (streamsRead) {
            streamRows.readWeights(tensor, hidden());
        } else {
            streamRows.readStreams(tensor, hidden());
            streamsRead = true;
            return;
        }
        captured = true;
    }

    /** Copies a tensor, which must have exactly the target's size. */
    static void read(ContextBindings calls, long tensor, MemorySegment target) {
        long bytes = calls.tensorBytes(tensor);
        if (bytes != target.byteSize()) {
            throw new IllegalStateException(
                    "the hidden states have %d bytes instead of %d"
                            .formatted(bytes, target.byteSize()));
        }
        calls.readTensor(tensor, target, bytes);
    }
}
