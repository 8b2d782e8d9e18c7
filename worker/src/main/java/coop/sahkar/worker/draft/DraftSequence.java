package coop.sahkar.worker.draft;

import java.util.Arrays;

/**
 * One generation's text as a draft model has it: what was said, behind it what is guessed, and how
 * much of that its KV holds. What turns out wrong is forgotten from there on. Pure.
 */
final class DraftSequence {
    private static final int UNCHANGED = Integer.MAX_VALUE;

    private int[] tokens;

    /** How sure the model was of each guess, in percent, by position. */
    private int[] signs;

    private int said;
    private int end;
    private int held;

    /** Where the rows under way begin. */
    private int taken;

    /** The first position that has changed since they were taken. */
    private int changed = UNCHANGED;

    private int ahead;

    /**
     * @param text what was said so far
     */
    DraftSequence(int[] text) {
        tokens = text.clone();
        signs = new int[text.length];
        said = text.length;
        end = said;
    }

    /** The text stands so now. Guesses that came true become part of it, and the rest stays. */
    void says(int[] text, int known) {
        int same = said;
        while (same < Math.min(known, end) && text[same] == tokens[same]) {
            same++;
        }
        if (same < known) {
            cut(same);
            room(known);
            System.arraycopy(text, same, tokens, same, known - same);
            end = known;
        }
        said = known;
    }

    /** Another text begins, of the same session: what both have in common stays in the KV. */
    void begins(int[] text) {
        int same = Arrays.mismatch(tokens, 0, end, text, 0, text.length);
        cut(same < 0 ? end : same);
        room(text.length);
        System.arraycopy(text, 0, tokens, 0, text.length);
        said = text.length;
        end = said;
    }

    private void cut(int from) {
        end = Math.min(end, from);
        held = Math.min(held, from);
        changed = Math.min(changed, from);
    }

    private void room(int needed) {
        if (needed > tokens.length) {
            int grown = Math.max(needed, tokens.length + tokens.length / 2 + 16);
            tokens = Arrays.copyOf(tokens, grown);
            signs = Arrays.copyOf(signs, grown);
        }
    }

    /** So many guesses are of use. */
    void wants(int guesses) {
        ahead = guesses;
    }

    /** Whether there is something to compute: a guess that is of use, and what it takes. */
    boolean works() {
        return end - said < ahead;
    }

    /** What is guessed behind the text. */
    DraftTokens guesses() {
        return end == said
                ? DraftTokens.NONE
                : new DraftTokens(
                        Arrays.copyOfRange(tokens, said, end),
                        Arrays.copyOfRange(signs, said, end));
    }

    /** Positions that the KV holds; what it has beyond is to be forgotten before it computes. */
    int held() {
        return held;
    }

    /** Positions there are, guesses included. */
    int end() {
        return end;
    }

    /** The tokens that are computed next, from {@link #held} on; the last one, too, once more. */
    int[] take(int most) {
        held = Math.min(held, end - 1); // its logits are needed
        taken = held;
        changed = UNCHANGED;
        return Arrays.copyOfRange(tokens, taken, Math.min(end, taken + most));
    }

    /** Those that were taken are computed, up to where the text has changed meanwhile. */
    void computed(int count) {
        held = Math.min(taken + count, changed);
    }

    /**
     * Takes in the token that follows, if all before it is computed and it is of use.
     *
     * @param sure of it, in percent
     */
    void guessed(int token, int sure) {
        if (held == end && works()) {
            room(end + 1);
            tokens[end] = token;
            signs[end] = sure;
            end++;
        }
    }

    /** The KV holds nothing of it. */
    void forget() {
        held = 0;
    }
}
