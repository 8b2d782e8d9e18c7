package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_INT_UNALIGNED;
import static java.lang.foreign.ValueLayout.JAVA_LONG_UNALIGNED;
import static java.nio.charset.StandardCharsets.US_ASCII;

import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.StageException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Lets a single-row batch start before its input arrives. llama.cpp allocates the row's KV cell,
 * builds the graph and allocates its memory, none of which depends on the row's contents, and then
 * calls the evaluation callback before each node. At the first node that reads the input, this
 * class waits for the input and writes it into the node's operand.
 *
 * <p>CPU graphs only: other backends have already copied their inputs by then. Confined to the
 * compute thread.
 */
final class DeferredInput {
    /** The whole address space, for reading tensors at addresses from llama.cpp. */
    private static final MemorySegment MEMORY = MemorySegment.NULL.reinterpret(Long.MAX_VALUE);

    // Offsets in struct ggml_tensor (ggml.h), the same in all releases from b4916 to v1.0.
    private static final long NAME_OFFSET = 256;
    private static final long FLAGS_OFFSET = 148;
    private static final long SRC_OFFSET = 152;
    private static final int INPUT_FLAG = 1;

    /**
     * The first 8 bytes of the names of inputs to skip. Since v0.7 a graph has an extra branch for
     * batches that mix tokens and hidden states; it is not computed here.
     */
    private static final long MIXED_INPUT_PREFIX =
            ByteBuffer.wrap("inp_mixe".getBytes(US_ASCII)).order(ByteOrder.nativeOrder()).getLong();

    /** Nodes allowed before the input is read: masks, and in v0.5 an unused token embedding. */
    private static final int MAX_NODES_BEFORE_INPUT = 16;

    /** Covers an embedding's table and tokens, a norm's input, and a matmul's weights and rows. */
    private static final int OPERANDS_TO_CHECK = 2;

    private final ContextBindings calls;
    private final boolean head;
    private final BatchInput row;
    private final MemorySegment token;
    private @Nullable BooleanSupplier source;
    private RowValidator validator = () -> {};
    private @Nullable Throwable failure;
    private int nodes;
    private boolean supported;
    private boolean inProgress;
    private boolean arrived;
    private long arrivalNanos;
    private boolean injected;

    /** Validates the row once it has arrived. */
    interface RowValidator {
        void validate() throws StageException;
    }

    /**
     * Creates the deferred input of a stage.
     *
     * @param head whether rows hold tokens instead of hidden states
     */
    DeferredInput(ContextBindings calls, LlamaModel model, boolean head, Arena arena) {
        this.calls = calls;
        this.head = head;
        supported =
                !model.usesGpu()
                        && calls.tensorNameOffset() == NAME_OFFSET
                        && !hasPerLayerEmbeddings(model);
        row = new BatchInput(arena, 1, model.width());
        token = arena.allocate(JAVA_INT);
    }

    /**
     * True if layers have their own token embeddings, a second input that this class would miss.
     */
    private static boolean hasPerLayerEmbeddings(LlamaModel model) {
        return model.metadata("general.architecture")
                .flatMap(name -> model.metadata(name + ".embedding_length_per_layer_input"))
                .filter(length -> !length.equals("0"))
                .isPresent();
    }

    /** True if deferred input works for this model and backend. */
    boolean isSupported() {
        return supported;
    }

    /**
     * Sets whether the row is injected at the entry tensor, which is then where the batch waits.
     */
    void setInjected(boolean value) {
        injected = value;
    }

    /** Returns the expected row, still without its token or hidden state. */
    BatchInput expect(int sequence, int position, boolean wantLogits) {
        row.clear();
        row.add(0, position, sequence, wantLogits);
        return row;
    }

    /**
     * Makes the next batch wait for the expected row.
     *
     * @param supplier blocks until the input arrives and writes it into the row; false if it does
     *     not arrive
     * @param rowValidator validates the row
     */
    void await(BooleanSupplier supplier, RowValidator rowValidator) {
        source = supplier;
        validator = rowValidator;
        failure = null;
        arrived = false;
        nodes = 0;
        inProgress = true;
    }

    /** Ends the batch and stops waiting. */
    void finish() {
        source = null;
        inProgress = false;
    }

    /** True while a batch with deferred input is running. */
    boolean isInProgress() {
        return inProgress;
    }

    /** True if the last deferred input arrived and was written. */
    boolean hasArrived() {
        return arrived;
    }

    long arrivalNanos() {
        return arrivalNanos;
    }

    /** Rethrows the exception thrown while waiting for the input, if any. */
    void rethrow() throws StageException {
        switch (failure) {
            case StageException rejected -> throw rejected;
            case RuntimeException fault -> throw fault;
            case Error fault -> throw fault;
            case null, default -> {}
        }
    }

    /**
     * Called before each node is computed; blocks at the first node that reads the input.
     *
     * @return whether to compute the graph; if false, it stops after this node
     */
    boolean beforeNode(long node) {
        if (source == null) {
            return arrived || !inProgress;
        }
        if (injected) {
            return true;
        }
        BooleanSupplier supplier = source;
        try {
            long inputTensor =
                    findInputOperand(node, head ? token.byteSize() : row.hidden.byteSize());
            if (inputTensor == 0 && nodes++ < MAX_NODES_BEFORE_INPUT) {
                return true;
            }
            source = null;
            supported = inputTensor != 0;
            arrived = supported && awaitAndWrite(inputTensor, supplier);
        } catch (StageException | RuntimeException | Error e) {
            failure = e;
        }
        arrivalNanos = Time.system().nanoTime();
        return arrived;
    }

    /**
     * Called once the tensor that the row overwrites is computed; blocks until the row arrives.
     *
     * @return whether to compute the rest of the graph
     */
    boolean onEntryTensor(long tensor) {
        if (source == null) {
            return arrived;
        }
        BooleanSupplier supplier = source;
        source = null;
        try {
            arrived = awaitAndWrite(tensor, supplier);
        } catch (StageException | RuntimeException | Error e) {
            failure = e;
        }
        arrivalNanos = Time.system().nanoTime();
        return arrived;
    }

    private boolean awaitAndWrite(long inputTensor, BooleanSupplier supplier)
            throws StageException {
        if (!supplier.getAsBoolean()) {
            return false;
        }
        validator.validate();
        token.set(JAVA_INT, 0, row.token[0]);
        MemorySegment input = head ? token : row.hidden;
        calls.writeTensor(inputTensor, input, input.byteSize());
        return true;
    }

    /** The address of the node's operand that is a graph input of the given size; 0 if none is. */
    private long findInputOperand(long node, long bytes) {
        for (int i = 0; i < OPERANDS_TO_CHECK; i++) {
            long operand =
                    MEMORY.get(JAVA_LONG_UNALIGNED, node + SRC_OFFSET + (long) i * Long.BYTES);
            if (operand != 0
                    && (MEMORY.get(JAVA_INT_UNALIGNED, operand + FLAGS_OFFSET) & INPUT_FLAG) != 0
                    && calls.tensorBytes(operand) == bytes
                    && MEMORY.get(JAVA_LONG_UNALIGNED, operand + NAME_OFFSET)
                            != MIXED_INPUT_PREFIX) {
                return operand;
            }
        }
        return 0;
    }
}
