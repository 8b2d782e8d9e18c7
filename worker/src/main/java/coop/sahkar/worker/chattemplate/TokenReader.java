package coop.sahkar.worker.chattemplate;

import java.util.List;

/** A cursor over a template's tokens. */
final class TokenReader {
    private final List<Token> tokens;
    private int position;

    TokenReader(List<Token> tokens) {
        this.tokens = tokens;
    }

    Token current() {
        return tokens.get(position);
    }

    Token peek() {
        return tokens.get(Math.min(position + 1, tokens.size() - 1));
    }

    Token next() {
        Token token = current();
        position = Math.min(position + 1, tokens.size() - 1);
        return token;
    }

    boolean skip(String word) {
        boolean matches = current().is(word);
        if (matches) {
            next();
        }
        return matches;
    }

    void expect(String word) {
        if (!skip(word)) {
            throw unexpected("'" + word + "'");
        }
    }

    Token expect(Token.Kind kind, String description) {
        if (current().kind() != kind) {
            throw unexpected(description);
        }
        return next();
    }

    String name() {
        return expect(Token.Kind.NAME, "a name").text();
    }

    TemplateException unexpected(String expected) {
        return TemplateException.syntax(
                current().line(), "expected %s, found %s", expected, current().describe());
    }
}
