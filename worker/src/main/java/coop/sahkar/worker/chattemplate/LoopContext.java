package coop.sahkar.worker.chattemplate;

import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The {@code loop} variable of a {@code for} loop: its index and the neighbouring items. */
final class LoopContext implements MemberAccess.Attributes, Function {
    private final Operators operators;
    private final int depth;
    private final @Nullable Function recurse;
    private Iterator<Object> remaining;
    private int index0 = -1;
    private int knownLength;
    private @Nullable Object previous;
    private @Nullable Object current;
    private @Nullable Object lookahead;
    private @Nullable Object lastChangedValue;

    /**
     * Creates a context positioned before the first item.
     *
     * @param values the items; they may depend on the loop body's side effects
     * @param length number of items; -1 if only iteration can tell
     * @param recurse implements {@code loop(values)} in a recursive loop
     */
    LoopContext(
            Operators operators,
            Iterator<Object> values,
            int length,
            int depth,
            @Nullable Function recurse) {
        this.operators = operators;
        this.remaining = values;
        this.knownLength = length;
        this.depth = depth;
        this.recurse = recurse;
    }

    /** The next element; null at the end. */
    @Nullable Object next() {
        Object next = peek();
        if (next != null) {
            previous = current;
            current = next;
            lookahead = null;
            index0++;
        }
        return next;
    }

    private @Nullable Object peek() {
        if (lookahead == null && remaining.hasNext()) {
            lookahead = remaining.next();
        }
        return lookahead;
    }

    private int length() {
        if (knownLength < 0) {
            List<Object> others = new ArrayList<>();
            remaining.forEachRemaining(others::add);
            knownLength = index0 + 1 + (lookahead == null ? 0 : 1) + others.size();
            remaining = others.iterator();
        }
        return knownLength;
    }

    @Override
    public @Nullable Object attribute(String name) {
        return switch (name) {
            case "index" -> index0 + 1L;
            case "index0" -> (long) index0;
            case "revindex" -> (long) length() - index0;
            case "revindex0" -> (long) length() - index0 - 1;
            case "first" -> index0 == 0;
            case "last" -> peek() == null;
            case "length" -> (long) length();
            case "depth" -> depth + 1L;
            case "depth0" -> (long) depth;
            case "previtem" ->
                    previous != null ? previous : new Undefined("there is no previous item");
            case "nextitem" -> peek() != null ? peek() : new Undefined("there is no next item");
            case "cycle" -> (Function) this::cycle;
            case "changed" -> (Function) this::changed;
            default -> null;
        };
    }

    private Object cycle(Arguments args) {
        if (args.size() == 0) {
            throw TemplateException.failed("loop.cycle needs at least one argument");
        }
        return args.positional().get(index0 % args.size());
    }

    private Object changed(Arguments args) {
        Object value = new Tuple(args.positional());
        boolean changed = lastChangedValue == null || !operators.equal(value, lastChangedValue);
        lastChangedValue = value;
        return changed;
    }

    @Override
    public String toString() {
        return "<LoopContext %d/%d>".formatted(index0 + 1, length());
    }

    @Override
    public Object call(Arguments arguments) {
        if (recurse == null) {
            throw TemplateException.failed("loop(…) can only be called in a 'recursive' loop");
        }
        return recurse.call(arguments);
    }
}
