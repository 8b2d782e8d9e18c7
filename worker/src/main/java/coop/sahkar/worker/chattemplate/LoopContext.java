package coop.sahkar.worker.chattemplate;

import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The {@code loop} of a {@code for}: where it is, and what comes before and after. */
final class LoopContext implements MemberAccess.Attributes, Function {
    private final Operators operators;
    private final int depth;
    private final @Nullable Function again;
    private Iterator<Object> rest;
    private int index0 = -1;
    private int known;
    private @Nullable Object before;
    private @Nullable Object now;
    private @Nullable Object ahead;
    private @Nullable Object changedLast;

    /**
     * Begins before the first element.
     *
     * @param values one after the other; they may depend on what the loop does
     * @param length how many there are; -1 if only going on tells
     * @param again what {@code loop(values)} does in a recursive loop
     */
    LoopContext(
            Operators operators,
            Iterator<Object> values,
            int length,
            int depth,
            @Nullable Function again) {
        this.operators = operators;
        this.rest = values;
        this.known = length;
        this.depth = depth;
        this.again = again;
    }

    /** The next element; null at the end. */
    @Nullable Object next() {
        Object next = peek();
        if (next != null) {
            before = now;
            now = next;
            ahead = null;
            index0++;
        }
        return next;
    }

    private @Nullable Object peek() {
        if (ahead == null && rest.hasNext()) {
            ahead = rest.next();
        }
        return ahead;
    }

    private int length() {
        if (known < 0) {
            List<Object> others = new ArrayList<>();
            rest.forEachRemaining(others::add);
            known = index0 + 1 + (ahead == null ? 0 : 1) + others.size();
            rest = others.iterator();
        }
        return known;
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
            case "previtem" -> before != null ? before : new Undefined("there is no previous item");
            case "nextitem" -> peek() != null ? peek() : new Undefined("there is no next item");
            case "cycle" -> (Function) this::cycle;
            case "changed" -> (Function) this::changed;
            default -> null;
        };
    }

    private Object cycle(Arguments given) {
        if (given.size() == 0) {
            throw TemplateException.failed("loop.cycle has nothing to choose from");
        }
        return given.positional().get(index0 % given.size());
    }

    private Object changed(Arguments given) {
        Object value = new Tuple(given.positional());
        boolean changed = changedLast == null || !operators.equal(value, changedLast);
        changedLast = value;
        return changed;
    }

    @Override
    public String toString() {
        return "<LoopContext %d/%d>".formatted(index0 + 1, length());
    }

    @Override
    public Object call(Arguments arguments) {
        if (again == null) {
            throw TemplateException.failed("loop(…) is for loops that are 'recursive'");
        }
        return again.call(arguments);
    }
}
