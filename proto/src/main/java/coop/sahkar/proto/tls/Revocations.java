package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * The revoked enrolments, as announced by coordinators. Listeners are notified of changes, so that
 * they can close the connections of revoked nodes. Thread-safe.
 */
@Internal
public final class Revocations {
    /** The maximum number of entries accepted from a coordinator. */
    public static final int MAX_REVOKED = 20_000;

    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private volatile Set<Long> enrolments = Set.of();

    /** Replaces the whole list of revoked enrolments. */
    public void replace(Collection<Long> revoked) {
        Set<Long> updated =
                revoked.stream().limit(MAX_REVOKED).collect(Collectors.toUnmodifiableSet());
        if (!updated.equals(enrolments)) {
            enrolments = updated;
            listeners.forEach(Runnable::run);
        }
    }

    /** Whether a node's certificates are revoked. */
    public boolean revoked(NodeName name) {
        return enrolments.contains(name.enrolment());
    }

    /** {@link #revoked} as a predicate. */
    public Predicate<NodeName> test() {
        return this::revoked;
    }

    /** Registers a listener that runs when the list changes. */
    public void onChange(Runnable listener) {
        listeners.add(listener);
    }
}
