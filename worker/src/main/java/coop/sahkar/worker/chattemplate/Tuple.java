package coop.sahkar.worker.chattemplate;

import java.util.AbstractList;
import java.util.List;
import java.util.RandomAccess;
import org.jspecify.annotations.Nullable;

/**
 * Python's tuple: a list that prints with parentheses and that templates never find equal to a
 * list.
 */
sealed class Tuple extends AbstractList<Object> implements RandomAccess {
    private final List<Object> items;

    Tuple(List<Object> items) {
        this.items = items;
    }

    static Tuple of(Object... items) {
        return new Tuple(List.of(items));
    }

    /** One result of {@code groupby}: the shared key and the group's members. */
    static final class Group extends Tuple implements MemberAccess.Attributes {
        final List<Object> members;

        Group(Object grouper, List<Object> members) {
            super(List.of(grouper, members));
            this.members = members;
        }

        @Override
        public @Nullable Object attribute(String name) {
            return switch (name) {
                case "grouper" -> getFirst();
                case "list" -> members;
                default -> null;
            };
        }
    }

    @Override
    public Object get(int index) {
        return items.get(index);
    }

    @Override
    public int size() {
        return items.size();
    }
}
