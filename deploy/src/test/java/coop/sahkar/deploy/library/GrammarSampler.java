package coop.sahkar.deploy.library;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;

/** Generates texts of a GBNF grammar, with a bias towards the first and last of every choice. */
final class GrammarSampler {
    /** How often an unbounded repetition may exceed its minimum. */
    private static final int MAX_EXTRA_REPEATS = 3;

    /** Beyond this length, a text takes the shortest way to its end. */
    private static final int SOFT_LIMIT_CHARS = 3000;

    private static final int SOFT_LIMIT_DEPTH = 120;
    private static final int ENDLESS = 1_000_000;

    private sealed interface Node {}

    private record Literal(String text) implements Node {}

    private record Chars(List<int[]> ranges) implements Node {}

    private record Reference(String rule) implements Node {}

    private record Sequence(List<Node> items) implements Node {}

    private record Choice(List<Node> alternatives) implements Node {}

    private record Repeat(Node item, int min, int max) implements Node {}

    private final Map<String, Node> rules = new HashMap<>();

    /** Per rule, the fewest nested rules in which it can end. */
    private final Map<String, Integer> heights = new HashMap<>();

    private String line = "";
    private int offset;

    GrammarSampler(String grammar) {
        for (String rule : grammar.split("\n", -1)) {
            if (!rule.isEmpty()) {
                line = rule;
                offset = rule.indexOf(" ::= ") + " ::= ".length();
                rules.put(rule.substring(0, rule.indexOf(' ')), choice());
            }
        }
        Map<String, Integer> before;
        do {
            before = new HashMap<>(heights);
            rules.forEach((name, body) -> heights.put(name, height(body)));
        } while (!before.equals(heights));
        if (heights.containsValue(ENDLESS)) {
            throw new IllegalArgumentException("A rule never ends:\n" + grammar);
        }
    }

    String sample(Random random) {
        StringBuilder text = new StringBuilder();
        write(new Reference("root"), text, random, random.nextInt(4), 0);
        return text.toString();
    }

    private void write(Node node, StringBuilder text, Random random, int bias, int depth) {
        boolean finish = text.length() > SOFT_LIMIT_CHARS || depth > SOFT_LIMIT_DEPTH;
        switch (node) {
            case Literal(String literal) -> text.append(literal);
            case Chars(List<int[]> ranges) -> {
                int[] range = ranges.get(pick(0, ranges.size() - 1, random, bias));
                text.appendCodePoint(pick(range[0], range[1], random, bias));
            }
            case Reference(String rule) ->
                    write(Objects.requireNonNull(rules.get(rule)), text, random, bias, depth + 1);
            case Sequence(List<Node> items) ->
                    items.forEach(item -> write(item, text, random, bias, depth));
            case Choice(List<Node> all) -> {
                List<Node> allowed =
                        finish
                                ? all.stream().filter(each -> height(each) == height(node)).toList()
                                : all;
                write(allowed.get(random.nextInt(allowed.size())), text, random, bias, depth);
            }
            case Repeat(Node item, int min, int max) -> {
                for (int i = finish ? min : pick(min, max, random, bias); i > 0; i--) {
                    write(item, text, random, bias, depth);
                }
            }
        }
    }

    /** Bias 0 mostly picks the lowest value, 1 mostly the highest, and any other picks freely. */
    private static int pick(int low, int high, Random random, int bias) {
        return switch (bias < 2 && random.nextInt(10) > 0 ? bias : random.nextInt(4)) {
            case 0 -> low;
            case 1 -> high;
            default -> random.nextInt(low, high + 1);
        };
    }

    private int height(Node node) {
        return switch (node) {
            case Literal _, Chars _ -> 0;
            case Reference(String rule) ->
                    Math.min(ENDLESS, heights.getOrDefault(rule, ENDLESS) + 1);
            case Sequence(List<Node> items) ->
                    items.stream().mapToInt(this::height).max().orElse(0);
            case Choice(List<Node> all) -> all.stream().mapToInt(this::height).min().orElseThrow();
            case Repeat repeat -> repeat.min() == 0 ? 0 : height(repeat.item());
        };
    }

    private Node choice() {
        List<Node> alternatives = new ArrayList<>();
        List<Node> items = new ArrayList<>();
        while (offset < line.length() && !skip(')')) {
            if (skip('|')) {
                alternatives.add(new Sequence(items));
                items = new ArrayList<>();
            } else if (!skip(' ')) {
                items.add(repeated(atom()));
            }
        }
        alternatives.add(new Sequence(items));
        return new Choice(alternatives);
    }

    private Node atom() {
        if (skip('(')) {
            return choice();
        }
        if (skip('[')) {
            return chars();
        }
        StringBuilder text = new StringBuilder();
        if (skip('"')) {
            while (!skip('"')) {
                text.appendCodePoint(character());
            }
            return new Literal(text.toString());
        }
        do {
            text.append(line.charAt(offset++));
        } while (offset < line.length() && Character.isLetterOrDigit(line.charAt(offset)));
        return new Reference(text.toString());
    }

    private Node repeated(Node item) {
        if (skip('?')) {
            return new Repeat(item, 0, 1);
        }
        if (skip('*')) {
            return new Repeat(item, 0, MAX_EXTRA_REPEATS);
        }
        if (!skip('{')) {
            return item;
        }
        int end = line.indexOf('}', offset);
        String[] bounds = line.substring(offset, end).split(",", -1);
        offset = end + 1;
        int min = Integer.parseInt(bounds[0]);
        String max = bounds[bounds.length - 1];
        return new Repeat(
                item, min, max.isEmpty() ? min + MAX_EXTRA_REPEATS : Integer.parseInt(max));
    }

    private Node chars() {
        boolean negated = skip('^');
        List<int[]> ranges = new ArrayList<>();
        while (!skip(']')) {
            int from = character();
            boolean range = !line.startsWith("-]", offset) && skip('-');
            ranges.add(new int[] {from, range ? character() : from});
        }
        if (!negated) {
            return new Chars(ranges);
        }
        // UTF-8 cannot encode surrogates.
        ranges.add(new int[] {Character.MIN_SURROGATE, Character.MAX_SURROGATE});
        ranges.add(new int[] {Character.MAX_CODE_POINT + 1, Character.MAX_CODE_POINT + 1});
        ranges.sort((a, b) -> Integer.compare(a[0], b[0]));
        List<int[]> gaps = new ArrayList<>();
        int next = 0;
        for (int[] range : ranges) {
            if (next < range[0]) {
                gaps.add(new int[] {next, range[0] - 1});
            }
            next = Math.max(next, range[1] + 1);
        }
        return new Chars(gaps);
    }

    private int character() {
        boolean escaped = skip('\\');
        int c = line.codePointAt(offset);
        offset += Character.charCount(c);
        if (!escaped || (c != 'x' && c != 'U')) {
            return c;
        }
        int start = offset;
        offset += c == 'x' ? 2 : 8;
        return Integer.parseInt(line, start, offset, 16);
    }

    private boolean skip(char c) {
        boolean found = offset < line.length() && line.charAt(offset) == c;
        offset += found ? 1 : 0;
        return found;
    }
}
