package coop.sahkar.worker.llama.sampling;

import com.google.common.base.Suppliers;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.function.IntFunction;
import java.util.function.IntPredicate;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/** The texts of a model's tokens, control tokens included. All samplers of a stage share them. */
public final class TokenTexts {

    /**
     * A token in the order of the texts.
     *
     * @param shared how many bytes begin both its text and that of the token before it
     */
    @SuppressWarnings("ArrayRecordComponent") // never compared or changed
    record Sorted(int token, byte[] text, int shared, boolean endsGeneration) {}

    private final int size;
    private final IntFunction<byte[]> text;
    private final IntPredicate endsGeneration;
    private final Supplier<List<Sorted>> sorted = Suppliers.memoize(this::sort);

    /**
     * Reads no text yet.
     *
     * @param endsGeneration true for the model's end-of-generation tokens
     */
    public TokenTexts(int size, IntFunction<byte[]> text, IntPredicate endsGeneration) {
        this.size = size;
        this.text = text;
        this.endsGeneration = endsGeneration;
    }

    int size() {
        return size;
    }

    byte[] text(int token) {
        return text.apply(token);
    }

    boolean endsGeneration(int token) {
        return endsGeneration.test(token);
    }

    /** All tokens by their texts, which is a prefix tree in depth-first order. */
    List<Sorted> sorted() {
        return sorted.get();
    }

    private List<Sorted> sort() {
        Sorted[] tokens =
                IntStream.range(0, size)
                        .mapToObj(id -> new Sorted(id, text(id), 0, endsGeneration(id)))
                        .toArray(Sorted[]::new);
        Arrays.sort(tokens, Comparator.comparing(Sorted::text, Arrays::compareUnsigned));
        for (int i = 1; i < size; i++) {
            byte[] bytes = tokens[i].text();
            int shared = Arrays.mismatch(tokens[i - 1].text(), bytes);
            tokens[i] =
                    new Sorted(
                            tokens[i].token(),
                            bytes,
                            shared < 0 ? bytes.length : shared,
                            tokens[i].endsGeneration());
        }
        return List.of(tokens);
    }
}
