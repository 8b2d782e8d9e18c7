package coop.sahkar.proto.grammar;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Turns ranges of code points into expressions that match their well-formed UTF-8 (RFC 3629), and
 * nothing else. Equal ranges share their expression.
 */
final class Utf8Ranges {

    private static final int CONTINUATION = 0x80;
    private static final int CONTINUATION_BITS = 6;

    /** The code points of each encoded length. Surrogates have no encoding. */
    private static final List<Range> ENCODINGS =
            List.of(
                    new Range(0, 0x7F, 0, 0),
                    new Range(0x80, 0x7FF, 0xC0, 1),
                    new Range(0x800, 0xD7FF, 0xE0, 2),
                    new Range(0xE000, 0xFFFF, 0xE0, 2),
                    new Range(0x10000, Character.MAX_CODE_POINT, 0xF0, 3));

    /** Values that are written as one byte with the marker's bits, and continuation bytes. */
    private record Range(int first, int last, int marker, int continuations) {}

    private final Map<Range, Expression> known = new HashMap<>();

    /** Returns the alternatives that together match the code points from first to last. */
    List<Expression> of(int first, int last) {
        List<Expression> alternatives = new ArrayList<>();
        for (Range encoding : ENCODINGS) {
            int from = Math.max(first, encoding.first());
            int to = Math.min(last, encoding.last());
            if (from <= to) {
                alternatives.add(encode(from, to, encoding.marker(), encoding.continuations()));
            }
        }
        return alternatives;
    }

    /** The number of distinct ranges so far, which determines the memory used. */
    int size() {
        return known.size();
    }

    private Expression encode(int first, int last, int marker, int continuations) {
        Range range = new Range(first, last, marker, continuations);
        Expression expression = known.get(range);
        if (expression == null) {
            expression =
                    continuations == 0
                            ? new Expression(
                                    Expression.Kind.BYTE, List.of(), marker | first, marker | last)
                            : splitByLeadingByte(range);
            known.put(range, expression);
        }
        return expression;
    }

    /** Leading bytes that allow every continuation share one alternative. */
    private Expression splitByLeadingByte(Range range) {
        int shift = CONTINUATION_BITS * range.continuations();
        int mask = (1 << shift) - 1;
        List<Expression> alternatives = new ArrayList<>();
        int first = range.first();
        while (first <= range.last()) {
            boolean whole = (first & mask) == 0 && (first | mask) <= range.last();
            int last =
                    whole ? ((range.last() + 1) & ~mask) - 1 : Math.min(range.last(), first | mask);
            Expression leading = encode(first >> shift, last >> shift, range.marker(), 0);
            Expression rest =
                    encode(first & mask, last & mask, CONTINUATION, range.continuations() - 1);
            alternatives.add(Expression.sequence(List.of(leading, rest)));
            first = last + 1;
        }
        return Expression.choice(alternatives);
    }
}
