package coop.sahkar.worker.stage;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.WindowProfile;
import coop.sahkar.worker.warmup.ArithmeticStage;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import java.util.Objects;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;

/** A stage of a six-layer model that can be made to fail and records which thread closed it. */
public final class FakeStage extends ArithmeticStage {
    static final int BLOCKS = 6;
    public static final int ROWS = 16;

    private @Nullable String refusal;
    public long bytesPerPosition = Long.BYTES;
    public boolean failsRestore;
    public boolean uploadsWeights;

    /** Whether it prunes a sliding window, which it does as early as a stage may. */
    public boolean prunes;

    private final int[] minRollbacks = new int[shape().maxSequences()];

    /** Returns the drafts from a position on; null for a stage without multi-token prediction. */
    public @Nullable BiFunction<Integer, Integer, MtpDrafts> mtp;

    public Contention contention = Contention.NONE;

    private int[] positions = {};

    /** Whether it takes one sequence per batch and no draft trees, as with separate KV caches. */
    public boolean separateCaches;

    /**
     * Where every sequence has image rows. Each row is one float, which the head takes for a token.
     */
    public ImageSpans images = ImageSpans.NONE;

    public volatile @Nullable Runnable beforeCompute;
    public volatile @Nullable Thread closedBy;

    public FakeStage(Span span, int kvCells, int maxSequences) {
        this(span, kvCells, maxSequences, false);
    }

    public FakeStage(Span span, int kvCells, int maxSequences, boolean recurrent) {
        this(span, kvCells, maxSequences, recurrent, ROWS);
    }

    public FakeStage(Span span, int kvCells, int maxSequences, boolean recurrent, int maxRows) {
        super(shape(span, BLOCKS, kvCells, maxSequences, maxRows), recurrent);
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
        positions = rows.position.clone();
        if (separateCaches) {
            assertThat(Arrays.copyOf(rows.sequence, rows.count())).containsOnly(rows.sequence[0]);
        }
        assertThat(rows.hasLogitRoom(0)).as("room for the logits").isTrue();
        checkImageRows(rows);
        super.compute(rows);
        Arrays.setAll(minRollbacks, this::prunedRollback);
    }

    private int prunedRollback(int sequence) {
        return prunes
                ? Math.max(
                        minRollbacks[sequence], cells(sequence) - WindowProfile.ROLLBACK_POSITIONS)
                : 0;
    }

    @Override
    public boolean needsCheckpoints() {
        return prunes || recurrent();
    }

    @Override
    public int minRollback(int sequence) {
        return minRollbacks[sequence];
    }

    @Override
    public @Nullable OffloadedKv checkpoint(int sequence, KvDisk disk) {
        OffloadedKv checkpoint = checkpoint(sequence, Long.MAX_VALUE);
        if (checkpoint != null && !checkpoint.moveTo(disk)) {
            checkpoint.close();
            return null;
        }
        return checkpoint;
    }

    @Override
    public int truncate(int sequence, int position, OffloadedKv checkpoint) {
        if (position >= minRollbacks[sequence] || checkpoint.isLost()) {
            return super.truncate(sequence, position, checkpoint);
        }
        minRollbacks[sequence] = checkpoint.positions();
        return super.truncate(sequence, checkpoint.positions(), checkpoint);
    }

    @Override
    public boolean copyPrefix(int from, int to, int end) {
        boolean copied = end >= minRollbacks[from] && super.copyPrefix(from, to, end);
        minRollbacks[to] = copied ? minRollbacks[from] : 0;
        return copied;
    }

    @Override
    public void branch(int from, int to, int shared, int end) {
        assertThat(end).isGreaterThanOrEqualTo(minRollbacks[from]);
        super.branch(from, to, shared < minRollbacks[to] ? 0 : shared, end);
        minRollbacks[to] = Math.max(minRollbacks[to], minRollbacks[from]);
    }

    @Override
    public @Nullable OffloadedKv offload(int sequence, long maxBytes) {
        return withMinRollback(sequence, super.offload(sequence, maxBytes));
    }

    @Override
    public @Nullable OffloadedKv offload(int sequence, KvDisk disk) {
        return withMinRollback(sequence, super.offload(sequence, disk));
    }

    private @Nullable OffloadedKv withMinRollback(int sequence, @Nullable OffloadedKv kv) {
        if (kv == null || !prunes) {
            return kv;
        }
        Pruned pruned = new Pruned(kv, minRollbacks[sequence]);
        minRollbacks[sequence] = 0;
        return pruned;
    }

    private record Pruned(OffloadedKv kv, int minRollback) implements OffloadedKv {
        @Override
        public int positions() {
            return kv.positions();
        }

        @Override
        public long memoryBytes() {
            return kv.memoryBytes();
        }

        @Override
        public boolean moveTo(KvDisk disk) {
            return kv.moveTo(disk);
        }

        @Override
        public void setPinned(boolean pinned) {
            kv.setPinned(pinned);
        }

        @Override
        public boolean isLost() {
            return kv.isLost();
        }

        @Override
        public void close() {
            kv.close();
        }
    }

    @Override
    public boolean hasMtp() {
        return mtp != null && shape().isTail();
    }

    @Override
    public MtpDrafts predict(int row, int token, int count) {
        return Objects.requireNonNull(mtp).apply(positions[row] + 2, count);
    }

    @Override
    public Contention contention() {
        return contention;
    }

    @Override
    public boolean uploadsWeights() {
        return uploadsWeights;
    }

    @Override
    public boolean mixesSequences() {
        return !separateCaches;
    }

    @Override
    public boolean supportsDraftTrees() {
        return !separateCaches && super.supportsDraftTrees();
    }

    private void checkImageRows(BatchInput rows) {
        ImageSpan image = rows.image();
        for (int row = 0; row < rows.count(); row++) {
            if (!Objects.equals(images.at(rows.position[row]), image)) {
                throw new AssertionError(
                        "position " + rows.position[row] + " is in a batch of " + image);
            }
            if (image != null) {
                assertThat(rows.sequence[row]).isEqualTo(rows.sequence[0]);
                if (shape().isHead()) {
                    rows.token[row] =
                            (int) rows.imageRows().getAtIndex(ValueLayout.JAVA_FLOAT, row);
                }
            }
        }
        if (image != null && !image.tile().causal()) {
            assertThat(rows.count()).isEqualTo(image.tile().rows());
        }
    }

    @Override
    public int truncate(int sequence, int position) {
        if (position < minRollbacks[sequence]) {
            minRollbacks[sequence] = 0;
            return super.truncate(sequence, 0);
        }
        boolean cuts = position < cells(sequence) && !recurrent();
        return super.truncate(sequence, cuts ? images.separablePrefix(position) : position);
    }

    @Override
    protected long bytesPerPosition() {
        return bytesPerPosition;
    }

    @Override
    public boolean restore(OffloadedKv offloaded, int sequence, int positions) {
        OffloadedKv kv = offloaded instanceof Pruned pruned ? pruned.kv() : offloaded;
        boolean restored = !failsRestore && super.restore(kv, sequence, positions);
        minRollbacks[sequence] = restored ? offloaded.minRollback() : 0;
        return restored;
    }

    @Override
    public void close() {
        closedBy = Thread.currentThread();
    }
}
