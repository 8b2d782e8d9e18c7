package coop.sahkar.worker.llama.sampling;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.proto.Limits;
import coop.sahkar.worker.stage.Sampling;
import java.io.ByteArrayOutputStream;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/**
 * The DRY ("don't repeat yourself") penalty, as llama.cpp defines it. If the last n tokens occurred
 * before, and n is at least the allowed length, the token that followed them there loses {@code
 * multiplier * base ^ (n - allowed length)}. A repetition cannot span a sequence breaker, and a
 * token that contains a breaker is never penalized.
 *
 * <p>llama.cpp's own sampler is not used. Its C signature differs between the supported releases,
 * and creating it detokenizes the whole vocabulary once per breaker, which would stall every
 * session of the tail at each request. This class reads only the text of recent tokens.
 */
final class DryPenalty {
    /** llama.cpp truncates breakers to this length. */
    private static final int MAX_BREAKER_BYTES = 40;

    /** Keeps logits finite, so that a token stays selectable when it is the only candidate. */
    private static final double MAX_PENALTY = 1e30;

    private final Sampling.Dry dry;
    private final IntFunction<byte[]> tokenText;

    private final Suffixes breakers = new Suffixes();

    /** A tree of the breakers' bytes from their ends, so that their number costs no time. */
    private static final class Suffixes {
        private final @Nullable Suffixes[] before = new Suffixes[256];
        private boolean isBreaker;
    }

    DryPenalty(Sampling.Dry dry, IntFunction<byte[]> tokenText) {
        this.dry = dry;
        this.tokenText = tokenText;
        for (String breaker : dry.breakers()) {
            byte[] bytes = breaker.getBytes(UTF_8);
            Suffixes node = breakers;
            for (int i = Math.min(bytes.length, MAX_BREAKER_BYTES) - 1; i >= 0; i--) {
                int value = Byte.toUnsignedInt(bytes[i]);
                Suffixes longer = Objects.requireNonNullElseGet(node.before[value], Suffixes::new);
                node.before[value] = longer;
                node = longer;
            }
            node.isBreaker = true;
        }
    }

    /** The penalty of each token that would extend a repetition at {@code position}. */
    Map<Integer, Float> penaltiesAt(int position, int[] history) {
        int start = dry.window() == 0 ? 0 : Math.max(0, position - dry.window());
        int[] matches = suffixMatches(history, start, position);
        Map<Integer, Integer> repeats = new HashMap<>();
        int longest = 0;
        for (int distance = 1; distance < matches.length; distance++) {
            int length = Math.min(matches[distance], Limits.MAX_DRY_REPEAT_TOKENS);
            if (length >= dry.allowedLength()) {
                repeats.merge(history[position - distance], length, Math::max);
                longest = Math.max(longest, length);
            }
        }
        int limit = tokensSinceBreaker(history, start, position, longest);
        Map<Integer, Float> penalties = new HashMap<>();
        repeats.forEach((token, length) -> {
            int excess = Math.min(length, limit) - dry.allowedLength();
            if (excess >= 0 && lastBreakerEnd(tokenText.apply(token)) == 0) {
                double penalty = dry.multiplier() * Math.pow(dry.base(), excess);
                penalties.put(token, (float) Math.min(penalty, MAX_PENALTY));
            }
        });
        return penalties;
    }

    /**
     * For each distance d from 1, how many tokens before {@code end} equal those before {@code end
     * - d}. This is the Z-function of the reversed tokens, and takes linear time.
     */
    private static int[] suffixMatches(int[] tokens, int start, int end) {
        int[] matches = new int[end - start];
        int last = end - 1;
        int furthest = 0; // the distance whose match reaches back furthest
        for (int distance = 1; distance < matches.length; distance++) {
            int known = furthest + matches[furthest] - distance;
            int length = known > 0 ? Math.min(known, matches[distance - furthest]) : 0;
            while (distance + length < matches.length
                    && tokens[last - length] == tokens[last - distance - length]) {
                length++;
            }
            matches[distance] = length;
            if (length > known) {
                furthest = distance;
            }
        }
        return matches;
    }

    /** How many tokens follow the one in which the last breaker ends; at most {@code max}. */
    private int tokensSinceBreaker(int[] history, int start, int end, int max) {
        if (max == 0) {
            return 0;
        }
        // A breaker that ends in the last max tokens may begin before them.
        int first = Math.max(start, end - max - MAX_BREAKER_BYTES);
        ByteArrayOutputStream recent = new ByteArrayOutputStream();
        int[] offsets = new int[end - first];
        for (int index = first; index < end; index++) {
            offsets[index - first] = recent.size();
            recent.writeBytes(tokenText.apply(history[index]));
        }
        int breakerEnd = lastBreakerEnd(recent.toByteArray());
        int count = 0;
        while (count < max && offsets[offsets.length - 1 - count] >= breakerEnd) {
            count++;
        }
        return count;
    }

    /** The offset after the breaker that ends last in a text; 0 if there is none. */
    private int lastBreakerEnd(byte[] text) {
        for (int end = text.length; end > 0; end--) {
            Suffixes node = breakers;
            for (int i = end - 1; i >= 0 && node != null; i--) {
                node = node.before[Byte.toUnsignedInt(text[i])];
                if (node != null && node.isBreaker) {
                    return end;
                }
            }
        }
        return 0;
    }
}
