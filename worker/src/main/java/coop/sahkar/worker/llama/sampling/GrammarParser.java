package coop.sahkar.worker.llama.sampling;

import coop.sahkar.proto.grammar.Expression;
import coop.sahkar.proto.grammar.GrammarException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * An Earley parser over bytes, whose work is counted in steps and limited.
 *
 * <p>Alternatives that enter the same expression at the same position share one {@link Call}, so
 * common prefixes and recursion do not multiply the work. The last part of an expression returns to
 * that expression's callers directly, which keeps right recursion constant. Equal sets of items are
 * one {@link State}, which remembers its transitions: within a string, a byte costs one lookup.
 */
final class GrammarParser {

    /** The steps that each token adds to the budget. */
    static final int STEPS_PER_TOKEN = 20_000;

    /** The steps that the budget starts with, and can hold. */
    static final int MAX_SAVED_STEPS = 1_000_000;

    /** The steps after which remembered states are dropped; each takes about 40 bytes. */
    private static final int MAX_REMEMBERED_STEPS = 100_000;

    /** The items that wait for unfinished calls, which cannot be dropped. */
    private static final int MAX_WAITING_ITEMS = 100_000;

    private static final int BYTES = 256;

    /** What a new state and its table of transitions cost. */
    private static final int STEPS_PER_STATE = 32;

    /**
     * A place in an expression.
     *
     * @param index the next part of a sequence, or the repetitions so far
     * @param call continues once the expression has been matched
     */
    private record Item(Expression expression, int index, Call call) {}

    /** The items that wait for one expression from one position. */
    private static final class Call {
        private final List<Item> callers = new ArrayList<>(2);
    }

    /** All ways to continue after some text. */
    static final class State {
        private final Set<Item> kernel;
        private final List<Item> bytes = new ArrayList<>();
        private final List<Item> tokens = new ArrayList<>();
        private final BitSet nextBytes = new BitSet(BYTES);
        private boolean complete;
        private @Nullable State @Nullable [] transitions;

        private State(Set<Item> kernel) {
            this.kernel = kernel;
        }

        /** True if the text may end here. */
        boolean isComplete() {
            return complete;
        }

        /** Adds the tokens that the grammar names here by id, whatever their text is. */
        void addNamedTokens(BitSet allowed, int vocabularySize) {
            for (Item item : tokens) {
                int id = Math.min(item.expression().min(), vocabularySize);
                if (item.expression().kind() == Expression.Kind.TOKEN) {
                    allowed.set(id);
                } else {
                    allowed.set(0, id);
                    allowed.set(id + 1, vocabularySize + 1);
                }
            }
        }
    }

    private final Item start;

    /** Reached when the start rule has been matched. */
    private final Item end;

    private final Map<Set<Item>, State> states = new HashMap<>();
    private int budget = MAX_SAVED_STEPS;
    private long steps;
    private long stepsWhenDropped;

    GrammarParser(Expression root) {
        end = new Item(root, -1, new Call());
        start = new Item(root, 0, new Call());
        start.call().callers.add(end);
    }

    /** Returns the state before any text. */
    State start() {
        return stateOf(Set.of(start));
    }

    /** The steps that were taken so far. */
    long steps() {
        return steps;
    }

    /** Returns the state after a byte; null if the grammar does not allow it. */
    @Nullable State afterByte(State state, int value) {
        if (!state.nextBytes.get(value)) {
            return null;
        }
        @Nullable State[] transitions = state.transitions;
        if (transitions == null) {
            transitions = new State[BYTES];
            state.transitions = transitions;
        }
        State next = transitions[value];
        if (next == null) {
            Set<Item> kernel = new HashSet<>();
            spend(state.bytes.size());
            for (Item item : state.bytes) {
                if (item.expression().min() <= value && value <= item.expression().max()) {
                    addAll(kernel, item.call().callers);
                }
            }
            next = stateOf(kernel);
            transitions[value] = next;
        }
        return next;
    }

    /** Returns the state after a token; null if the grammar allows neither its text nor its id. */
    @Nullable State afterToken(State state, int token, byte[] text) {
        State next = text.length == 0 ? null : state;
        for (int i = 0; i < text.length && next != null; i++) {
            next = afterByte(next, Byte.toUnsignedInt(text[i]));
        }
        if (state.tokens.isEmpty()) {
            return next;
        }
        Set<Item> kernel = new HashSet<>();
        addAll(kernel, next == null ? Set.of() : next.kernel);
        spend(state.tokens.size());
        for (Item item : state.tokens) {
            Expression named = item.expression();
            if ((named.min() == token) == (named.kind() == Expression.Kind.TOKEN)) {
                addAll(kernel, item.call().callers);
            }
        }
        return kernel.isEmpty() ? null : stateOf(kernel);
    }

    /**
     * Renews the budget after a token has been accepted, and bounds the memory.
     *
     * @throws GrammarException if the unfinished calls take too much of it
     */
    void onAccepted(State current) {
        budget = Math.min(MAX_SAVED_STEPS, budget + STEPS_PER_TOKEN);
        if (steps - stepsWhenDropped < MAX_REMEMBERED_STEPS) {
            return;
        }
        stepsWhenDropped = steps;
        states.clear();
        current.transitions = null;
        Set<Call> calls = new HashSet<>();
        ArrayDeque<Item> waiting = new ArrayDeque<>(current.kernel);
        for (int count = 0; !waiting.isEmpty(); count++) {
            if (count > MAX_WAITING_ITEMS) {
                throw tooCostly();
            }
            Call call = waiting.pop().call();
            if (calls.add(call)) {
                waiting.addAll(call.callers);
            }
        }
    }

    private void addAll(Set<Item> kernel, Collection<Item> items) {
        spend(items.size());
        kernel.addAll(items);
    }

    private void spend(int count) {
        steps += count;
        budget -= count;
        if (budget < 0) {
            throw tooCostly();
        }
    }

    static GrammarException tooCostly() {
        return new GrammarException(
                "allows so many readings of the response that following them takes too long;"
                        + " remove alternatives that match the same text");
    }

    private State stateOf(Set<Item> kernel) {
        return states.computeIfAbsent(kernel, _ -> new Closure(kernel).complete());
    }

    /** Follows a kernel's items up to the bytes and tokens that may come next. */
    private final class Closure {
        private final State state;
        private final Set<Item> items = new HashSet<>();
        private final ArrayDeque<Item> pending = new ArrayDeque<>();
        private final Map<Expression, Call> calls = new HashMap<>();
        private final Set<Call> returned = new HashSet<>();

        Closure(Set<Item> kernel) {
            spend(STEPS_PER_STATE);
            state = new State(kernel);
            kernel.forEach(this::add);
        }

        State complete() {
            while (!pending.isEmpty()) {
                expand(pending.pop());
            }
            return state;
        }

        private void add(Item item) {
            spend(1);
            if (item.equals(end)) {
                state.complete = true;
            } else if (items.add(item)) {
                pending.push(item);
            }
        }

        private void expand(Item item) {
            Expression expression = item.expression();
            List<Expression> parts = expression.parts();
            int index = item.index();
            switch (expression.kind()) {
                case BYTE -> {
                    state.bytes.add(item);
                    state.nextBytes.set(expression.min(), expression.max() + 1);
                }
                case TOKEN, OTHER_TOKEN -> state.tokens.add(item);
                case CHOICE -> parts.forEach(part -> add(new Item(part, 0, item.call())));
                case SEQUENCE -> {
                    if (parts.isEmpty()) {
                        returnFrom(item.call());
                    } else {
                        enter(parts.get(index), item, index + 1, parts.size());
                    }
                }
                case REPETITION -> {
                    if (index >= expression.min()) {
                        returnFrom(item.call());
                    }
                    if (index < expression.max()) {
                        boolean counts = expression.max() != Expression.UNBOUNDED;
                        int next = counts ? index + 1 : Math.min(index + 1, expression.min());
                        enter(parts.getFirst(), item, next, expression.max());
                    }
                }
            }
        }

        /**
         * Starts a part, after which the item continues at {@code next}, unless that is its end.
         */
        private void enter(Expression part, Item item, int next, int length) {
            if (next == length) {
                add(new Item(part, 0, item.call()));
                return;
            }
            Item caller = new Item(item.expression(), next, item.call());
            Call call = calls.computeIfAbsent(part, _ -> new Call());
            call.callers.add(caller);
            add(new Item(part, 0, call));
            if (returned.contains(call)) {
                add(caller); // the part has already matched the empty text
            }
        }

        private void returnFrom(Call call) {
            if (returned.add(call)) {
                call.callers.forEach(this::add);
            }
        }
    }
}
