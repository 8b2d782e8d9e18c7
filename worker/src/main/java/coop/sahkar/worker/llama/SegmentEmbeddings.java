package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static java.lang.foreign.ValueLayout.JAVA_FLOAT_UNALIGNED;

import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.GgufTensor;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.worker.llama.binding.ContextBindings;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.BitSet;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Gives the second text of a pair its own segment (token type) embedding. BERT rerankers are
 * trained with it, but llama.cpp adds the first segment's to every token, which changes scores and
 * rankings. The evaluation callback adds the difference before the first norm.
 */
final class SegmentEmbeddings implements EvalCallback {
    private static final TensorName INPUT = new TensorName("inp_embd");

    private final ContextBindings calls;
    private final float[] difference;
    private final MemorySegment states;
    private final BitSet secondSegmentRows = new BitSet();
    private boolean applied;

    private SegmentEmbeddings(ContextBindings calls, float[] difference, MemorySegment states) {
        this.calls = calls;
        this.difference = difference;
        this.states = states;
    }

    /** Returns null unless the model has two segment embeddings, which RoBERTa has not. */
    static @Nullable SegmentEmbeddings of(
            GgufFile file, ContextBindings calls, int width, int maxRows, Arena arena) {
        GgufTensor types = file.tensor("token_types.weight").orElse(null);
        if (types == null
                || types.type() != TensorType.F32
                || !types.shape().equals(List.of((long) width, 2L))) {
            return null;
        }
        float[] rows = file.data(types).toArray(JAVA_FLOAT_UNALIGNED);
        float[] difference = new float[width];
        for (int i = 0; i < width; i++) {
            difference[i] = rows[width + i] - rows[i];
        }
        return new SegmentEmbeddings(
                calls, difference, arena.allocate(JAVA_FLOAT, (long) maxRows * width));
    }

    /** Prepares for a batch in which these rows belong to a second segment. */
    void expect(BitSet rows) {
        secondSegmentRows.clear();
        secondSegmentRows.or(rows);
        applied = false;
    }

    /** False if the last batch's graph had no input tensor of the expected name and size. */
    boolean wasApplied() {
        return applied;
    }

    @Override
    public boolean onNode(long tensor, boolean isQuery, long userData) {
        if (isQuery) {
            return !applied && INPUT.matchesAt(tensor + calls.tensorNameOffset());
        }
        long bytes = calls.tensorBytes(tensor);
        long neededBytes = (long) secondSegmentRows.length() * difference.length * Float.BYTES;
        if (applied || bytes < neededBytes || bytes > states.byteSize()) {
            return true;
        }
        calls.readTensor(tensor, states, bytes);
        secondSegmentRows.stream().forEach(this::addDifference);
        calls.writeTensor(tensor, states, bytes);
        applied = true;
        return true;
    }

    private void addDifference(int row) {
        for (int i = 0; i < difference.length; i++) {
            long index = (long) row * difference.length + i;
            states.setAtIndex(
                    JAVA_FLOAT, index, states.getAtIndex(JAVA_FLOAT, index) + difference[i]);
        }
    }
}
