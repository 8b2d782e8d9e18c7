package coop.sahkar.proto;

import java.util.Optional;

/**
 * Size limits for GBNF grammars received over the wire. llama.cpp parses them with native recursion
 * and expands repetitions in memory, so they are bounded here first. Syntax checking is left to
 * llama.cpp.
 */
@Internal
public final class Grammar {
    private final String text;
    private int position;
    private int depth;
    private int rules;

    private Grammar(String text) {
        this.text = text;
    }

    /**
     * Returns the violated limit as a phrase that follows "the grammar"; empty if there is none.
     */
    public static Optional<String> fault(String grammar) {
        if (grammar.length() > Limits.MAX_GRAMMAR_CHARS) {
            return Optional.of("is larger than %s characters".formatted(Limits.MAX_GRAMMAR_CHARS));
        }
        return new Grammar(grammar).scan();
    }

    private Optional<String> scan() {
        while (position < text.length()) {
            char c = text.charAt(position++);
            switch (c) {
                case '"' -> skipTo('"');
                case '[' -> skipTo(']');
                case '(' -> depth++;
                case ')' -> depth--;
                case '=' -> rules++;
                case '{' -> {
                    if (!hasBoundedRepeats()) {
                        return Optional.of(
                                "repeats a part more than %s times"
                                        .formatted(Limits.MAX_GRAMMAR_REPEATS));
                    }
                }
                case '#' -> {
                    return Optional.of("has a comment");
                }
                default -> {}
            }
            if (depth > Limits.MAX_GRAMMAR_DEPTH || rules > Limits.MAX_GRAMMAR_RULES) {
                return Optional.of("has too many rules, or too deeply nested groups");
            }
        }
        return Optional.empty();
    }

    private void skipTo(char end) {
        while (position < text.length() && text.charAt(position) != end) {
            position += text.charAt(position) == '\\' ? 2 : 1;
        }
        position++;
    }

    /**
     * Whether both bounds of {@code {2,5}} are within the limit. The opening brace is already
     * consumed.
     */
    private boolean hasBoundedRepeats() {
        int number = 0;
        while (position < text.length() && text.charAt(position) != '}') {
            char c = text.charAt(position++);
            if (c >= '0' && c <= '9') {
                number = 10 * number + c - '0';
            } else {
                number = 0;
            }
            if (number > Limits.MAX_GRAMMAR_REPEATS) {
                return false;
            }
        }
        return true;
    }
}
