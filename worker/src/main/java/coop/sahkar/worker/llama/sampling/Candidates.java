package coop.sahkar.worker.llama.sampling;

import static java.lang.foreign.MemoryLayout.PathElement.groupElement;
import static java.lang.foreign.MemoryLayout.paddingLayout;
import static java.lang.foreign.MemoryLayout.structLayout;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BOOLEAN;
import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import coop.sahkar.worker.stage.GumbelNoise;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.StructLayout;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.function.IntPredicate;

/**
 * A {@code llama_token_data_array}: the candidate tokens that samplers filter. All samplers of a
 * stage share one instance, because they run sequentially on its thread.
 */
public final class Candidates {
    private static final StructLayout TOKEN =
            structLayout(
                    JAVA_INT.withName("id"),
                    JAVA_FLOAT.withName("logit"),
                    JAVA_FLOAT.withName("p"));

    private static final StructLayout ARRAY =
            structLayout(
                    ADDRESS.withName("data"),
                    JAVA_LONG.withName("size"),
                    JAVA_LONG.withName("selected"),
                    JAVA_BOOLEAN.withName("sorted"),
                    paddingLayout(7));

    private static final long TOKEN_BYTES = TOKEN.byteSize();
    private static final long ID = TOKEN.byteOffset(groupElement("id"));
    private static final long LOGIT = TOKEN.byteOffset(groupElement("logit"));
    private static final long PROBABILITY = TOKEN.byteOffset(groupElement("p"));
    private static final long DATA = ARRAY.byteOffset(groupElement("data"));
    private static final long SIZE = ARRAY.byteOffset(groupElement("size"));
    private static final long SELECTED = ARRAY.byteOffset(groupElement("selected"));
    private static final long SORTED = ARRAY.byteOffset(groupElement("sorted"));

    private final int vocabularySize;
    private final MemorySegment array;
    private final MemorySegment tokens;
    private final long[] byId;

    /** Logits on the heap, where loops over them are fast and compile to little code. */
    private final float[] values;

    public Candidates(int vocabularySize, Arena arena) {
        this.vocabularySize = vocabularySize;
        array = arena.allocate(ARRAY);
        tokens = arena.allocate(vocabularySize * TOKEN_BYTES, 16);
        byId = new long[vocabularySize];
        values = new float[vocabularySize];
    }

    int vocabularySize() {
        return vocabularySize;
    }

    /** The C struct, for samplers. */
    MemorySegment array() {
        return array;
    }

    /**
     * Makes the tokens that pass the prefilter candidates, in id order.
     *
     * @param adjusted tokens that will be biased, penalized or banned: they always pass, and do not
     *     count for the prefilter
     * @return false if a logit is NaN or positive infinity, or none is finite
     */
    boolean fill(MemorySegment logits, Prefilter prefilter, BitSet adjusted) {
        MemorySegment.copy(logits, JAVA_FLOAT, 0, values, 0, vocabularySize);
        PriorityQueue<Float> highest = new PriorityQueue<>();
        float ranked = Float.NEGATIVE_INFINITY;
        float max = Float.NEGATIVE_INFINITY;
        int count = 0;
        int nextAdjusted = nextOrEnd(adjusted, 0);
        for (int id = skipBelow(ranked, 0, nextAdjusted);
                id < vocabularySize;
                id = skipBelow(ranked - prefilter.gap(), id + 1, nextAdjusted)) {
            float logit = values[id];
            put(count++, id, logit);
            max = Math.max(max, logit);
            if (id == nextAdjusted) {
                nextAdjusted = nextOrEnd(adjusted, id + 1);
            } else if (logit > ranked) {
                highest.add(logit);
                if (highest.size() > prefilter.rank()) {
                    highest.remove();
                }
                ranked = highest.size() == prefilter.rank() ? highest.element() : ranked;
            }
        }
        reset(count);
        return Float.isFinite(max);
    }

    private int nextOrEnd(BitSet ids, int from) {
        int next = ids.nextSetBit(from);
        return next < 0 ? vocabularySize : Math.min(next, vocabularySize);
    }

    /** The first id whose logit is NaN or at least {@code threshold}; {@code end} if none is. */
    private int skipBelow(float threshold, int from, int end) {
        int id = from;
        while (id < end && values[id] < threshold) {
            id++;
        }
        return id;
    }

    /** Makes one token the only candidate. */
    void fillSingle(int id) {
        put(0, id, 0);
        reset(1);
    }

    private void put(int index, int id, float logit) {
        long offset = index * TOKEN_BYTES;
        tokens.set(JAVA_INT, offset + ID, id);
        tokens.set(JAVA_FLOAT, offset + LOGIT, logit);
        tokens.set(JAVA_FLOAT, offset + PROBABILITY, 0f);
    }

    private void reset(int count) {
        array.set(ADDRESS, DATA, tokens);
        array.set(JAVA_LONG, SIZE, count);
        array.set(JAVA_LONG, SELECTED, -1);
        array.set(JAVA_BOOLEAN, SORTED, false);
    }

    /** Removes candidates whose logit is negative infinity and returns how many remain. */
    int dropImpossible() {
        MemorySegment data = data();
        return retain(data, i -> logit(data, i) > Float.NEGATIVE_INFINITY);
    }

    /**
     * Keeps only these tokens.
     *
     * @throws IllegalStateException if the model rules out all of them
     */
    void keep(BitSet allowed) {
        MemorySegment data = data();
        if (retain(data, i -> allowed.get(id(data, i)) && logit(data, i) > Float.NEGATIVE_INFINITY)
                == 0) {
            throw new IllegalStateException(
                    "the model rules out every token that the grammar allows");
        }
    }

    /** Removes these tokens, unless no candidate would remain. */
    void ban(BitSet banned) {
        if (!banned.isEmpty()) {
            ban(banned::get);
        }
    }

    /** Removes the tokens that pass this test, unless no candidate would remain. */
    void ban(IntPredicate banned) {
        MemorySegment data = data();
        int size = size();
        if (retain(data, i -> !banned.test(id(data, i))) == 0) {
            array.set(JAVA_LONG, SIZE, size); // nothing was moved
        }
    }

    /** Removes the tokens whose logit is more than {@code gap} below the highest. */
    void keepWithin(double gap) {
        MemorySegment data = data();
        double lowest = maxLogit() - gap;
        retain(data, i -> logit(data, i) >= lowest);
    }

    /** The probability of the likeliest candidate. */
    double maxProbability() {
        MemorySegment data = data();
        int size = size();
        double max = maxLogit();
        double sum = 0;
        for (int i = 0; i < size; i++) {
            sum += Math.exp(logit(data, i) - max);
        }
        return 1 / sum;
    }

    /** Subtracts from the logits of some tokens. */
    void penalize(Map<Integer, Float> penalties) {
        if (penalties.isEmpty()) {
            return;
        }
        BitSet penalized = new BitSet();
        penalties.keySet().forEach(penalized::set);
        MemorySegment data = data();
        int size = size();
        for (int i = 0; i < size; i++) {
            int id = id(data, i);
            if (penalized.get(id)) {
                float logit = logit(data, i) - penalties.getOrDefault(id, 0f);
                data.set(JAVA_FLOAT, i * TOKEN_BYTES + LOGIT, logit);
            }
        }
        array.set(JAVA_BOOLEAN, SORTED, false);
    }

    private float maxLogit() {
        MemorySegment data = data();
        int size = size();
        float max = Float.NEGATIVE_INFINITY;
        for (int i = 0; i < size; i++) {
            max = Math.max(max, logit(data, i));
        }
        return max;
    }

    /** Keeps the candidates whose index passes the test, in order, and returns their number. */
    private int retain(MemorySegment data, IntPredicate test) {
        int size = size();
        int kept = 0;
        for (int i = 0; i < size; i++) {
            if (test.test(i)) {
                data.set(JAVA_INT, kept * TOKEN_BYTES + ID, id(data, i));
                data.set(JAVA_FLOAT, kept * TOKEN_BYTES + LOGIT, logit(data, i));
                kept++;
            }
        }
        array.set(JAVA_LONG, SIZE, kept);
        return kept;
    }

    private static int id(MemorySegment data, int index) {
        return data.get(JAVA_INT, index * TOKEN_BYTES + ID);
    }

    private static float logit(MemorySegment data, int index) {
        return data.get(JAVA_FLOAT, index * TOKEN_BYTES + LOGIT);
    }

    /** The token with the highest logit; ties go to the lowest id. */
    int argmax() {
        MemorySegment data = data();
        int size = size();
        int best = Integer.MAX_VALUE;
        float bestLogit = Float.NEGATIVE_INFINITY;
        for (int i = 0; i < size; i++) {
            int id = id(data, i);
            float logit = logit(data, i);
            if (logit > bestLogit || (logit == bestLogit && id < best)) {
                best = id;
                bestLogit = logit;
            }
        }
        return best;
    }

    /**
     * Samples a candidate by probability. Candidates are visited in id order, which depends neither
     * on how a sampler sorted ties nor on rounding differences in the logits.
     *
     * @param uniform a number in {@code [0, 1)}; the same number selects the same token
     */
    int sample(double uniform) {
        MemorySegment data = data();
        int size = size();
        for (int i = 0; i < size; i++) {
            byId[i] = ((long) id(data, i) << Integer.SIZE) | i;
        }
        Arrays.sort(byId, 0, size);
        for (int i = 0; i < size; i++) {
            values[i] = logit(data, (int) byId[i]);
        }
        int index = Math.max(0, Softmax.sample(values, size, maxLogit(), 1, uniform));
        return (int) (byId[index] >>> Integer.SIZE);
    }

    /** Samples a candidate by probability; ties go to the lowest id. */
    int sample(GumbelNoise noise) {
        MemorySegment data = data();
        int best = argmax();
        double bestScore = maxLogit() + noise.of(best);
        for (int i = size() - 1; i >= 0; i--) {
            int id = id(data, i);
            if (logit(data, i) + noise.bound(id) >= bestScore) {
                double score = logit(data, i) + noise.of(id);
                if (score > bestScore || (score == bestScore && id < best)) {
                    best = id;
                    bestScore = score;
                }
            }
        }
        return best;
    }

    /**
     * Prepares to sample also from the tokens that the last {@link #fill} prefiltered.
     *
     * @param adjusted as for that call; those that are no longer candidates have been banned
     */
    void mergeIntoVocabulary(BitSet adjusted) {
        for (int id = nextOrEnd(adjusted, 0);
                id < vocabularySize;
                id = nextOrEnd(adjusted, id + 1)) {
            values[id] = Float.NEGATIVE_INFINITY;
        }
        MemorySegment data = data();
        for (int i = size() - 1; i >= 0; i--) {
            values[id(data, i)] = logit(data, i);
        }
    }

    /** Samples after {@link #mergeIntoVocabulary}. */
    int sampleVocabulary(float temperature, GumbelNoise noise) {
        int best = argmax();
        double bestScore = values[best] / temperature + noise.of(best);
        for (int id = 0; id < vocabularySize; id++) {
            float logit = values[id] / temperature;
            if (logit + noise.bound(id) > bestScore && logit + noise.of(id) > bestScore) {
                best = id;
                bestScore = logit + noise.of(id);
            }
        }
        return best;
    }

    int sampleVocabulary(float temperature, double uniform) {
        int id = Softmax.sample(values, vocabularySize, maxLogit(), temperature, uniform);
        return id < 0 ? argmax() : id;
    }

    int size() {
        return (int) array.get(JAVA_LONG, SIZE);
    }

    /** The array of remaining candidates; a sampler may have relocated it. */
    private MemorySegment data() {
        return array.get(ADDRESS, DATA).reinterpret(size() * TOKEN_BYTES);
    }
}
