package coop.sahkar.worker.chattemplate;

import java.io.Serial;

/** Thrown when a template cannot be parsed or rendered. */
public final class TemplateException extends RuntimeException {
    @Serial private static final long serialVersionUID = 1L;

    private final Kind kind;
    private final String problem;

    /** The category of the error. */
    public enum Kind {
        /** The template is not valid Jinja2. */
        SYNTAX,
        /** The template applied an invalid operation to a value. */
        FAILED,
        /** The template called {@code raise_exception}. */
        REFUSED,
        /** Rendering exceeded a limit on steps, depth or text length. */
        ENDLESS
    }

    TemplateException(Kind kind, String message) {
        super(message);
        this.kind = kind;
        this.problem = message;
    }

    /** Returns the category of the error. */
    public Kind kind() {
        return kind;
    }

    /** Returns the message, never null. */
    public String problem() {
        return problem;
    }

    @SuppressWarnings("AnnotateFormatMethod")
    static TemplateException failed(String format, Object... args) {
        return new TemplateException(Kind.FAILED, format.formatted(args));
    }

    @SuppressWarnings("AnnotateFormatMethod")
    static TemplateException syntax(int line, String format, Object... args) {
        return new TemplateException(
                Kind.SYNTAX, "line %d: %s".formatted(line, format.formatted(args)));
    }
}
