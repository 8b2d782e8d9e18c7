package coop.sahkar.worker.stage;

import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;

/** The model's tokenizer, as used by the head. Thread-safe. */
public interface Vocabulary {
    int size();

    /**
     * Tokenizes text.
     *
     * @param addSpecial whether to prepend the BOS token if the model expects one
     * @param parseSpecial whether to parse the text form of control tokens, as chat templates write
     *     it
     */
    int[] tokenize(String text, boolean addSpecial, boolean parseSpecial);

    /**
     * Tokenizes text that follows other text. SentencePiece would prepend a space, which goes to a
     * padding character instead.
     */
    default int[] tokenizeContinuation(String text, boolean parseSpecial) {
        String noncharacter = "\uFDD0";
        int[] padding = tokenize(noncharacter, false, false);
        byte[] first = padding.length == 0 ? new byte[0] : piece(padding[0]);
        if (first.length > 0 && first[0] == ' ') {
            int[] padded = tokenize(noncharacter + text, false, parseSpecial);
            if (Arrays.equals(Arrays.copyOf(padded, padding.length), padding)) {
                return Arrays.copyOfRange(padded, padding.length, padded.length);
            }
        }
        return tokenize(text, false, parseSpecial);
    }

    /** Returns a token's bytes, which may be a partial UTF-8 sequence; empty for control tokens. */
    byte[] piece(int token);

    /** Like {@link #piece}, but renders control tokens in the text form that chat templates use. */
    default byte[] pieceWithSpecial(int token) {
        return piece(token);
    }

    /** The special tokens that give a chat its structure, of any token type. */
    default Markers markers() {
        return Markers.NONE;
    }

    boolean isEndOfGeneration(int token);

    /** Lists the tokens that end a generation. */
    default List<Integer> endTokens() {
        return IntStream.range(0, size()).filter(this::isEndOfGeneration).boxed().toList();
    }
}
