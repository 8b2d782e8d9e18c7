package coop.sahkar.coordinator.gateway.grammar;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.proto.Limits;
import java.util.ArrayList;
import java.util.List;

/**
 * Converts a regular expression into a GBNF grammar for the contents of a JSON string. Supports
 * literals, escapes, character classes, groups, alternation, quantifiers, and {@code ^} and {@code
 * $} at the ends. Lookaround, backreferences and Unicode properties are rejected.
 */
public final class PatternGrammar {
    /** The maximum length of a part that has no limit. */
    private static final int UNBOUNDED = Integer.MAX_VALUE;

    private static final String DIGITS = "09";
    private static final String WORD = "09AZaz__";
    private static final String WHITESPACE = "  \t\t\n\n\r\r";

    /**
     * A converted part of the expression.
     *
     * @param grammar its GBNF
     * @param minLength its minimum length in characters
     * @param maxLength its maximum length in characters
     * @param repeatedChar the character that it repeats; empty unless it is a single repeated
     *     character
     */
    record Part(String grammar, int minLength, int maxLength, String repeatedChar) {
        Part(String grammar, int minLength, int maxLength) {
            this(grammar, minLength, maxLength, "");
        }
    }

    private final String pattern;
    private final String path;
    private int offset;
    private int depth;

    /** The sequence of parts outside all groups; empty if the top level has alternatives. */
    private List<Part> topLevelParts = List.of();

    /** The character parsed last; -1 if it was a class such as {@code \d}. */
    private int lastChar;

    private PatternGrammar(String pattern, String path) {
        this.pattern = pattern;
        this.path = path;
    }

    /**
     * Returns a grammar for strings that contain a match. The length limits are enforced only if a
     * single repeated character accounts for all variation in length.
     *
     * @param wantedMin the desired minimum length
     * @param wantedMax the desired maximum length; negative for none
     * @param path the expression's path in the request
     * @throws InvalidRequestException if the expression is invalid or unsupported
     */
    static Part of(String pattern, int wantedMin, int wantedMax, String path) {
        boolean anchoredStart = pattern.startsWith("^");
        boolean anchoredEnd = hasEndAnchor(pattern);
        String inner =
                pattern.substring(
                        anchoredStart ? 1 : 0,
                        Math.max(anchoredStart ? 1 : 0, pattern.length() - (anchoredEnd ? 1 : 0)));
        PatternGrammar parser = new PatternGrammar(inner, path);
        Part parsed = parser.alternatives();
        if (parser.offset < inner.length()) {
            throw parser.unsupported("has an unmatched closing bracket");
        }
        String any = CharSet.range(0x20, 0x7E).grammar() + "*";
        return anchoredStart && anchoredEnd
                ? parser.fitLength(parsed, wantedMin, wantedMax)
                : new Part(
                        (anchoredStart ? "" : any + " ")
                                + "("
                                + parsed.grammar
                                + ")"
                                + (anchoredEnd ? "" : " " + any),
                        parsed.minLength,
                        UNBOUNDED);
    }

    /** Returns a grammar for raw text, outside JSON, that matches the expression in full. */
    public static String ofText(String pattern, String path) {
        String anchored =
                (pattern.startsWith("^") ? "" : "^") + pattern + (hasEndAnchor(pattern) ? "" : "$");
        return CharSet.unquoted(of(anchored, 0, -1, path).grammar);
    }

    private static boolean hasEndAnchor(String pattern) {
        return pattern.matches("(?s)(.*[^\\\\])?(\\\\\\\\)*\\$");
    }

    private Part fitLength(Part parsed, int wantedMin, int wantedMax) {
        List<Part> variable =
                topLevelParts.stream().filter(part -> part.minLength != part.maxLength).toList();
        if (variable.size() != 1 || variable.getFirst().repeatedChar.isEmpty()) {
            return parsed;
        }
        Part part = variable.getFirst();
        int fixedLength = parsed.minLength - part.minLength;
        int from = Math.max(part.minLength, wantedMin - fixedLength);
        int to = wantedMax < 0 ? part.maxLength : Math.min(part.maxLength, wantedMax - fixedLength);
        if (to < from || from > Limits.MAX_GRAMMAR_REPEATS) {
            return parsed;
        }
        List<String> all = new ArrayList<>();
        for (Part step : topLevelParts) {
            all.add(step.equals(part) ? repeat(part.repeatedChar, from, to) : step.grammar);
        }
        return new Part(
                String.join(" ", all),
                fixedLength + from,
                to == UNBOUNDED ? UNBOUNDED : fixedLength + to);
    }

    private static String repeat(String grammar, int from, int to) {
        return StringFormats.repeat("(" + grammar + ")", from, to == UNBOUNDED ? -1 : to);
    }

    private InvalidRequestException unsupported(String reason) {
        return new InvalidRequestException(
                path, "%s %s; that is not supported.".formatted(path, reason));
    }

    private Part alternatives() {
        if (++depth > Limits.MAX_GRAMMAR_DEPTH / 2) {
            throw unsupported("nests too deep");
        }
        Part first = sequence();
        List<String> all = new ArrayList<>(List.of(first.grammar));
        int minLength = first.minLength;
        int maxLength = first.maxLength;
        while (offset < pattern.length() && pattern.charAt(offset) == '|') {
            offset++;
            Part other = sequence();
            all.add(other.grammar);
            minLength = Math.min(minLength, other.minLength);
            maxLength = Math.max(maxLength, other.maxLength);
            topLevelParts = List.of();
        }
        depth--;
        return new Part(String.join(" | ", all), minLength, maxLength);
    }

    private Part sequence() {
        List<Part> all = new ArrayList<>();
        int minLength = 0;
        int maxLength = 0;
        while (offset < pattern.length() && "|)".indexOf(pattern.charAt(offset)) < 0) {
            Part part = applyQuantifier(atom());
            all.add(part);
            minLength = (int) Math.min(UNBOUNDED, (long) minLength + part.minLength);
            maxLength = (int) Math.min(UNBOUNDED, (long) maxLength + part.maxLength);
        }
        topLevelParts =
                all; // the outermost sequence ends last, so it overwrites those of its groups
        String grammar = String.join(" ", all.stream().map(Part::grammar).toList());
        return new Part(all.isEmpty() ? "\"\"" : grammar, minLength, maxLength);
    }

    private Part atom() {
        char c = pattern.charAt(offset++);
        return switch (c) {
            case '(' -> group();
            case '[' -> charPart(charClass());
            case '.' -> charPart(CharSet.of("\n\n\r\r").complement());
            case '\\' -> charPart(escape());
            case '^', '$' -> throw unsupported("has an anchor in the middle");
            case '*', '+', '?' -> throw unsupported("has a quantifier with nothing to repeat");
            default -> {
                int codePoint = pattern.codePointAt(offset - 1);
                offset += Character.charCount(codePoint) - 1;
                yield charPart(CharSet.range(codePoint, codePoint));
            }
        };
    }

    private Part charPart(CharSet set) {
        String grammar = set.isEmpty() ? "()" : set.grammar();
        if (grammar.equals("()")) {
            throw unsupported("requires a character that cannot be generated");
        }
        return new Part(grammar, 1, 1);
    }

    private Part group() {
        if (pattern.startsWith("?", offset)) {
            int name = pattern.indexOf('>', offset);
            boolean named =
                    pattern.startsWith("?<", offset)
                            && !pattern.startsWith("?<=", offset)
                            && !pattern.startsWith("?<!", offset);
            if (pattern.startsWith("?:", offset)) {
                offset += 2;
            } else if (named && name > 0) {
                offset = name + 1;
            } else {
                throw unsupported("uses lookaround");
            }
        }
        Part inner = alternatives();
        if (offset >= pattern.length()) {
            throw unsupported("has an unclosed bracket");
        }
        offset++;
        return new Part("(" + inner.grammar + ")", inner.minLength, inner.maxLength);
    }

    private Part applyQuantifier(Part part) {
        if (offset >= pattern.length()) {
            return part;
        }
        int from = 1;
        int to = 1;
        switch (pattern.charAt(offset)) {
            case '*' -> {
                from = 0;
                to = UNBOUNDED;
            }
            case '+' -> to = UNBOUNDED;
            case '?' -> from = 0;
            case '{' -> {
                int end = pattern.indexOf('}', offset);
                String[] bounds =
                        pattern.substring(offset + 1, Math.max(offset + 1, end)).split(",", -1);
                from = parseBound(bounds[0]);
                to =
                        bounds.length == 1
                                ? from
                                : bounds[1].isEmpty() ? UNBOUNDED : parseBound(bounds[1]);
                offset = end;
            }
            default -> {
                return part;
            }
        }
        offset++;
        if (offset < pattern.length() && "?+".indexOf(pattern.charAt(offset)) >= 0) {
            offset++; // lazy and possessive quantifiers are treated as greedy
        }
        if (to == UNBOUNDED && part.minLength == 0) {
            throw unsupported("has an unbounded repetition of a part that may be empty");
        }
        if (to < from) {
            throw unsupported("has bounds in the wrong order");
        }
        boolean single = part.minLength == 1 && part.maxLength == 1;
        if (from > Limits.MAX_GRAMMAR_REPEATS
                || (to != UNBOUNDED && to > Limits.MAX_GRAMMAR_REPEATS && !single)) {
            throw unsupported(
                    "repeats a part more than %d times".formatted(Limits.MAX_GRAMMAR_REPEATS));
        }
        return new Part(
                repeat(part.grammar, from, to),
                product(part.minLength, from),
                product(part.maxLength, to),
                single ? part.grammar : "");
    }

    private static int product(int length, int times) {
        return (int) Math.min(UNBOUNDED, (long) length * times);
    }

    private int parseBound(String digits) {
        if (!digits.matches("[0-9]{1,7}")) {
            throw unsupported("has non-numeric repetition bounds");
        }
        return Integer.parseInt(digits);
    }

    private CharSet charClass() {
        boolean negated = pattern.startsWith("^", offset);
        offset += negated ? 1 : 0;
        CharSet all = CharSet.of("");
        while (offset < pattern.length() && pattern.charAt(offset) != ']') {
            CharSet item = classMember();
            boolean range =
                    pattern.startsWith("-", offset)
                            && offset + 1 < pattern.length()
                            && pattern.charAt(offset + 1) != ']';
            if (range && lastChar >= 0) {
                int from = lastChar;
                offset++;
                classMember();
                if (lastChar < from) {
                    throw unsupported("has a range in the wrong order");
                }
                item = CharSet.range(from, lastChar);
            }
            all = all.union(item);
        }
        if (offset >= pattern.length()) {
            throw unsupported("has an unclosed bracket");
        }
        offset++;
        return negated ? all.complement() : all;
    }

    private CharSet classMember() {
        int c = pattern.codePointAt(Math.min(offset, pattern.length() - 1));
        offset += Character.charCount(c);
        if (c == '\\') {
            return escape();
        }
        lastChar = c;
        return CharSet.range(c, c);
    }

    private CharSet escape() {
        if (offset >= pattern.length()) {
            throw unsupported("ends within an escape");
        }
        char c = pattern.charAt(offset++);
        lastChar = -1;
        return switch (c) {
            case 'd' -> CharSet.of(DIGITS);
            case 'w' -> CharSet.of(WORD);
            case 's' -> CharSet.of(WHITESPACE);
            case 'D' -> CharSet.of(DIGITS).complement();
            case 'W' -> CharSet.of(WORD).complement();
            case 'S' -> CharSet.of(WHITESPACE).complement();
            case 'n' -> single('\n');
            case 'r' -> single('\r');
            case 't' -> single('\t');
            case 'x' -> single(parseHex(2));
            case 'u' -> single(parseHex(4));
            default -> {
                if (Character.isLetterOrDigit(c)) {
                    throw unsupported("has the escape \\" + c);
                }
                yield single(c);
            }
        };
    }

    private CharSet single(int c) {
        lastChar = c;
        return CharSet.range(c, c);
    }

    private int parseHex(int digits) {
        int end = Math.min(pattern.length(), offset + digits);
        String hex = pattern.substring(offset, end);
        if (!hex.matches("[0-9a-fA-F]{" + digits + "}")) {
            throw unsupported("has an incomplete escape");
        }
        offset = end;
        return Integer.parseInt(hex, 16);
    }
}
