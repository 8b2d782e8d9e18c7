package coop.sahkar.worker.engine;

import coop.sahkar.proto.Span;
import coop.sahkar.worker.simulate.ArithmeticStage;
import java.lang.foreign.Arena;
import java.util.function.LongConsumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * A stage of a model of six blocks that can be made to fail, and tells who closed it. No sequence
 * of it may be touched while a row is waited for.
 */
final class FakeStage extends ArithmeticStage {
    static final int BLOCKS = 6;
    static final int ROWS = 16;

    private final BatchInput expected = new BatchInput(Arena.ofAuto(), 1, WIDTH);
    private @Nullable String refusal;
    private boolean underWay;
    long bytesPerPosition = Long.BYTES;
    boolean losesWhatWasParked;
    volatile @Nullable Runnable beforeCompute;
    volatile @Nullable Thread closedBy;

    FakeStage(Span span, int kvCells, int maxSequences) {
        this(span, kvCells, maxSequences, false);
    }

    FakeStage(Span span, int kvCells, int maxSequences, boolean recurrent) {
        super(shape(span, BLOCKS, kvCells, maxSequences, ROWS), recurrent);
    }

    /** The tokens that the whole model makes of a prompt. */
    static int[] answer(int[] prompt, long seed, int count) {
        return expectedTokens(BLOCKS, prompt, seed, count);
    }

    /** Makes the next batch fail. */
    void refuseNext(String why) {
        refusal = why;
    }

    @Override
    public void compute(BatchInput rows) throws StageException {
        Runnable before = beforeCompute;
        if (before != null) {
            before.run();
        }
        if (refusal != null) {
            String why = refusal;
            refusal = null;
            throw new StageException(why);
        }
        super.compute(rows);
    }

    /** A slow one would have to tell how long it computed. */
    @Override
    public boolean supportsEarlyStart() {
        return beforeCompute == null && !recurrent();
    }

    @Override
    public boolean computeEarly(int sequence, Predicate<BatchInput> source, LongConsumer made)
            throws StageException {
        expected.clear();
        expected.add(0, cells(sequence), sequence, shape().isTail());
        underWay = true;
        try {
            if (!source.test(expected)) {
                return false;
            }
            compute(expected);
            if (!shape().isTail()) {
                made.accept(0);
            }
        } finally {
            underWay = false;
        }
        if (shape().isTail()) {
            made.accept(0);
        }
        return true;
    }

    @Override
    public int truncate(int sequence, int position) {
        requireRest();
        return super.truncate(sequence, position);
    }

    @Override
    public boolean copyPrefix(int from, int to, int end) {
        requireRest();
        return super.copyPrefix(from, to, end);
    }

    @Override
    public @Nullable OffloadedKv offload(int sequence, long mostBytes) {
        requireRest();
        return super.offload(sequence, mostBytes);
    }

    private void requireRest() {
        if (underWay) {
            throw new AssertionError("a sequence was modified during an early decode");
        }
    }

    @Override
    protected long bytesPerPosition() {
        return bytesPerPosition;
    }

    @Override
    public boolean restore(OffloadedKv kept, int sequence) {
        requireRest();
        return !losesWhatWasParked && super.restore(kept, sequence);
    }

    @Override
    public void close() {
        closedBy = Thread.currentThread();
    }
}
