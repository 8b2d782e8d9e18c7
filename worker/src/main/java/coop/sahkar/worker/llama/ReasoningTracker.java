package coop.sahkar.worker.llama;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.worker.stage.Sampling;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.OptionalInt;
import java.util.function.IntFunction;
import java.util.stream.Stream;

/**
 * Counts the tokens of each reasoning block, and names the tokens that close a block at its limit.
 * The state is a function of the tokens: if a call's history differs from the last one, as after a
 * repair or a rejected draft, the tokens are replayed.
 *
 * <pre>
 * OUTSIDE   COUNTING  a start tag, or the prompt ends inside a block
 * COUNTING  FORCING   the budget is spent, and the text ends with a whole character
 *           OUTSIDE   an end tag
 * FORCING   OUTSIDE   an end tag, or the last forced token
 * </pre>
 *
 * <p>Tags are matched as text, like the gateway's parser does. A tag that is not a special token
 * can share a token with its neighbors, and a match of token ids would miss it. Strings in this
 * class hold one byte of UTF-8 per character.
 */
final class ReasoningTracker {
    private enum State {
        OUTSIDE,
        COUNTING,
        FORCING
    }

    private final Sampling.ReasoningLimit limit;
    private final IntFunction<byte[]> tokenText;
    private final List<String> startTags;
    private final List<String> endTags;
    private final int maxTagBytes;
    private final int outputPosition;
    private final int firstPosition;

    /** The latest text since the last tag, as far as it can be part of the next one. */
    private final StringBuilder recentText = new StringBuilder();

    private int[] accepted = new int[64];
    private int acceptedCount;
    private State state = State.OUTSIDE;
    private Utf8State utf8 = Utf8State.BETWEEN_CHARACTERS;
    private int remainingTokens;
    private int forcedCount;
    private int afterLastForced;

    /**
     * Creates a tracker.
     *
     * @param outputPosition the position of the first token after the prompt
     * @param tokenText the text of a token, control tokens included
     */
    ReasoningTracker(
            Sampling.ReasoningLimit limit, int outputPosition, IntFunction<byte[]> tokenText) {
        this.limit = limit;
        this.outputPosition = outputPosition;
        this.tokenText = tokenText;
        startTags = List.of(bytesOf(limit.startTag()));
        endTags = limit.endTags().stream().map(ReasoningTracker::bytesOf).toList();
        maxTagBytes =
                Stream.concat(startTags.stream(), endTags.stream())
                        .mapToInt(String::length)
                        .max()
                        .orElseThrow();
        firstPosition = limit.openAt() > 0 ? limit.openAt() : outputPosition;
        reset();
    }

    private static String bytesOf(String text) {
        return new String(text.getBytes(UTF_8), ISO_8859_1);
    }

    private void reset() {
        acceptedCount = 0;
        afterLastForced = 0;
        recentText.setLength(0);
        state = State.OUTSIDE;
        if (limit.openAt() > 0) {
            openBlock();
            forceIfSpent();
        }
    }

    /** Advances the state over the tokens before {@code position}. */
    void advanceTo(int position, int[] history) {
        int count = Math.max(0, position - firstPosition);
        if (acceptedCount > count || (acceptedCount > 0 && !startsWithAccepted(history))) {
            reset();
        }
        accepted = count > accepted.length ? Arrays.copyOf(accepted, 2 * count) : accepted;
        while (acceptedCount < count) {
            int token = history[firstPosition + acceptedCount];
            accepted[acceptedCount++] = token;
            accept(token);
        }
    }

    private boolean startsWithAccepted(int[] history) {
        return Arrays.equals(
                accepted, 0, acceptedCount, history, firstPosition, firstPosition + acceptedCount);
    }

    /** The token that should come next; empty unless a block is at its limit. */
    OptionalInt forcedToken() {
        return state == State.FORCING
                ? OptionalInt.of(limit.forced().get(forcedCount))
                : OptionalInt.empty();
    }

    /** The position after the last forced token; 0 if none was forced. */
    int afterLastForced() {
        return afterLastForced;
    }

    private void accept(int token) {
        byte[] piece = tokenText.apply(token);
        recentText.append(new String(piece, ISO_8859_1));
        if (state == State.COUNTING) {
            remainingTokens--;
            utf8 = Objects.requireNonNullElse(utf8.after(piece), Utf8State.BETWEEN_CHARACTERS);
        } else if (state == State.FORCING) {
            acceptWhileForcing(token);
        }
        while (consume(state == State.OUTSIDE ? startTags : endTags)) {
            if (state == State.OUTSIDE) {
                openBlock();
            } else {
                state = State.OUTSIDE;
            }
        }
        recentText.delete(0, Math.max(0, recentText.length() - maxTagBytes));
        forceIfSpent();
    }

    /**
     * The token may differ from the forced one if it is in the prompt, or a grammar demanded it.
     */
    private void acceptWhileForcing(int token) {
        int nextPosition = firstPosition + acceptedCount;
        if (token == limit.forced().get(forcedCount)) {
            forcedCount++;
            afterLastForced = nextPosition;
        } else if (nextPosition <= outputPosition) {
            forcedCount = 0;
        }
        if (forcedCount == limit.forced().size()) {
            state = State.OUTSIDE;
            recentText.setLength(0);
        }
    }

    /** Removes the recent text up to the end of one of the tags; false if it has none. */
    private boolean consume(List<String> tags) {
        for (String tag : tags) {
            int index = recentText.indexOf(tag);
            if (index >= 0) {
                recentText.delete(0, index + tag.length());
                return true;
            }
        }
        return false;
    }

    private void openBlock() {
        state = State.COUNTING;
        remainingTokens = limit.tokens();
        utf8 = Utf8State.BETWEEN_CHARACTERS;
    }

    private void forceIfSpent() {
        if (state == State.COUNTING && remainingTokens <= 0 && utf8.missing() == 0) {
            state = State.FORCING;
            forcedCount = 0;
        }
    }
}
