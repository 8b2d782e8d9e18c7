package coop.sahkar.worker.stage;

import coop.sahkar.proto.Span;
import coop.sahkar.worker.warmup.ArithmeticStage;
import java.lang.foreign.Arena;
import java.util.function.LongConsumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * A stage of a six-layer model that can be made to fail and records which thread closed it. Its
 * sequences must not be modified while an early decode waits for its input row.
 */
public final class FakeStage extends ArithmeticStage {
    static final int BLOCKS = 6;
    public static final int ROWS = 16;

    private final BatchInput expected = new BatchInput(Arena.ofAuto(), 1, WIDTH);
    private @Nullable String refusal;
    private boolean earlyDecodeActive;
    public long bytesPerPosition = Long.BYTES;
    public boolean failsRestore;
    public volatile @Nullable Runnable beforeCompute;
    public volatile @Nullable Thread closedBy;

    public FakeStage(Span span, int kvCells, int maxSequences) {
        this(span, kvCells, maxSequences, false);
    }

    public FakeStage(Span span, int kvCells, int maxSequences, boolean recurrent) {
        super(shape(span, BLOCKS, kvCells, maxSequences, ROWS), recurrent);
    }

    /** Returns the tokens that the unsharded model generates for a prompt. */
    public static int[] completion(int[] prompt, long seed, int count) {
        return expectedTokens(BLOCKS, prompt, seed, count);
    }

    /** Makes the next batch fail. */
    public void refuseNext(String reason) {
        refusal = reason;
    }

    @Override
    public void compute(BatchInput rows) throws StageException {
        Runnable before = beforeCompute;
        if (before != null) {
            before.run();
        }
        if (refusal != null) {
            String reason = refusal;
            refusal = null;
            throw new StageException(reason);
        }
        super.compute(rows);
    }

    /** Off for a slowed stage, which would have to report its compute time. */
    @Override
    public boolean supportsEarlyStart() {
        return beforeCompute == null && !recurrent();
    }

    @Override
    public boolean computeEarly(int sequence, Predicate<BatchInput> source, LongConsumer onOutput)
            throws StageException {
        expected.clear();
        expected.add(0, cells(sequence), sequence, shape().isTail());
        earlyDecodeActive = true;
        try {
            if (!source.test(expected)) {
                return false;
            }
            compute(expected);
            if (!shape().isTail()) {
                onOutput.accept(0);
            }
        } finally {
            earlyDecodeActive = false;
        }
        if (shape().isTail()) {
            onOutput.accept(0);
        }
        return true;
    }

    @Override
    public int truncate(int sequence, int position) {
        requireNoEarlyDecode();
        return super.truncate(sequence, position);
    }

    @Override
    public boolean copyPrefix(int from, int to, int end) {
        requireNoEarlyDecode();
        return super.copyPrefix(from, to, end);
    }

    @Override
    public @Nullable OffloadedKv offload(int sequence, long maxBytes) {
        requireNoEarlyDecode();
        return super.offload(sequence, maxBytes);
    }

    private void requireNoEarlyDecode() {
        if (earlyDecodeActive) {
            throw new AssertionError("a sequence was modified during an early decode");
        }
    }

    @Override
    protected long bytesPerPosition() {
        return bytesPerPosition;
    }

    @Override
    public boolean restore(OffloadedKv offloaded, int sequence) {
        requireNoEarlyDecode();
        return !failsRestore && super.restore(offloaded, sequence);
    }

    @Override
    public void close() {
        closedBy = Thread.currentThread();
    }
}
