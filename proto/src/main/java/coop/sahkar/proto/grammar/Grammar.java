package coop.sahkar.proto.grammar;

import coop.sahkar.proto.Internal;
import coop.sahkar.proto.Limits;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.ToIntFunction;

/**
 * Parses a GBNF grammar within the {@link Limits}, in time linear in its length. Comments are not
 * accepted; the gateway strips them.
 */
@Internal
public final class Grammar {

    /** The name of the start rule. */
    public static final String ROOT = "root";

    private static final int END = -1;

    /** Distinct ranges of characters, and the parts of their encodings. */
    private static final int MAX_RANGES = 64 * 1024;

    private final String text;
    private final int maxRules;
    private final ToIntFunction<String> tokenIds;
    private final Map<String, Expression> rules = new LinkedHashMap<>();
    private final Utf8Ranges utf8 = new Utf8Ranges();
    private int position;
    private int definitions;
    private int totalRepeats;

    private Grammar(String text, int maxRules, ToIntFunction<String> tokenIds) {
        this.text = text;
        this.maxRules = maxRules;
        this.tokenIds = tokenIds;
    }

    /**
     * Returns a syntax error or a violated limit, as a phrase that follows "the grammar"; empty if
     * there is none. Rules may be undefined, since a head adds those of its call syntax.
     */
    public static Optional<String> fault(String grammar) {
        return fault(grammar, Limits.MAX_GRAMMAR_CHARS, Limits.MAX_GRAMMAR_RULES);
    }

    /** Like {@link #fault(String)}, with the higher limits of a grammar for tool calls. */
    public static Optional<String> faultWithTools(String grammar) {
        return fault(grammar, Limits.MAX_TOOLS_GRAMMAR_CHARS, Limits.MAX_TOOLS_GRAMMAR_RULES);
    }

    private static Optional<String> fault(String grammar, int maxChars, int maxRules) {
        if (grammar.length() > maxChars) {
            return Optional.of("is larger than %s characters; simplify it".formatted(maxChars));
        }
        try {
            new Grammar(grammar, maxRules, name -> 0).readRules();
            return Optional.empty();
        } catch (GrammarException e) {
            return Optional.ofNullable(e.getMessage());
        }
    }

    /**
     * Returns the start rule of a grammar whose size has been checked.
     *
     * @param tokenIds finds the token that a grammar names by its text, such as {@code <think>}
     * @throws GrammarException if the syntax is wrong or a rule is undefined
     */
    public static Expression parse(String grammar, String root, ToIntFunction<String> tokenIds) {
        Grammar parser = new Grammar(grammar, Integer.MAX_VALUE, tokenIds);
        parser.readRules();
        Expression start = parser.rules.get(root);
        if (start == null) {
            throw new GrammarException("must have a rule named " + root);
        }
        parser.rules.forEach((name, rule) -> {
            if (rule.parts().isEmpty()) {
                throw new GrammarException("refers to the undefined rule " + name);
            }
        });
        return start;
    }

    /** A later definition of a rule replaces an earlier one. */
    private void readRules() {
        for (skipSpace(true); peek() != END; skipSpace(true)) {
            Expression rule = readRuleName();
            skipSpace(false);
            expect("::=");
            rule.define(readAlternatives(0));
            if (peek() != END && !take("\n") && !take("\r")) {
                throw unexpected("the end of the line");
            }
            if (++definitions > maxRules) {
                throw new GrammarException(
                        "has more than %s rules; simplify it".formatted(maxRules));
            }
        }
    }

    private Expression readRuleName() {
        int start = position;
        while (isNameCharacter(peek())) {
            position++;
        }
        if (position == start) {
            throw unexpected("the name of a rule");
        }
        return rules.computeIfAbsent(
                text.substring(start, position),
                name -> new Expression(Expression.Kind.CHOICE, List.of(), 0, 0));
    }

    private static boolean isNameCharacter(int c) {
        return c == '-' || (c < 0x80 && Character.isLetterOrDigit(c));
    }

    /** A line break ends a rule, except within parentheses and before an alternative. */
    private Expression readAlternatives(int depth) {
        if (depth > Limits.MAX_GRAMMAR_DEPTH) {
            throw new GrammarException(
                    "nests groups more than %s deep; simplify it"
                            .formatted(Limits.MAX_GRAMMAR_DEPTH));
        }
        List<Expression> alternatives = new ArrayList<>();
        do {
            List<Expression> sequence = new ArrayList<>();
            skipSpace(true);
            while (isNameCharacter(peek()) || "\"[.(<!".indexOf(peek()) >= 0) {
                sequence.add(readRepetitions(readTerm(depth), depth > 0));
            }
            alternatives.add(Expression.sequence(sequence));
        } while (take("|"));
        return Expression.choice(alternatives);
    }

    private Expression readTerm(int depth) {
        if (take("\"")) {
            List<Expression> characters = new ArrayList<>();
            while (!take("\"")) {
                int c = readCharacter();
                characters.add(Expression.choice(encode(c, c)));
            }
            return Expression.sequence(characters);
        }
        if (take("(")) {
            Expression group = readAlternatives(depth + 1);
            expect(")");
            return group;
        }
        if (take(".")) {
            return Expression.choice(encode(0, Character.MAX_CODE_POINT));
        }
        if (take("[")) {
            return readCharacterClass();
        }
        return isNameCharacter(peek()) ? readRuleName() : readToken();
    }

    private Expression readCharacterClass() {
        boolean negated = take("^");
        List<int[]> ranges = new ArrayList<>();
        while (!take("]")) {
            int first = readCharacter();
            int last = !text.startsWith("-]", position) && take("-") ? readCharacter() : first;
            if (first <= last) {
                ranges.add(new int[] {first, last});
            }
        }
        ranges.sort(Comparator.comparingInt(range -> range[0]));
        List<Expression> alternatives = new ArrayList<>();
        int next = 0; // the first code point after the ranges so far
        for (int[] range : ranges) {
            alternatives.addAll(
                    negated
                            ? encode(next, range[0] - 1)
                            : encode(Math.max(next, range[0]), range[1]));
            next = Math.max(next, range[1] + 1);
        }
        if (negated) {
            alternatives.addAll(encode(next, Character.MAX_CODE_POINT));
        }
        return Expression.choice(alternatives);
    }

    private List<Expression> encode(int first, int last) {
        if (utf8.size() > MAX_RANGES) {
            throw new GrammarException("has too many different characters; simplify it");
        }
        return utf8.of(first, last);
    }

    private int readCharacter() {
        if (peek() == END) {
            throw new GrammarException("has an unmatched bracket or quotation mark");
        }
        if (!take("\\")) {
            int c = text.codePointAt(position);
            position += Character.charCount(c);
            return c;
        }
        int escape = peek();
        if ("xuUtrn\\\"[]-".indexOf(escape) < 0) {
            throw unexpected("a known escape sequence");
        }
        position++;
        return switch (escape) {
            case 'x' -> readHexadecimal(2);
            case 'u' -> readHexadecimal(4);
            case 'U' -> readHexadecimal(8);
            case 't' -> '\t';
            case 'r' -> '\r';
            case 'n' -> '\n';
            default -> escape;
        };
    }

    /** Values beyond Unicode match nothing, but may end a range. */
    private int readHexadecimal(int digits) {
        int value = 0;
        for (int i = 0; i < digits; i++) {
            int digit = Character.digit(peek(), 16);
            if (digit < 0) {
                throw unexpected("a hexadecimal digit");
            }
            value = Math.min(16 * value + digit, Character.MAX_CODE_POINT + 1);
            position++;
        }
        return value;
    }

    /** Reads {@code <[123]>} or {@code <think>}, which an exclamation mark negates. */
    private Expression readToken() {
        Expression.Kind kind = take("!") ? Expression.Kind.OTHER_TOKEN : Expression.Kind.TOKEN;
        int start = position;
        expect("<");
        int id;
        if (take("[")) {
            id = readNumber();
            expect("]>");
        } else {
            position = text.indexOf('>', position) + 1;
            if (position == 0) {
                throw new GrammarException("has an unmatched bracket");
            }
            id = tokenIds.applyAsInt(text.substring(start, position));
        }
        return new Expression(kind, List.of(), id, id);
    }

    private Expression readRepetitions(Expression term, boolean inGroup) {
        Expression repeated = term;
        while (true) {
            skipSpace(inGroup);
            if (take("*")) {
                repeated = repeat(repeated, 0, Expression.UNBOUNDED);
            } else if (take("+")) {
                repeated = repeat(repeated, 1, Expression.UNBOUNDED);
            } else if (take("?")) {
                repeated = repeat(repeated, 0, 1);
            } else if (take("{")) {
                repeated = readBounds(repeated, inGroup);
            } else {
                return repeated;
            }
        }
    }

    /** Reads the rest of {@code {2}}, {@code {2,}} or {@code {2,5}}. */
    private Expression readBounds(Expression repeated, boolean inGroup) {
        skipSpace(inGroup);
        int min = readNumber();
        int max = min;
        skipSpace(inGroup);
        if (take(",")) {
            skipSpace(inGroup);
            max = peek() == '}' ? Expression.UNBOUNDED : readNumber();
            skipSpace(inGroup);
        }
        expect("}");
        int largest = max == Expression.UNBOUNDED ? min : Math.max(min, max);
        if (largest > Limits.MAX_GRAMMAR_REPEATS) {
            throw new GrammarException(
                    "repeats a part more than %s times; simplify it"
                            .formatted(Limits.MAX_GRAMMAR_REPEATS));
        }
        totalRepeats += largest;
        if (totalRepeats > Limits.MAX_GRAMMAR_TOTAL_REPEATS) {
            throw new GrammarException("has too many repetitions; simplify it");
        }
        if (min > max) {
            throw new GrammarException("has a repetition whose minimum is above its maximum");
        }
        return repeat(repeated, min, max);
    }

    private static Expression repeat(Expression part, int min, int max) {
        return new Expression(Expression.Kind.REPETITION, List.of(part), min, max);
    }

    private int readNumber() {
        int start = position;
        long value = 0;
        for (; peek() >= '0' && peek() <= '9'; position++) {
            value = Math.min(10 * value + peek() - '0', Expression.UNBOUNDED - 1);
        }
        if (position == start) {
            throw unexpected("a number");
        }
        return (int) value;
    }

    private void skipSpace(boolean lineBreaks) {
        while ((lineBreaks ? " \t\r\n" : " \t").indexOf(peek()) >= 0) {
            position++;
        }
    }

    private int peek() {
        return position < text.length() ? text.charAt(position) : END;
    }

    private boolean take(String expected) {
        boolean found = text.startsWith(expected, position);
        position += found ? expected.length() : 0;
        return found;
    }

    private void expect(String expected) {
        if (!take(expected)) {
            throw unexpected('"' + expected + '"');
        }
    }

    private GrammarException unexpected(String expected) {
        if (peek() == '#') {
            return new GrammarException("has a comment");
        }
        long line = 1 + text.chars().limit(position).filter(c -> c == '\n').count();
        int column = position - text.lastIndexOf('\n', position - 1);
        return new GrammarException(
                "lacks %s at line %s, column %s".formatted(expected, line, column));
    }
}
