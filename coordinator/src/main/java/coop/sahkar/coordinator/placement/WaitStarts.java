package coop.sahkar.coordinator.placement;

import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * When the present waits began, as Unix times. Every coordinator keeps its own, and saves them, so
 * that neither a failover nor a restart renews a wait.
 *
 * @param byName the mutable times, by scope, kind and id
 * @param scope the prefix that separates the waits of one {@link Planner} from those of another
 */
record WaitStarts(SortedMap<String, Long> byName, String scope) {

    /** What is awaited: a worker, a model's workers, the end of its outage, or its sessions. */
    enum Kind {
        WORKER,
        ABSENCE,
        OUTAGE,
        SESSIONS
    }

    /** Returns the start of a wait, which is now if it is new or the clock was set back. */
    long start(Kind kind, String id, long nowMillis) {
        return byName.merge(scope + kind + "/" + id, nowMillis, Math::min);
    }

    /** Returns the starts of one kind, by id. */
    Map<String, Long> of(Kind kind) {
        Map<String, Long> starts = new TreeMap<>();
        String prefix = scope + kind + "/";
        byName.subMap(prefix, prefix + Character.MAX_VALUE)
                .forEach((name, millis) -> starts.put(name.substring(prefix.length()), millis));
        return starts;
    }

    void endIf(Kind kind, Predicate<String> isOver) {
        of(kind).keySet().stream()
                .filter(isOver)
                .forEach(id -> byName.remove(scope + kind + "/" + id));
    }
}
