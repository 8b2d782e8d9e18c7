package coop.sahkar.worker.encoder;

import coop.sahkar.worker.stage.Vocabulary;
import java.text.Normalizer;
import java.util.Arrays;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Turns texts into an encoder's inputs. Special tokens that are spelled out in a text stay text.
 *
 * @param maxTokens the longest input, special tokens included
 * @param doublesSeparator whether a pair is {@code <s> query </s></s> text </s>} as in RoBERTa,
 *     instead of BERT's {@code [CLS] query [SEP] text [SEP]}
 * @param stripsAccents whether to decompose characters and drop non-spacing marks, as BERT does
 * @param template the prompt that replaces both forms for a causal reranker
 */
public record EncoderTokenizer(
        Vocabulary vocabulary,
        int maxTokens,
        boolean doublesSeparator,
        boolean stripsAccents,
        @Nullable RerankTemplate template) {
    private static final Pattern ACCENTS = Pattern.compile("\\p{Mn}+");

    /**
     * One input.
     *
     * @param tokens must not be modified
     * @param secondSegment the index at which the second text of a pair starts; the token count if
     *     there is none
     */
    @SuppressWarnings("ArrayRecordComponent")
    public record Input(int[] tokens, int secondSegment) {}

    /** Returns a copy for shorter inputs, or this tokenizer for a limit of 0. */
    EncoderTokenizer limitedTo(int limit) {
        return limit <= 0 || limit >= maxTokens
                ? this
                : new EncoderTokenizer(
                        vocabulary, limit, doublesSeparator, stripsAccents, template);
    }

    /** Returns the length of an input whose text has this many tokens; 0 for a limit of 0. */
    int inputLength(int[] prefix, int textTokens) {
        return textTokens <= 0
                ? 0
                : Math.min(textTokens, maxTokens) + input(prefix, "", false).tokens().length;
    }

    /** Returns the tokens that precede each text of a query; none for an empty query. */
    int[] prefix(String query, boolean truncate) {
        if (template != null) {
            return template.prefix(query, truncate ? maxTokens / 2 : Integer.MAX_VALUE);
        }
        if (query.isEmpty()) {
            return new int[0];
        }
        int[] tokens = tokenize(query);
        if (truncate) {
            tokens = truncate(tokens, maxTokens / 2);
        }
        return doublesSeparator && tokens.length > 0
                ? IntStream.concat(IntStream.of(tokens), IntStream.of(tokens[tokens.length - 1]))
                        .toArray()
                : tokens;
    }

    /** Tokenizes a text; without {@code truncate}, the result may exceed {@link #maxTokens}. */
    Input input(int[] prefix, String text, boolean truncate) {
        if (template != null) {
            int[] prompt = template.prompt(prefix, text, truncate ? maxTokens : Integer.MAX_VALUE);
            return new Input(prompt, prompt.length);
        }
        IntStream own = IntStream.of(tokenize(text)).skip(prefix.length == 0 ? 0 : 1);
        int[] all = IntStream.concat(IntStream.of(prefix), own).toArray();
        int[] tokens = truncate ? truncate(all, maxTokens) : all;
        return new Input(tokens, prefix.length == 0 ? tokens.length : prefix.length);
    }

    private int[] tokenize(String text) {
        return vocabulary.tokenize(
                stripsAccents
                        ? ACCENTS.matcher(Normalizer.normalize(text, Normalizer.Form.NFD))
                                .replaceAll("")
                        : text,
                true,
                false);
    }

    /** Keeps the final token, since encoders are trained with a separator at the end. */
    private static int[] truncate(int[] tokens, int length) {
        if (tokens.length <= length) {
            return tokens;
        }
        int[] kept = Arrays.copyOf(tokens, Math.max(1, length));
        kept[kept.length - 1] = tokens[tokens.length - 1];
        return kept;
    }
}
