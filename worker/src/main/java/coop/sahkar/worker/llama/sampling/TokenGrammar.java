package coop.sahkar.worker.llama.sampling;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.proto.grammar.Grammar;
import coop.sahkar.proto.grammar.GrammarException;
import coop.sahkar.worker.llama.sampling.GrammarParser.State;
import coop.sahkar.worker.llama.sampling.TokenTexts.Sorted;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;

/**
 * Decides which tokens a grammar allows. Its state reflects the tokens it last accepted; if a
 * call's history differs, as after a repair, it starts again and replays the tokens.
 *
 * <p>llama.cpp's grammar sampler is not used: its work grows exponentially with the nesting of
 * alternatives that begin alike, and cannot be limited or interrupted. Every method here throws
 * {@link GrammarException} once the {@link GrammarParser}'s budget is spent.
 */
public final class TokenGrammar {

    private static final String INDENTED_ROOT = "root-after-reasoning";

    /** The steps for catching up with a response, of any length, in one batch. */
    private static final int MAX_REPLAY_STEPS = 5 * GrammarParser.MAX_SAVED_STEPS;

    private final TokenTexts texts;
    private final GrammarParser parser;
    private State state;
    private int[] accepted = new int[64];
    private int count;

    private TokenGrammar(String grammar, String root, TokenTexts texts) {
        this.texts = texts;
        parser = new GrammarParser(Grammar.parse(grammar, root, name -> find(name, texts)));
        state = parser.start();
    }

    /** Parses a grammar. */
    public static TokenGrammar of(String grammar, TokenTexts texts) {
        return new TokenGrammar(grammar, Grammar.ROOT, texts);
    }

    /** Parses a grammar, and also allows the whitespace that follows reasoning. */
    static TokenGrammar afterReasoning(String grammar, TokenTexts texts) {
        String indented =
                "%s\n%s ::= [ \\t\\n]{0,%s} root\n"
                        .formatted(grammar, INDENTED_ROOT, ReasoningTracker.MAX_WHITESPACE_BYTES);
        return new TokenGrammar(indented, INDENTED_ROOT, texts);
    }

    private static int find(String name, TokenTexts texts) {
        int index =
                Collections.binarySearch(
                        texts.sorted(),
                        new Sorted(0, name.getBytes(UTF_8), 0, false),
                        Comparator.comparing(Sorted::text, Arrays::compareUnsigned));
        if (index < 0) {
            throw new GrammarException("names %s, which is no token of this model".formatted(name));
        }
        return texts.sorted().get(index).token();
    }

    /**
     * Advances the state over the tokens from {@code firstPosition} up to {@code position}.
     *
     * @return false if the grammar does not allow them
     */
    boolean advanceTo(int firstPosition, int position, int[] history) {
        int targetCount = Math.max(0, position - firstPosition);
        long lastStep = parser.steps() + MAX_REPLAY_STEPS;
        if (count > targetCount
                || (count > 0
                        && !Arrays.equals(
                                accepted,
                                0,
                                count,
                                history,
                                firstPosition,
                                firstPosition + count))) {
            state = parser.start();
            count = 0;
        }
        accepted =
                targetCount > accepted.length ? Arrays.copyOf(accepted, 2 * targetCount) : accepted;
        while (count < targetCount) {
            int token = history[firstPosition + count];
            if (!accept(token)) {
                return false;
            }
            accepted[count++] = token;
            if (parser.steps() > lastStep) {
                throw GrammarParser.tooCostly();
            }
        }
        return true;
    }

    /** Advances the state over one token; false if the grammar does not allow it. */
    public boolean accept(int token) {
        if (!allows(token)) {
            return false;
        }
        State next = parser.afterToken(state, token, texts.text(token));
        // With ignore_eos, the history goes on after an end-of-generation token.
        state = next == null || texts.endsGeneration(token) ? state : next;
        parser.onAccepted(state);
        return true;
    }

    /** True if the token may come next. */
    boolean allows(int token) {
        return texts.endsGeneration(token)
                ? state.isComplete()
                : parser.afterToken(state, token, texts.text(token)) != null;
    }

    /**
     * Returns the tokens that may come next. Tokens that begin alike share the parser's work.
     *
     * @throws GrammarException also if there is none
     */
    BitSet allowed() {
        BitSet allowed = new BitSet(texts.size());
        state.addNamedTokens(allowed, texts.size());
        List<State> path = new ArrayList<>(List.of(state)); // after each byte of the last text
        for (Sorted token : texts.sorted()) {
            byte[] text = token.text();
            if (token.shared() < path.size()) {
                path.subList(token.shared() + 1, path.size()).clear();
                extend(path, text);
                if (text.length > 0 && path.size() > text.length) {
                    allowed.set(token.token());
                }
            }
            if (token.endsGeneration()) {
                allowed.set(token.token(), state.isComplete());
            }
        }
        allowed.clear(texts.size());
        if (allowed.isEmpty()) {
            throw new GrammarException(
                    "allows no token of this model after %s tokens".formatted(count));
        }
        return allowed;
    }

    /** Follows the rest of a text, as far as the grammar allows it. */
    private void extend(List<State> path, byte[] text) {
        while (path.size() <= text.length) {
            State next =
                    parser.afterByte(path.getLast(), Byte.toUnsignedInt(text[path.size() - 1]));
            if (next == null) {
                return;
            }
            path.add(next);
        }
    }
}
