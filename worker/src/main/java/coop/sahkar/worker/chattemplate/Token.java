package coop.sahkar.worker.chattemplate;

/**
 * A lexical token of a template.
 *
 * @param text the decoded value of a string literal, otherwise the source text
 * @param line line number, starting at 1
 */
record Token(Kind kind, String text, int line) {
    /** The token type. */
    enum Kind {
        DATA,
        BLOCK_BEGIN,
        BLOCK_END,
        PRINT_BEGIN,
        PRINT_END,
        NAME,
        STRING,
        INTEGER,
        FLOAT,
        OPERATOR,
        END
    }

    boolean is(String operatorOrName) {
        return (kind == Kind.OPERATOR || kind == Kind.NAME) && text.equals(operatorOrName);
    }

    /** Describes the token for error messages. */
    String describe() {
        return switch (kind) {
            case BLOCK_END -> "%}";
            case PRINT_END -> "}}";
            case END -> "the end of the template";
            default -> "'" + text + "'";
        };
    }
}
