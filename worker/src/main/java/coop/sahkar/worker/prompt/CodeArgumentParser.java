package coop.sahkar.worker.prompt;

import java.util.List;
import java.util.regex.Pattern;

/**
 * Converts one tool call's arguments from source code syntax to JSON: {@code a='x', b=[1, None]} or
 * {@code a:<|"|>x<|"|>,b:{c:true}}. Input arrives incrementally, without the opening bracket.
 */
final class CodeArgumentParser {
    private static final List<String> QUOTES = List.of("<|\"|>", "'", "\"");
    private static final Pattern NUMBER =
            Pattern.compile("-?(?:0|[1-9]\\d*)(?:\\.\\d+)?(?:[eE][+-]?\\d+)?");

    private final StringBuilder word = new StringBuilder();

    /** The closing quote of the current string; empty outside strings. */
    private String quote = "";

    private int depth = 1;

    /** Converts a single value to JSON; the result is unspecified for invalid input. */
    static String valueToJson(String value) {
        StringBuilder output = new StringBuilder();
        new CodeArgumentParser().read(new StringBuilder(value + ")"), output);
        return output.isEmpty() ? "" : output.substring(0, output.length() - 1);
    }

    /**
     * Consumes as much input as possible.
     *
     * @param pending the pending input; consumed characters are removed
     * @param output receives the JSON, including the closing brace
     * @return whether the arguments are complete
     */
    boolean read(StringBuilder pending, StringBuilder output) {
        int index = 0;
        int consumed = 1;
        while (consumed > 0 && depth > 0 && index < pending.length()) {
            consumed =
                    quote.isEmpty()
                            ? readOutsideString(pending, index, output)
                            : readString(pending, index, output);
            index += consumed;
        }
        pending.delete(0, index);
        return depth == 0;
    }

    /** Returns the number of characters consumed; 0 if more input is needed. */
    private int readOutsideString(StringBuilder pending, int index, StringBuilder output) {
        for (String delimiter : QUOTES) {
            if (mayStartWith(pending, index, delimiter)) {
                if (pending.length() - index < delimiter.length()) {
                    return 0;
                }
                quote = delimiter;
                output.append('"');
                return delimiter.length();
            }
        }
        char next = pending.charAt(index);
        switch (next) {
            case ':', '=' -> {
                String key = takeWord();
                output.append(key.isEmpty() ? "" : TemplateValues.json(key)).append(": ");
            }
            case ',' -> output.append(literal()).append(", ");
            case '(', '[', '{' -> {
                output.append(next == '(' ? '[' : next);
                depth++;
            }
            case ')', ']', '}' -> {
                output.append(literal());
                depth--;
                output.append(depth == 0 ? '}' : next == ')' ? ']' : next);
            }
            default -> word.append(next);
        }
        return 1;
    }

    private int readString(StringBuilder pending, int index, StringBuilder output) {
        boolean escapes = quote.length() == 1;
        int runEnd = index;
        while (runEnd < pending.length()
                && !(escapes && pending.charAt(runEnd) == '\\')
                && !mayStartWith(pending, runEnd, quote)) {
            runEnd++;
        }
        if (runEnd > index) {
            output.append(TemplateValues.escape(pending.substring(index, runEnd)));
            return runEnd - index;
        }
        return mayStartWith(pending, index, quote)
                ? readClosingQuote(pending, index, output)
                : readEscape(pending, index, output);
    }

    /** Closes a string, unless the quote is an apostrophe inside a word. */
    private int readClosingQuote(StringBuilder pending, int index, StringBuilder output) {
        int length = quote.length();
        int needed = length == 1 ? 2 : length;
        if (pending.length() - index < needed) {
            return 0;
        }
        if (length == 1 && Character.isLetterOrDigit(pending.charAt(index + 1))) {
            output.append(TemplateValues.escape(quote));
        } else {
            output.append('"');
            quote = "";
        }
        return length;
    }

    private static int readEscape(StringBuilder pending, int index, StringBuilder output) {
        if (index + 1 == pending.length()) {
            return 0;
        }
        char escaped = pending.charAt(index + 1);
        output.append(
                switch (escaped) {
                    case '\'' -> "'";
                    case '"', '\\', '/', 'b', 'f', 'n', 'r', 't', 'u' -> "\\" + escaped;
                    default -> TemplateValues.escape("\\" + escaped);
                });
        return 2;
    }

    /** True if the input at this index matches the delimiter, as far as it has arrived. */
    private static boolean mayStartWith(StringBuilder pending, int index, String delimiter) {
        int length = Math.min(delimiter.length(), pending.length() - index);
        return delimiter.startsWith(pending.substring(index, index + length));
    }

    private String takeWord() {
        String token = word.toString().strip();
        word.setLength(0);
        return token;
    }

    private String literal() {
        String token = takeWord();
        return switch (token) {
            case "" -> "";
            case "True", "true" -> "true";
            case "False", "false" -> "false";
            case "None", "null" -> "null";
            default -> NUMBER.matcher(token).matches() ? token : TemplateValues.json(token);
        };
    }
}
