package coop.sahkar.proto.grammar;

import coop.sahkar.proto.Internal;
import java.util.List;

/**
 * A part of a grammar. Recursive rules make the expressions a cyclic graph, so they are compared by
 * identity.
 */
@Internal
public final class Expression {

    /** The {@link #max} of a repetition without an upper bound. */
    public static final int UNBOUNDED = Integer.MAX_VALUE;

    /** What an expression matches. */
    public enum Kind {
        /** One byte from {@code min} to {@code max}. */
        BYTE,
        /** The token with the id {@code min}. */
        TOKEN,
        /** Any token but the one with the id {@code min}. */
        OTHER_TOKEN,
        /** All parts, in order. */
        SEQUENCE,
        /** One of the parts. */
        CHOICE,
        /** Its only part, from {@code min} to {@code max} times. */
        REPETITION
    }

    private final Kind kind;
    private final int min;
    private final int max;
    private List<Expression> parts;

    Expression(Kind kind, List<Expression> parts, int min, int max) {
        this.kind = kind;
        this.parts = List.copyOf(parts);
        this.min = min;
        this.max = max;
    }

    static Expression sequence(List<Expression> parts) {
        return parts.size() == 1 ? parts.get(0) : new Expression(Kind.SEQUENCE, parts, 0, 0);
    }

    static Expression choice(List<Expression> parts) {
        return parts.size() == 1 ? parts.get(0) : new Expression(Kind.CHOICE, parts, 0, 0);
    }

    /** Gives a rule its body. References to the rule may precede its definition. */
    void define(Expression body) {
        parts = List.of(body);
    }

    public Kind kind() {
        return kind;
    }

    public List<Expression> parts() {
        return parts;
    }

    public int min() {
        return min;
    }

    public int max() {
        return max;
    }
}
