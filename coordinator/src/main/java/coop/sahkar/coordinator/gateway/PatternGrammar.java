package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.Limits;
import java.util.ArrayList;
import java.util.List;

/**
 * Makes a grammar of a regular expression, for a text within a JSON string. Taken are characters
 * and their escapes, classes, groups, alternatives, repetitions, and {@code ^} and {@code $} at the
 * ends; what looks around, looks back or names Unicode's properties is refused.
 */
final class PatternGrammar {
    /** Of texts whose length has no end. */
    private static final int ENDLESS = Integer.MAX_VALUE;

    private static final String DIGITS = "09";
    private static final String WORD = "09AZaz__";
    private static final String BLANKS = "  \t\t\n\n\r\r";

    /**
     * Part of an expression.
     *
     * @param grammar GBNF
     * @param least characters that it has at least
     * @param most characters that it has at most
     * @param each the character that it repeats; empty if it does nothing else
     */
    record Part(String grammar, int least, int most, String each) {
        Part(String grammar, int least, int most) {
            this(grammar, least, most, "");
        }
    }

    private final String pattern;
    private final String at;
    private int next;
    private int depth;

    /** What stands one behind the other outside all groups; empty if there are alternatives. */
    private List<Part> steps = List.of();

    /** The character that was read last; -1 if it was a set of them. */
    private int first;

    private PatternGrammar(String pattern, String at) {
        this.pattern = pattern;
        this.at = at;
    }

    /**
     * A grammar for texts that hold what an expression finds. Of the lengths that it allows it
     * takes those within bounds where one repeated character makes all the difference.
     *
     * @param shortest characters that a text should have at least
     * @param longest characters that it should have at most; negative for any number
     * @param at the expression's place in the request
     * @throws InvalidRequestException if it is none, or cannot be had
     */
    static Part of(String pattern, int shortest, int longest, String at) {
        boolean begins = pattern.startsWith("^");
        boolean ends = ends(pattern);
        String inner =
                pattern.substring(
                        begins ? 1 : 0,
                        Math.max(begins ? 1 : 0, pattern.length() - (ends ? 1 : 0)));
        PatternGrammar reader = new PatternGrammar(inner, at);
        Part read = reader.alternatives();
        if (reader.next < inner.length()) {
            throw reader.refused("has a bracket too many");
        }
        String any = CharSet.range(0x20, 0x7E).grammar() + "*";
        return begins && ends
                ? reader.within(read, shortest, longest)
                : new Part(
                        (begins ? "" : any + " ")
                                + "("
                                + read.grammar
                                + ")"
                                + (ends ? "" : " " + any),
                        read.least,
                        ENDLESS);
    }

    /**
     * A grammar for a text that an expression describes from its beginning to its end, and that
     * stands by itself.
     */
    static String ofText(String pattern, String at) {
        String whole = (pattern.startsWith("^") ? "" : "^") + pattern + (ends(pattern) ? "" : "$");
        return CharSet.unquoted(of(whole, 0, -1, at).grammar);
    }

    private static boolean ends(String pattern) {
        return pattern.matches("(?s)(.*[^\\\\])?(\\\\\\\\)*\\$");
    }

    private Part within(Part read, int shortest, int longest) {
        List<Part> free = steps.stream().filter(one -> one.least != one.most).toList();
        if (free.size() != 1 || free.getFirst().each.isEmpty()) {
            return read;
        }
        Part one = free.getFirst();
        int others = read.least - one.least;
        int from = Math.max(one.least, shortest - others);
        int to = longest < 0 ? one.most : Math.min(one.most, longest - others);
        if (to < from || from > Limits.MAX_GRAMMAR_REPEATS) {
            return read;
        }
        List<String> all = new ArrayList<>();
        for (Part step : steps) {
            all.add(step.equals(one) ? times(one.each, from, to) : step.grammar);
        }
        return new Part(
                String.join(" ", all), others + from, to == ENDLESS ? ENDLESS : others + to);
    }

    private static String times(String one, int from, int to) {
        return StringFormats.ofLength("(" + one + ")", from, to == ENDLESS ? -1 : to);
    }

    private InvalidRequestException refused(String why) {
        return new InvalidRequestException(at, "%s %s; that is not supported.".formatted(at, why));
    }

    private Part alternatives() {
        if (++depth > Limits.MAX_GRAMMAR_DEPTH / 2) {
            throw refused("nests too deep");
        }
        Part first = sequence();
        List<String> all = new ArrayList<>(List.of(first.grammar));
        int least = first.least;
        int most = first.most;
        while (next < pattern.length() && pattern.charAt(next) == '|') {
            next++;
            Part other = sequence();
            all.add(other.grammar);
            least = Math.min(least, other.least);
            most = Math.max(most, other.most);
            steps = List.of();
        }
        depth--;
        return new Part(String.join(" | ", all), least, most);
    }

    private Part sequence() {
        List<Part> all = new ArrayList<>();
        int least = 0;
        int most = 0;
        while (next < pattern.length() && "|)".indexOf(pattern.charAt(next)) < 0) {
            Part part = repeated(atom());
            all.add(part);
            least = (int) Math.min(ENDLESS, (long) least + part.least);
            most = (int) Math.min(ENDLESS, (long) most + part.most);
        }
        steps = all; // of groups within it no more: they are read before it ends
        String grammar = String.join(" ", all.stream().map(Part::grammar).toList());
        return new Part(all.isEmpty() ? "\"\"" : grammar, least, most);
    }

    private Part atom() {
        char unit = pattern.charAt(next++);
        return switch (unit) {
            case '(' -> group();
            case '[' -> one(charClass());
            case '.' -> one(CharSet.of("\n\n\r\r").not());
            case '\\' -> one(escape());
            case '^', '$' -> throw refused("has an anchor within it");
            case '*', '+', '?' -> throw refused("repeats nothing");
            default -> {
                int whole = pattern.codePointAt(next - 1);
                next += Character.charCount(whole) - 1;
                yield one(CharSet.range(whole, whole));
            }
        };
    }

    private Part one(CharSet set) {
        String grammar = set.isEmpty() ? "()" : set.grammar();
        if (grammar.equals("()")) {
            throw refused("asks for a character that no text here has");
        }
        return new Part(grammar, 1, 1);
    }

    private Part group() {
        if (pattern.startsWith("?", next)) {
            int name = pattern.indexOf('>', next);
            boolean named =
                    pattern.startsWith("?<", next)
                            && !pattern.startsWith("?<=", next)
                            && !pattern.startsWith("?<!", next);
            if (pattern.startsWith("?:", next)) {
                next += 2;
            } else if (named && name > 0) {
                next = name + 1;
            } else {
                throw refused("looks around");
            }
        }
        Part inner = alternatives();
        if (next >= pattern.length()) {
            throw refused("lacks a bracket");
        }
        next++;
        return new Part("(" + inner.grammar + ")", inner.least, inner.most);
    }

    private Part repeated(Part part) {
        if (next >= pattern.length()) {
            return part;
        }
        int from = 1;
        int to = 1;
        switch (pattern.charAt(next)) {
            case '*' -> {
                from = 0;
                to = ENDLESS;
            }
            case '+' -> to = ENDLESS;
            case '?' -> from = 0;
            case '{' -> {
                int end = pattern.indexOf('}', next);
                String[] bounds =
                        pattern.substring(next + 1, Math.max(next + 1, end)).split(",", -1);
                from = bound(bounds[0]);
                to = bounds.length == 1 ? from : bounds[1].isEmpty() ? ENDLESS : bound(bounds[1]);
                next = end;
            }
            default -> {
                return part;
            }
        }
        next++;
        if (next < pattern.length() && "?+".indexOf(pattern.charAt(next)) >= 0) {
            next++; // how eager it is changes nothing of what it finds
        }
        if (to == ENDLESS && part.least == 0) {
            throw refused("repeats without end what may be nothing");
        }
        if (to < from) {
            throw refused("has bounds in the wrong order");
        }
        boolean single = part.least == 1 && part.most == 1;
        if (from > Limits.MAX_GRAMMAR_REPEATS
                || (to != ENDLESS && to > Limits.MAX_GRAMMAR_REPEATS && !single)) {
            throw refused(
                    "repeats a part more than %d times".formatted(Limits.MAX_GRAMMAR_REPEATS));
        }
        return new Part(
                times(part.grammar, from, to),
                product(part.least, from),
                product(part.most, to),
                single ? part.grammar : "");
    }

    private static int product(int length, int times) {
        return (int) Math.min(ENDLESS, (long) length * times);
    }

    private int bound(String digits) {
        if (!digits.matches("[0-9]{1,7}")) {
            throw refused("has bounds that are no numbers");
        }
        return Integer.parseInt(digits);
    }

    private CharSet charClass() {
        boolean not = pattern.startsWith("^", next);
        next += not ? 1 : 0;
        CharSet all = CharSet.of("");
        while (next < pattern.length() && pattern.charAt(next) != ']') {
            CharSet one = member();
            boolean range =
                    pattern.startsWith("-", next)
                            && next + 1 < pattern.length()
                            && pattern.charAt(next + 1) != ']';
            if (range && first >= 0) {
                int from = first;
                next++;
                member();
                if (first < from) {
                    throw refused("has a range in the wrong order");
                }
                one = CharSet.range(from, first);
            }
            all = all.and(one);
        }
        if (next >= pattern.length()) {
            throw refused("lacks a bracket");
        }
        next++;
        return not ? all.not() : all;
    }

    private CharSet member() {
        int unit = pattern.codePointAt(Math.min(next, pattern.length() - 1));
        next += Character.charCount(unit);
        if (unit == '\\') {
            return escape();
        }
        first = unit;
        return CharSet.range(unit, unit);
    }

    private CharSet escape() {
        if (next >= pattern.length()) {
            throw refused("ends within an escape");
        }
        char unit = pattern.charAt(next++);
        first = -1;
        return switch (unit) {
            case 'd' -> CharSet.of(DIGITS);
            case 'w' -> CharSet.of(WORD);
            case 's' -> CharSet.of(BLANKS);
            case 'D' -> CharSet.of(DIGITS).not();
            case 'W' -> CharSet.of(WORD).not();
            case 'S' -> CharSet.of(BLANKS).not();
            case 'n' -> single('\n');
            case 'r' -> single('\r');
            case 't' -> single('\t');
            case 'x' -> single(code(2));
            case 'u' -> single(code(4));
            default -> {
                if (Character.isLetterOrDigit(unit)) {
                    throw refused("has the escape \\" + unit);
                }
                yield single(unit);
            }
        };
    }

    private CharSet single(int unit) {
        first = unit;
        return CharSet.range(unit, unit);
    }

    private int code(int digits) {
        int end = Math.min(pattern.length(), next + digits);
        String code = pattern.substring(next, end);
        if (!code.matches("[0-9a-fA-F]{" + digits + "}")) {
            throw refused("has half an escape");
        }
        next = end;
        return Integer.parseInt(code, 16);
    }
}
