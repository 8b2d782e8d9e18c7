package coop.sahkar.worker.llama.sampling;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;
import static java.util.stream.Collectors.toSet;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.grammar.Grammar;
import coop.sahkar.proto.grammar.GrammarException;
import coop.sahkar.testing.SeededTest;
import coop.sahkar.worker.llama.sampling.GrammarParser.State;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/**
 * Random grammars with recursion, shared prefixes and ambiguity are followed exactly, and with
 * bounded work.
 */
class GrammarPropertyTest {
    private static final int RULES = 4;
    private static final int GRAMMARS = 150;
    private static final int MAX_LENGTH = 6;
    private static final List<String> TOKENS = List.of("", "a", "b", "c", "ab", "ba", "aab", "abc");
    private static final TokenTexts TEXTS =
            new TokenTexts(
                    TOKENS.size(), token -> TOKENS.get(token).getBytes(UTF_8), token -> token == 0);

    /**
     * By rule, its alternatives, in which a digit names a rule. The first one has none, so that
     * each rule matches a text.
     */
    private static List<List<String>> rules(Random random) {
        List<List<String>> rules = new ArrayList<>();
        for (int rule = 0; rule < RULES; rule++) {
            List<String> alternatives = new ArrayList<>(List.of(symbols(random, "abc")));
            String prefix = symbols(random, "abc0123");
            for (int i = random.nextInt(4); i >= 0; i--) {
                alternatives.add((random.nextBoolean() ? prefix : "") + symbols(random, "ab0123"));
            }
            rules.add(alternatives);
        }
        return rules;
    }

    private static String symbols(Random random, String from) {
        return random.ints(random.nextInt(3), 0, from.length())
                .mapToObj(i -> from.substring(i, i + 1))
                .collect(joining());
    }

    private static String gbnf(List<List<String>> rules) {
        return "root ::= r0\n"
                + IntStream.range(0, RULES)
                        .mapToObj(rule ->
                                "r"
                                        + rule
                                        + " ::= "
                                        + rules.get(rule).stream()
                                                .map(one ->
                                                        "\"\" "
                                                                + one.replaceAll("[a-c]", "\"$0\" ")
                                                                        .replaceAll("\\d", "r$0 "))
                                                .collect(joining("| "))
                                        + "\n")
                        .collect(joining());
    }

    /** Returns the short texts of the first rule, by expanding all rules until nothing is new. */
    private static Set<String> language(List<List<String>> rules) {
        List<Set<String>> texts =
                IntStream.range(0, RULES).<Set<String>>mapToObj(_ -> new HashSet<>()).toList();
        for (boolean grown = true; grown; ) {
            grown = false;
            for (int rule = 0; rule < RULES; rule++) {
                for (String alternative : rules.get(rule)) {
                    grown |= texts.get(rule).addAll(expand(alternative, texts));
                }
            }
        }
        return texts.getFirst();
    }

    private static Set<String> expand(String alternative, List<Set<String>> texts) {
        Set<String> heads = Set.of("");
        for (int symbol : alternative.chars().toArray()) {
            Set<String> tails =
                    Character.isDigit(symbol)
                            ? texts.get(symbol - '0')
                            : Set.of(Character.toString(symbol));
            heads =
                    heads.stream()
                            .flatMap(head ->
                                    tails.stream()
                                            .filter(tail ->
                                                    head.length() + tail.length() <= MAX_LENGTH)
                                            .map(head::concat))
                            .collect(toSet());
        }
        return heads;
    }

    @SeededTest(fixed = 1, campaign = 20)
    void exactlyTheGrammarsTextsAreAccepted(int seed) {
        Random random = new Random(seed);
        for (int i = 0; i < GRAMMARS; i++) {
            List<List<String>> rules = rules(random);
            Set<String> accepted = new HashSet<>();
            collect(TokenGrammar.of(gbnf(rules), TEXTS), new int[MAX_LENGTH], 0, "", accepted);
            assertThat(accepted).as(gbnf(rules)).isEqualTo(language(rules));
        }
    }

    private static void collect(
            TokenGrammar grammar, int[] history, int count, String text, Set<String> accepted) {
        assertThat(grammar.advanceTo(0, count, history)).isTrue();
        BitSet allowed = grammar.allowed();
        assertThat(allowed.stream())
                .containsExactlyElementsOf(
                        IntStream.range(0, TOKENS.size()).filter(grammar::allows).boxed().toList());
        if (allowed.get(0)) {
            accepted.add(text);
        }
        for (int letter = 1; letter <= 3 && count < MAX_LENGTH; letter++) {
            if (allowed.get(letter)) {
                history[count] = letter;
                collect(grammar, history, count + 1, text + TOKENS.get(letter), accepted);
            }
        }
    }

    /** An ambiguous grammar's work grows with the text, so many of these end with the error. */
    @SeededTest(fixed = 1, campaign = 20)
    void theWorkPerTokenIsBounded(int seed) {
        Random random = new Random(seed);
        int refused = 0;
        for (int i = 0; i < GRAMMARS / 5; i++) {
            GrammarParser parser =
                    new GrammarParser(Grammar.parse(gbnf(rules(random)), Grammar.ROOT, _ -> 0));
            int tokens = 0;
            try {
                for (State state = parser.start(); state != null && tokens < 400; tokens++) {
                    state = accept(parser, state, random);
                }
            } catch (GrammarException tooCostly) {
                refused++;
            }
            assertThat(parser.steps())
                    .isLessThanOrEqualTo(
                            GrammarParser.MAX_SAVED_STEPS
                                    + (tokens + 1L) * GrammarParser.STEPS_PER_TOKEN);
        }
        assertThat(refused).isPositive();
    }

    private static @Nullable State accept(GrammarParser parser, State state, Random random) {
        List<State> next =
                IntStream.range(1, TOKENS.size())
                        .mapToObj(token -> parser.afterToken(state, token, TEXTS.text(token)))
                        .filter(Objects::nonNull)
                        .toList();
        if (next.isEmpty()) {
            return null;
        }
        State chosen = next.get(random.nextInt(next.size()));
        parser.onAccepted(chosen);
        return chosen;
    }

    /**
     * The shape of an expression tree's schema, for which llama.cpp's work multiplies by four at
     * each level.
     */
    @Test
    void alternativesThatBeginAlikeNestDeeply() {
        String tree =
                "root ::= \"a\" root \"b\" root | \"a\" root \"bb\" root \"c\" | \"a\" root \"cb\" | \"a\" root \"cc\" | \"c\"\n";
        int depth = 500;
        int[] history = new int[depth];
        Arrays.fill(history, TOKENS.indexOf("a"));
        TokenGrammar grammar = TokenGrammar.of(tree, TEXTS);
        for (int count = 0; count <= depth; count++) {
            assertThat(grammar.advanceTo(0, count, history)).isTrue();
            assertThat(grammar.allowed().stream().mapToObj(TOKENS::get)).containsExactly("a", "c");
        }
    }
}
