package coop.sahkar.worker.head;

import java.util.List;
import java.util.regex.Pattern;

/**
 * Turns the arguments of one call into JSON that are written as in a program: {@code a='x', b=[1,
 * None]}, or {@code a:<|"|>x<|"|>,b:{c:true}}. They come piece by piece, without the bracket that
 * opens them.
 */
final class CodeArgumentParser {
    private static final List<String> QUOTES = List.of("<|\"|>", "'", "\"");
    private static final Pattern NUMBER =
            Pattern.compile("-?(?:0|[1-9]\\d*)(?:\\.\\d+)?(?:[eE][+-]?\\d+)?");

    private final StringBuilder word = new StringBuilder();

    /** What ends the text that is being read; empty outside texts. */
    private String quote = "";

    private int depth = 1;

    /** A single value in JSON; nonsense for what is none. */
    static String json(String value) {
        StringBuilder said = new StringBuilder();
        new CodeArgumentParser().read(new StringBuilder(value + ")"), said);
        return said.isEmpty() ? "" : said.substring(0, said.length() - 1);
    }

    /**
     * Goes on.
     *
     * @param held what came; what was read is taken out
     * @param said where the JSON goes, with the brace that closes it
     * @return whether the arguments are complete
     */
    boolean read(StringBuilder held, StringBuilder said) {
        int at = 0;
        int taken = 1;
        while (taken > 0 && depth > 0 && at < held.length()) {
            taken = quote.isEmpty() ? code(held, at, said) : text(held, at, said);
            at += taken;
        }
        held.delete(0, at);
        return depth == 0;
    }

    /** Reads outside texts; returns how many characters, 0 if more must come first. */
    private int code(StringBuilder held, int at, StringBuilder said) {
        for (String mark : QUOTES) {
            if (begins(held, at, mark)) {
                if (held.length() - at < mark.length()) {
                    return 0;
                }
                quote = mark;
                said.append('"');
                return mark.length();
            }
        }
        char next = held.charAt(at);
        switch (next) {
            case ':', '=' -> {
                String key = taken();
                said.append(key.isEmpty() ? "" : TemplateValues.json(key)).append(": ");
            }
            case ',' -> said.append(literal()).append(", ");
            case '(', '[', '{' -> {
                said.append(next == '(' ? '[' : next);
                depth++;
            }
            case ')', ']', '}' -> {
                said.append(literal());
                depth--;
                said.append(depth == 0 ? '}' : next == ')' ? ']' : next);
            }
            default -> word.append(next);
        }
        return 1;
    }

    /** Reads within a text. */
    private int text(StringBuilder held, int at, StringBuilder said) {
        boolean escapes = quote.length() == 1;
        int plain = at;
        while (plain < held.length()
                && !(escapes && held.charAt(plain) == '\\')
                && !begins(held, plain, quote)) {
            plain++;
        }
        if (plain > at) {
            said.append(TemplateValues.escaped(held.substring(at, plain)));
            return plain - at;
        }
        return begins(held, at, quote) ? end(held, at, said) : escape(held, at, said);
    }

    /** Ends a text; an apostrophe within a word is none that does. */
    private int end(StringBuilder held, int at, StringBuilder said) {
        int length = quote.length();
        int needed = length == 1 ? 2 : length;
        if (held.length() - at < needed) {
            return 0;
        }
        if (length == 1 && Character.isLetterOrDigit(held.charAt(at + 1))) {
            said.append(TemplateValues.escaped(quote));
        } else {
            said.append('"');
            quote = "";
        }
        return length;
    }

    private static int escape(StringBuilder held, int at, StringBuilder said) {
        if (at + 1 == held.length()) {
            return 0;
        }
        char escaped = held.charAt(at + 1);
        said.append(
                switch (escaped) {
                    case '\'' -> "'";
                    case '"', '\\', '/', 'b', 'f', 'n', 'r', 't', 'u' -> "\\" + escaped;
                    default -> TemplateValues.escaped("\\" + escaped);
                });
        return 2;
    }

    /** Whether what came begins with a mark, as far as it came. */
    private static boolean begins(StringBuilder held, int at, String mark) {
        int length = Math.min(mark.length(), held.length() - at);
        return mark.startsWith(held.substring(at, at + length));
    }

    private String taken() {
        String all = word.toString().strip();
        word.setLength(0);
        return all;
    }

    private String literal() {
        String all = taken();
        return switch (all) {
            case "" -> "";
            case "True", "true" -> "true";
            case "False", "false" -> "false";
            case "None", "null" -> "null";
            default -> NUMBER.matcher(all).matches() ? all : TemplateValues.json(all);
        };
    }
}
