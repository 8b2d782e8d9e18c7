package coop.sahkar.worker.chattemplate;

import coop.sahkar.worker.chattemplate.Token.Kind;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;

/**
 * Tokenizes a template with Jinja's {@code trim_blocks} and {@code lstrip_blocks} enabled: the
 * newline after a block tag is removed, and so is leading whitespace before a tag that starts a
 * line.
 */
final class Lexer {
    private static final List<String> OPERATORS =
            List.of(
                    "**", "//", "==", "!=", ">=", "<=", "+", "-", "/", "*", "%", "~", "[", "]", "(",
                    ")", "{", "}", ">", "<", "=", ".", ":", "|", ",", ";");

    private final String source;
    private final List<Token> tokens = new ArrayList<>();
    private int position;
    private int line = 1;

    private Lexer(String source) {
        this.source = source;
    }

    static List<Token> tokenize(String template) {
        String source = template.replace("\r\n", "\n").replace('\r', '\n');
        if (source.endsWith("\n")) {
            source = source.substring(0, source.length() - 1);
        }
        Lexer lexer = new Lexer(source);
        while (lexer.position < source.length()) {
            lexer.scanDataAndTag();
        }
        lexer.add(Kind.END, "");
        return lexer.tokens;
    }

    /** Scans the text up to the next tag, and then the tag. */
    private void scanDataAndTag() {
        int begin = position;
        int tag = source.indexOf('{', begin);
        while (tag >= 0 && !opensTag(tag)) {
            tag = source.indexOf('{', tag + 1);
        }
        if (tag < 0) {
            addData(source.substring(begin));
            moveTo(source.length());
            return;
        }
        char kind = source.charAt(tag + 1);
        int inside = tag + 2;
        char sign = inside < source.length() ? source.charAt(inside) : ' ';
        boolean signed = sign == '-' || sign == '+';
        addData(textBeforeTag(begin, tag, signed ? sign : ' ', kind == '{'));
        moveTo(signed ? inside + 1 : inside);
        switch (kind) {
            case '#' -> skipComment();
            case '{' -> scanTag(Kind.PRINT_BEGIN, Kind.PRINT_END, "}}");
            default -> {
                if (!scanRawBlock()) {
                    scanTag(Kind.BLOCK_BEGIN, Kind.BLOCK_END, "%}");
                }
            }
        }
    }

    private boolean opensTag(int brace) {
        return brace + 1 < source.length() && "%{#".indexOf(source.charAt(brace + 1)) >= 0;
    }

    /** Returns the text before a tag, without the whitespace that the tag strips. */
    private String textBeforeTag(int begin, int tag, char sign, boolean isPrintTag) {
        String text = source.substring(begin, tag);
        if (sign == '-') {
            return PythonText.stripEnd(text);
        }
        if (sign == '+' || isPrintTag) {
            return text;
        }
        int lineBegin = text.lastIndexOf('\n') + 1;
        boolean firstInLine = lineBegin > 0 || begin == 0 || source.charAt(begin - 1) == '\n';
        return firstInLine && PythonText.strip(text.substring(lineBegin)).isEmpty()
                ? text.substring(0, lineBegin)
                : text;
    }

    private void skipComment() {
        int end = source.indexOf("#}", position);
        if (end < 0) {
            throw TemplateException.syntax(line, "unterminated comment");
        }
        char sign = end > position ? source.charAt(end - 1) : ' ';
        moveTo(end + 2);
        trimAfterTag(sign);
    }

    /** Skips the whitespace that a block tag or comment strips after itself. */
    private void trimAfterTag(char sign) {
        if (sign == '-') {
            skipWhitespace();
        } else if (sign != '+' && position < source.length() && source.charAt(position) == '\n') {
            moveTo(position + 1);
        }
    }

    private void skipWhitespace() {
        int next = position;
        while (next < source.length() && PythonText.isSpace(source.charAt(next))) {
            next++;
        }
        moveTo(next);
    }

    /** Scans {@code raw … endraw}; false if no raw block starts here. */
    private boolean scanRawBlock() {
        int begin = endOfKeyword(position, "raw");
        int end = begin < 0 ? -1 : tagEnd(begin);
        if (end < 0) {
            return false;
        }
        boolean strips = source.charAt(end - 3) == '-';
        moveTo(end);
        if (strips) {
            skipWhitespace();
        }
        int text = position;
        for (int tag = source.indexOf("{%", text); tag >= 0; tag = source.indexOf("{%", tag + 1)) {
            char sign = tag + 2 < source.length() ? source.charAt(tag + 2) : ' ';
            boolean signed = sign == '-' || sign == '+';
            int word = endOfKeyword(signed ? tag + 3 : tag + 2, "endraw");
            int close = word < 0 ? -1 : tagEnd(word);
            if (close >= 0) {
                addData(textBeforeTag(text, tag, signed ? sign : ' ', false));
                moveTo(close);
                trimAfterTag(source.charAt(close - 3));
                return true;
            }
        }
        throw TemplateException.syntax(line, "unterminated raw block");
    }

    /**
     * Returns the position after optional whitespace and the given word; -1 if it does not match.
     */
    private int endOfKeyword(int from, String word) {
        int next = from;
        while (next < source.length() && PythonText.isSpace(source.charAt(next))) {
            next++;
        }
        return source.startsWith(word, next) ? next + word.length() : -1;
    }

    /** Returns the position after a block tag's closing delimiter; -1 if more tokens come first. */
    private int tagEnd(int from) {
        int next = endOfKeyword(from, "");
        boolean signed = source.startsWith("-", next) || source.startsWith("+", next);
        int end = signed ? next + 1 : next;
        return source.startsWith("%}", end) ? end + 2 : -1;
    }

    /** Scans the tokens in a tag, up to its closing delimiter. */
    private void scanTag(Kind begin, Kind end, String closing) {
        add(begin, "");
        Deque<String> openBrackets = new ArrayDeque<>();
        while (true) {
            skipWhitespace();
            if (position >= source.length()) {
                throw TemplateException.syntax(line, "'%s' is missing", closing);
            }
            if (openBrackets.isEmpty() && tryCloseTag(end, closing)) {
                return;
            }
            scanToken(openBrackets);
        }
    }

    private boolean tryCloseTag(Kind end, String closing) {
        char first = source.charAt(position);
        boolean strips = first == '-' && source.startsWith(closing, position + 1);
        boolean keeps =
                first == '+' && end == Kind.BLOCK_END && source.startsWith(closing, position + 1);
        if (!strips && !keeps && !source.startsWith(closing, position)) {
            return false;
        }
        add(end, "");
        moveTo(position + closing.length() + (strips || keeps ? 1 : 0));
        if (strips) {
            skipWhitespace();
        } else if (end == Kind.BLOCK_END) {
            trimAfterTag(keeps ? '+' : ' ');
        }
        return true;
    }

    private void scanToken(Deque<String> openBrackets) {
        char first = source.charAt(position);
        if (first == '\'' || first == '"') {
            scanString(first);
        } else if (Character.isDigit(first)) {
            scanNumber();
        } else if (first == '_' || Character.isLetter(first)) {
            int end = position;
            while (end < source.length() && Character.isJavaIdentifierPart(source.charAt(end))) {
                end++;
            }
            emit(Kind.NAME, end);
        } else {
            scanOperator(openBrackets);
        }
    }

    private void scanString(char quote) {
        int end = position + 1;
        while (end < source.length() && source.charAt(end) != quote) {
            end += source.charAt(end) == '\\' ? 2 : 1;
        }
        if (end >= source.length()) {
            throw TemplateException.syntax(line, "unterminated string literal");
        }
        add(Kind.STRING, Escapes.unescape(source.substring(position + 1, end), line));
        moveTo(end + 1);
    }

    private void scanNumber() {
        int end = endOfDigits(position);
        boolean afterDot = position > 0 && source.charAt(position - 1) == '.';
        boolean isFloat = false;
        if (!afterDot
                && end + 1 < source.length()
                && source.charAt(end) == '.'
                && Character.isDigit(source.charAt(end + 1))) {
            end = endOfDigits(end + 1);
            isFloat = true;
        }
        if (!afterDot
                && end < source.length()
                && Character.toLowerCase(source.charAt(end)) == 'e') {
            int exponent = end + 1;
            if (exponent < source.length() && "+-".indexOf(source.charAt(exponent)) >= 0) {
                exponent++;
            }
            if (exponent < source.length() && Character.isDigit(source.charAt(exponent))) {
                end = endOfDigits(exponent);
                isFloat = true;
            }
        }
        String text = source.substring(position, end).replace("_", "");
        add(isFloat ? Kind.FLOAT : Kind.INTEGER, text);
        moveTo(end);
    }

    private int endOfDigits(int from) {
        int end = from;
        while (end < source.length()
                && (Character.isDigit(source.charAt(end)) || source.charAt(end) == '_')) {
            end++;
        }
        return end;
    }

    private void scanOperator(Deque<String> openBrackets) {
        for (String operator : OPERATORS) {
            if (source.startsWith(operator, position)) {
                balance(openBrackets, operator);
                emit(Kind.OPERATOR, position + operator.length());
                return;
            }
        }
        throw TemplateException.syntax(
                line, "unexpected '%s'", source.substring(position, position + 1));
    }

    private void balance(Deque<String> openBrackets, String operator) {
        switch (operator) {
            case "(" -> openBrackets.push(")");
            case "[" -> openBrackets.push("]");
            case "{" -> openBrackets.push("}");
            case ")", "]", "}" -> {
                if (openBrackets.isEmpty() || !openBrackets.pop().equals(operator)) {
                    throw TemplateException.syntax(line, "unexpected '%s'", operator);
                }
            }
            default -> {}
        }
    }

    private void emit(Kind kind, int end) {
        add(kind, source.substring(position, end));
        moveTo(end);
    }

    private void addData(String text) {
        if (!text.isEmpty()) {
            add(Kind.DATA, text);
        }
    }

    private void add(Kind kind, String text) {
        tokens.add(new Token(kind, text, line));
    }

    private void moveTo(int target) {
        for (; position < target; position++) {
            if (source.charAt(position) == '\n') {
                line++;
            }
        }
    }
}
