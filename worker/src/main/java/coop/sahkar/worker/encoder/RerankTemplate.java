package coop.sahkar.worker.encoder;

import coop.sahkar.worker.stage.Vocabulary;
import java.util.Arrays;
import java.util.stream.IntStream;

/**
 * The prompt of a causal reranker: three literals around a query and a document. Only the literals
 * may have special tokens, so each part is tokenized by itself. The white space next to a text is
 * tokenized with that text, as it would be in the whole prompt.
 */
public final class RerankTemplate {
    private final Vocabulary vocabulary;
    private final Literal start;
    private final Literal middle;
    private final Literal end;

    /** A part of the template, without the white space that belongs to the texts around it. */
    @SuppressWarnings("ArrayRecordComponent")
    private record Literal(String before, int[] tokens, String after) {}

    /**
     * Tokenizes the literals.
     *
     * @param start the text before the query
     * @param middle the text between the query and the document
     * @param end the text after the document
     */
    public RerankTemplate(Vocabulary vocabulary, String start, String middle, String end) {
        this.vocabulary = vocabulary;
        this.start = literal(start, false, true);
        this.middle = literal(middle, true, true);
        this.end = literal(end, true, false);
    }

    private Literal literal(String text, boolean followsText, boolean precedesText) {
        String rest = followsText ? text.stripLeading() : text;
        int length = rest.length() - (precedesText && rest.endsWith(" ") ? 1 : 0);
        return new Literal(
                text.substring(0, text.length() - rest.length()),
                vocabulary.tokenize(rest.substring(0, length), false, true),
                rest.substring(length));
    }

    /** Returns the tokens up to the document, with the query shortened to stay within a length. */
    int[] prefix(String query, int maxTokens) {
        return join(start.tokens, start.after + query + middle.before, middle.tokens, maxTokens);
    }

    /** Returns the whole prompt, with the document shortened to stay within a length. */
    int[] prompt(int[] prefix, String document, int maxTokens) {
        return join(prefix, middle.after + document + end.before, end.tokens, maxTokens);
    }

    private int[] join(int[] first, String text, int[] last, int maxTokens) {
        int[] tokens = vocabulary.tokenize(text, false, false);
        int kept = Math.clamp((long) maxTokens - first.length - last.length, 0, tokens.length);
        return IntStream.concat(
                        IntStream.concat(Arrays.stream(first), Arrays.stream(tokens, 0, kept)),
                        Arrays.stream(last))
                .toArray();
    }
}
