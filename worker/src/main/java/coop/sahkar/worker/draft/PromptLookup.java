package coop.sahkar.worker.draft;

import coop.sahkar.proto.Limits;
import java.util.Arrays;
import java.util.stream.IntStream;

/**
 * Guesses from what stands in a text already. Answers repeat much: code that is edited, names,
 * quotations, lists. The last tokens are looked for further up, and what followed them there may
 * follow here.
 */
final class PromptLookup {
    /** So many tokens must be the same before what followed is worth a look. */
    static final int GRAM = 3;

    /** Longer matches say no more. */
    private static final int LONGEST_MATCH = 32;

    /** Earlier places that are compared, the latest first. */
    private static final int PLACES = 8;

    /** What the caller predicts, behind the prompt's end, and then the generation's own tokens. */
    private int[] text;

    private final int own;
    private int length;

    /** By the hash of {@link #GRAM} tokens: one past where they stood last; 0 for nowhere. */
    private int[] places = new int[0];

    /** By such a place: the one before with the same hash. */
    private int[] older = new int[0];

    /** Places up to this one are in the index. */
    private int indexed = GRAM - 1;

    /**
     * @param prompt what is predicted follows it
     * @param prediction may be empty
     */
    PromptLookup(int[] prompt, int[] prediction) {
        int from = prediction.length == 0 ? prompt.length : prompt.length - LONGEST_MATCH;
        int[] end = Arrays.copyOfRange(prompt, Math.max(0, from), prompt.length);
        this.text = IntStream.concat(Arrays.stream(end), Arrays.stream(prediction)).toArray();
        this.own = text.length;
        this.length = own;
    }

    /** Guesses behind the first {@code known} tokens; what speaks for one is how many match. */
    DraftTokens behind(int[] tokens, int known) {
        append(tokens, known);
        index();
        if (length < GRAM) {
            return DraftTokens.NONE;
        }
        int match = 0;
        int from = 0;
        int place = places[slot(length)];
        for (int i = 0; i < PLACES && place > 0; i++) {
            int same = common(place);
            if (same > match) {
                match = same;
                from = place;
            }
            place = older[place];
        }
        int longest = match;
        return match < GRAM
                ? DraftTokens.NONE
                : new DraftTokens(
                        following(from),
                        IntStream.range(0, Limits.MAX_DRAFTS).map(i -> longest + i).toArray());
    }

    private void append(int[] tokens, int known) {
        int more = own + known;
        if (more > text.length) {
            text = Arrays.copyOf(text, Math.max(1 << 9, Integer.highestOneBit(more) * 2));
        }
        System.arraycopy(tokens, length - own, text, length, more - length);
        length = more;
    }

    /** What followed there; behind the end of the text, the guesses themselves go on. */
    private int[] following(int from) {
        int[] next = new int[Limits.MAX_DRAFTS];
        for (int i = 0; i < next.length; i++) {
            int at = from + i;
            next[i] = at < length ? text[at] : next[at - length];
        }
        return next;
    }

    /** How many tokens before {@code place} are those at the end. */
    private int common(int place) {
        int same = 0;
        while (same < Math.min(place, LONGEST_MATCH)
                && text[place - 1 - same] == text[length - 1 - same]) {
            same++;
        }
        return same;
    }

    /** Takes in the places that something follows. */
    private void index() {
        if (text.length > places.length) {
            places = new int[Integer.highestOneBit(text.length) * 2];
            older = new int[places.length];
            indexed = GRAM - 1;
        }
        while (indexed < length - 1) {
            indexed++;
            int slot = slot(indexed);
            older[indexed] = places[slot];
            places[slot] = indexed;
        }
    }

    private int slot(int end) {
        int hash = 0;
        for (int i = end - GRAM; i < end; i++) {
            hash = (hash ^ text[i]) * 0x9E3779B1;
        }
        return (hash >>> 7) & (places.length - 1);
    }
}
