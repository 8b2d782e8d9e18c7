package coop.sahkar.worker.draft;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.worker.stage.Vocabulary;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.IntStream;

/**
 * The texts of a vocabulary's tokens. A text is a string with one ISO 8859-1 character per byte,
 * since a token may hold a part of a UTF-8 sequence.
 */
final class Pieces {
    static final int NONE = -1;

    /** Longer tokens are not looked up. */
    private static final int MAX_PIECE_BYTES = 48;

    private final Vocabulary vocabulary;
    private final String[] texts;
    private final Map<String, Integer> tokens;

    Pieces(Vocabulary vocabulary) {
        this.vocabulary = vocabulary;
        this.texts = new String[vocabulary.size()];
        this.tokens = HashMap.newHashMap(texts.length);
        for (int token = 0; token < texts.length; token++) {
            texts[token] = new String(vocabulary.piece(token), ISO_8859_1);
            tokens.put(texts[token], token); // SentencePiece lists its byte fallback first
        }
    }

    Vocabulary vocabulary() {
        return vocabulary;
    }

    /** Empty for a control token, and for the placeholder of an image row. */
    String text(int token) {
        return token >= 0 && token < texts.length ? texts[token] : "";
    }

    /**
     * Returns the longest token with at least {@code minBytes} that starts a text, or {@link
     * #NONE}.
     */
    int longestPrefix(String text, int minBytes) {
        for (int end = Math.min(text.length(), MAX_PIECE_BYTES); end >= minBytes; end--) {
            Integer token = tokens.get(text.substring(0, end));
            if (token != null) {
                return token;
            }
        }
        return NONE;
    }

    /**
     * Tokenizes a text that follows other text. Bytes outside a whole character get the longest
     * tokens.
     */
    int[] tokenize(String text) {
        IntStream.Builder result = IntStream.builder();
        ByteBuffer bytes = ByteBuffer.wrap(text.getBytes(ISO_8859_1));
        CharBuffer characters = CharBuffer.allocate(text.length());
        while (bytes.hasRemaining()) {
            UTF_8.newDecoder().decode(bytes, characters.clear(), true);
            if (characters.position() > 0) {
                IntStream.of(vocabulary.tokenizeContinuation(characters.flip().toString(), false))
                        .forEach(result);
            } else {
                int from = bytes.position();
                int token =
                        longestPrefix(
                                text.substring(
                                        from, Math.min(text.length(), from + MAX_PIECE_BYTES)),
                                1);
                bytes.position(from + (token == NONE ? 1 : texts[token].length()));
                if (token != NONE) {
                    result.add(token);
                }
            }
        }
        return result.build().toArray();
    }
}
