package coop.sahkar.worker.external;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.worker.stage.Vocabulary;
import java.io.ByteArrayOutputStream;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;

/** Converts between tokens and the text of engines that take or return no ids. Thread-safe. */
final class TextCodec {
    private final Vocabulary vocabulary;

    /** By their bytes, one per character. A later id replaces SentencePiece's byte token. */
    private final Map<String, Integer> tokens = new HashMap<>();

    private final int maxPieceBytes;
    private final int[] bos;

    /** SentencePiece adds a space to the text at the start, and after each special token. */
    private final boolean addsSpace;

    TextCodec(Vocabulary vocabulary) {
        this.vocabulary = vocabulary;
        for (int token = 0; token < vocabulary.size(); token++) {
            tokens.put(new String(vocabulary.pieceWithSpecial(token), ISO_8859_1), token);
        }
        maxPieceBytes = tokens.keySet().stream().mapToInt(String::length).max().orElse(0);
        bos = vocabulary.tokenize("", true, false);
        addsSpace = vocabulary.piece(vocabulary.tokenize("a", false, false)[0])[0] == ' ';
    }

    /** The text of a prompt, without the BOS token and the spaces that the engine adds. */
    String text(int[] prompt) {
        int first = bos.length > 0 && prompt[0] == bos[0] ? 1 : 0;
        ByteArrayOutputStream text = new ByteArrayOutputStream();
        for (int i = first; i < prompt.length; i++) {
            byte[] piece = vocabulary.pieceWithSpecial(prompt[i]);
            boolean added =
                    addsSpace
                            && piece.length > 0
                            && piece[0] == ' '
                            && (i == first || isMarker(prompt[i - 1]));
            text.write(piece, added ? 1 : 0, piece.length - (added ? 1 : 0));
        }
        return text.toString(UTF_8);
    }

    /**
     * False if the engine would find other markers in the text than the prompt has, as when a user
     * has typed the text of one.
     */
    boolean keepsMarkers(int[] prompt, String text) {
        return Arrays.equals(markers(prompt), markers(vocabulary.tokenize(text, true, true)));
    }

    private int[] markers(int[] prompt) {
        return IntStream.of(prompt).filter(this::isMarker).toArray();
    }

    private boolean isMarker(int token) {
        return vocabulary.markers().id(new String(vocabulary.pieceWithSpecial(token), UTF_8))
                == token;
    }

    /**
     * Returns tokens with exactly these bytes, each as long as possible; empty if there are none.
     * An engine sends one token at a time, unless that would split a character.
     */
    Optional<int[]> tokens(byte[] reply) {
        String bytes = new String(reply, ISO_8859_1);
        IntStream.Builder found = IntStream.builder();
        int start = 0;
        while (start < bytes.length()) {
            int end = Math.min(bytes.length(), start + maxPieceBytes);
            while (end > start && !tokens.containsKey(bytes.substring(start, end))) {
                end--;
            }
            Integer token = tokens.get(bytes.substring(start, end));
            if (end == start || token == null) {
                return Optional.empty();
            }
            found.add(token);
            start = end;
        }
        return Optional.of(found.build().toArray());
    }
}
