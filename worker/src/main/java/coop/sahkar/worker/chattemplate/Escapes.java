package coop.sahkar.worker.chattemplate;

/** Decodes backslash escapes in string literals. */
final class Escapes {
    private static final String ESCAPE_LETTERS = "\\'\"abfnrtv";
    private static final String ESCAPE_VALUES = "\\'\"\u0007\b\f\n\r\t\u000b";

    private Escapes() {}

    static String unescape(String literal, int line) {
        if (literal.indexOf('\\') < 0) {
            return literal;
        }
        StringBuilder text = new StringBuilder(literal.length());
        int position = 0;
        while (position < literal.length()) {
            char c = literal.charAt(position++);
            if (c != '\\' || position == literal.length()) {
                text.append(c);
                continue;
            }
            char kind = literal.charAt(position++);
            int simpleIndex = ESCAPE_LETTERS.indexOf(kind);
            int hexDigits = kind == 'x' ? 2 : kind == 'u' ? 4 : kind == 'U' ? 8 : 0;
            if (simpleIndex >= 0) {
                text.append(ESCAPE_VALUES.charAt(simpleIndex));
            } else if (kind == 'N'
                    && literal.startsWith("{", position)
                    && literal.indexOf('}', position) > 0) {
                int end = literal.indexOf('}', position);
                text.appendCodePoint(named(literal.substring(position + 1, end), line));
                position = end + 1;
            } else if (hexDigits > 0) {
                text.appendCodePoint(hex(literal, position, hexDigits, line));
                position += hexDigits;
            } else if (kind >= '0' && kind <= '7') {
                int end = position;
                while (end < literal.length()
                        && end < position + 2
                        && isOctal(literal.charAt(end))) {
                    end++;
                }
                text.append((char) Integer.parseInt(literal, position - 1, end, 8));
                position = end;
            } else if (kind != '\n') { // backslash-newline is a line continuation
                text.append('\\').append(kind);
            }
        }
        return text.toString();
    }

    private static boolean isOctal(char c) {
        return c >= '0' && c <= '7';
    }

    private static int named(String name, int line) {
        try {
            return Character.codePointOf(name);
        } catch (IllegalArgumentException e) {
            throw TemplateException.syntax(line, "unknown Unicode character name '%s'", name);
        }
    }

    private static int hex(String literal, int position, int digits, int line) {
        try {
            int codePoint = Integer.parseInt(literal, position, position + digits, 16);
            if (Character.isValidCodePoint(codePoint)) {
                return codePoint;
            }
        } catch (NumberFormatException | IndexOutOfBoundsException e) {
            // reported below
        }
        throw TemplateException.syntax(line, "invalid escape sequence in a string literal");
    }
}
